package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// An isolatedView computes a view with the view's own grants. Its session has none of the reader's settings or
// temporary objects. It lasts for one statement, so all uses of the view see the same versions of its tables.
type isolatedView struct {
	s       *Session
	from    string // the view's name in that session
	columns []string
	typed   []deltalake.Field // the columns that have exactly the types that were stored with the view
}

var errFunctionInView = errors.New("a view with grants of its own cannot call a stored function, " +
	"because others may replace that: write its body into the view")

// isolates reports whether a view reads with its own grants, and not with the session's. A view within such a view
// always does, or whoever can replace it would have the grants of the outer one.
func (b *barrier) isolates(v *lake.ViewError) bool {
	return b.reader != nil || b.s.lake.Rights().HasGrants(v.Reader)
}

// showView shows the result of such a view, as far as t's query needs it. No text of the reader's reaches the view's
// session, only comparisons of its columns with values:
//
//	SELECT a FROM v WHERE b = 1 + 1 AND f(c)  =>  SELECT a, b, c FROM v WHERE b = 2
func (b *barrier) showView(ctx context.Context, t stmt.Ref, v *lake.ViewError) error {
	view, err := b.open(ctx, t, v)
	if err != nil {
		return err
	}
	var items []string
	for _, name := range t.Usage.Needed(view.columns) {
		items = append(items, sqltext.Ident(name))
	}
	copyRows := func(condition string) (string, error) {
		q := duck.Query{Text: "SELECT " + strings.Join(items, ", ") + " FROM " + view.from + " WHERE " + condition}
		if n := t.Usage.Limit(); n < math.MaxInt {
			q.Text += fmt.Sprint(" LIMIT ", n)
		}
		return b.s.external.CopyOf(v.Reader.ID+q.Text, "view.parquet", func(w io.Writer) error {
			view.s.opts.Parquet, view.s.sent = w, false
			return view.s.sendParquet(ctx, q, &result.Shape{})
		})
	}
	condition := "false"
	if !b.noRows {
		schema := deltalake.NewSchema(view.typed...)
		condition = prune.Condition(t.Filter.Predicate(schema, b.s.pruning(ctx)), schema)
	}
	file, err := copyRows(condition)
	if err != nil && condition != "true" && ctx.Err() == nil {
		// The condition may have computed a column for a hidden row, and a failure would tell of that row.
		file, err = copyRows("true")
	}
	if err != nil {
		return fmt.Errorf("view %s: %w", t, b.censor(ctx, err))
	}
	return b.s.declare(ctx, t, "SELECT * FROM "+sqltext.ReadParquet(file), shownAt{})
}

// printable is Session.printable for such a view.
func (b *barrier) printable(
	ctx context.Context, f *stmt.Fragment, t stmt.Ref, v *lake.ViewError, from string,
) (*ducksql.Table, error) {
	view, err := b.open(ctx, t, v)
	if err != nil {
		return nil, err
	}
	if len(view.typed) < len(view.columns) {
		return b.s.described(ctx, f, from)
	}
	return &ducksql.Table{From: from, Columns: view.typed}, nil
}

// open returns a view that the user may read.
func (b *barrier) open(ctx context.Context, t stmt.Ref, v *lake.ViewError) (_ *isolatedView, err error) {
	if err := b.s.lake.May(ctx, t.Path, catalog.Select); err != nil || b.views[v.Reader.ID] != nil {
		return b.views[v.Reader.ID], err
	}
	reader, o, view := b.user(ctx), b.s.opts, &isolatedView{}
	view.s, err = New(ctx, Options{
		Lake: o.Lake, Memory: o.Memory, Threads: o.Threads, Temp: o.Temp, Cache: o.Cache,
		Confined: true, Lazy: true, Who: cmp.Or(reader.Name, catalog.Public) + "@",
		Person: func(context.Context) (catalog.Person, error) { return v.Reader, nil },
	})
	if err != nil {
		return nil, err
	}
	view.s.barrier.reader, view.s.barrier.noRows = &reader, b.noRows
	view.s.open, view.s.began = slices.Clone(b.s.open), b.s.began
	observed := catalog.WithObserver(ctx, func(e catalog.Event) {
		e.View = cmp.Or(e.View, v.Reader.Name)
		catalog.Observe(ctx, e)
	})
	if err := view.bind(observed, t.Path, v); err != nil {
		return nil, fmt.Errorf("view %s: %w", t, b.censor(ctx, errors.Join(err, view.s.Close())))
	}
	if b.views == nil {
		b.views = map[string]*isolatedView{}
	}
	b.views[v.Reader.ID] = view
	return view, nil
}

// bind starts the session, and finds the view's tables and columns.
func (view *isolatedView) bind(ctx context.Context, path []string, v *lake.ViewError) error {
	s := view.s
	if err := s.connect(ctx); err != nil {
		return err
	}
	s.scope.begin()
	s.routines.begin()
	if err := s.external.Begin(); err != nil {
		return err
	}
	t, err := s.apart(ctx, stmt.Ref{Path: path})
	if err != nil {
		return err
	}
	if err := s.showView(ctx, t, v.View, t); err != nil {
		return err
	}
	view.from = t.View()
	columns, err := s.db.ResultColumns(ctx, duck.Query{Text: "FROM " + view.from})
	stored, _ := v.Fields() // a view of Spark's may have none
	for _, c := range columns {
		view.columns = append(view.columns, c.Name)
		for _, f := range stored {
			if f.Name == c.Name && strings.ReplaceAll(ducksql.TypeName(f.Type), " ", "") == strings.ReplaceAll(c.Type, " ", "") {
				view.typed = append(view.typed, deltalake.Col(f.Name, f.Type))
			}
		}
	}
	return err
}
