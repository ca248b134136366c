package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A barrier shows a session a part of a table that it may not read whole: some columns, or the result of a view.
//
// A user controls their DuckDB. They can list its views, open its files and replace its functions, and its optimizer
// may evaluate their predicates first. So what they may not read never enters it. The permitted part is computed
// elsewhere, once for each statement, and DuckDB gets a Parquet file.
type barrier struct {
	s *Session
	// reader is set in a session that computes a view. It is the user who gets the rows.
	reader *catalog.Person
	// noRows tells that the statement is only described.
	noRows bool
}

var errFunctionInView = errors.New("a view with grants of its own cannot call a stored function, " +
	"because others may replace that: write its body into the view")

// showColumns shows a table of which only some columns are granted. The others keep their names and types, and fail
// when they are used.
func (b *barrier) showColumns(ctx context.Context, t stmt.Ref, snap *deltalake.Snapshot, granted []string) error {
	var items []string
	var fields []deltalake.Field
	for _, f := range snap.Schema().Fields {
		value := sqltext.Ident(f.Name)
		if slices.Contains(granted, f.Name) {
			fields = append(fields, f)
		} else {
			value = "error(" + sqltext.Literal(fmt.Sprintf("permission denied for column %s of %s: "+
				"select only %s, or ask for a grant", f.Name, t, strings.Join(granted, ", "))) + ")"
		}
		items = append(items, sqltext.Cast(value, f.Type)+" AS "+sqltext.Ident(f.Name))
	}
	if err := b.s.db.CheckOwned(snap.AllFiles()); err != nil {
		return err
	}
	key := fmt.Sprint("columns ", t.View(), snap.Version())
	file, err := b.s.external.CopyOf(key, "columns.parquet", func(w io.Writer) (err error) {
		if b.noRows {
			_, err = deltalake.WriteParquet(w, deltalake.NewSchema(fields...), func(func(*deltalake.Batch, error) bool) {})
		} else {
			_, err = snap.Export(ctx, w, deltalake.ScanOptions{Columns: granted})
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", t, b.censor(ctx, err))
	}
	return b.s.declare(ctx, t, "SELECT "+strings.Join(items, ", ")+" FROM "+sqltext.ReadParquet(file), shownAt{})
}

// isolates reports whether a view reads with its own grants, and not with the session's. A view within such a view
// always does, or whoever can replace it would have the grants of the outer one.
func (b *barrier) isolates(v *lake.ViewError) bool {
	return b.reader != nil || b.s.lake.Rights().HasGrants(v.Reader)
}

// showView shows the result of a view that reads with its own grants.
func (b *barrier) showView(ctx context.Context, t stmt.Ref, v *lake.ViewError) error {
	file, err := b.s.external.CopyOf(v.Reader.ID, "view.parquet", func(w io.Writer) error {
		return b.compute(ctx, t, v, w)
	})
	if err != nil {
		return fmt.Errorf("view %s: %w", t, b.censor(ctx, err))
	}
	return b.s.declare(ctx, t, "SELECT * FROM "+sqltext.ReadParquet(file), shownAt{})
}

// compute runs a view in a session of its own, which has none of the reader's settings or temporary objects.
func (b *barrier) compute(ctx context.Context, t stmt.Ref, v *lake.ViewError, w io.Writer) (err error) {
	reader, o := b.user(ctx), b.s.opts
	inner, err := New(ctx, Options{
		Lake: o.Lake, Memory: o.Memory, Threads: o.Threads, Temp: o.Temp, Cache: o.Cache,
		Confined: true, Lazy: true, Parquet: w, Who: cmp.Or(reader.Name, catalog.Public) + "@",
		Person: func(context.Context) (catalog.Person, error) { return v.Reader, nil },
	})
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, inner.Close()) }()
	inner.barrier.reader, inner.barrier.noRows = &reader, b.noRows
	inner.open, inner.began = slices.Clone(b.s.open), b.s.began
	outer := ctx
	ctx = catalog.WithObserver(ctx, func(e catalog.Event) {
		e.View = cmp.Or(e.View, v.Reader.Name)
		catalog.Observe(outer, e)
	})
	if err := inner.connect(ctx); err != nil {
		return err
	}
	inner.scope.begin()
	inner.routines.begin()
	if err := inner.external.Begin(); err != nil {
		return err
	}
	if t, err = inner.apart(ctx, t); err != nil {
		return err
	}
	if err := inner.showView(ctx, t, v.View); err != nil {
		return err
	}
	q := duck.Query{Text: "SELECT * FROM " + t.View()}
	if b.noRows {
		q.Text += " LIMIT 0"
	}
	return inner.sendParquet(ctx, q, &result.Shape{})
}

// user returns who gets the rows. Somebody who cannot be identified has no name and no groups.
func (b *barrier) user(ctx context.Context) catalog.Person {
	if b.reader != nil {
		return *b.reader
	}
	who, err := b.s.lake.Who(ctx)
	if err != nil {
		return catalog.Person{}
	}
	return who
}

// censor replaces an error that may quote a hidden value, even in the path of a partition.
func (b *barrier) censor(ctx context.Context, err error) error {
	switch denied, isDenied := errors.AsType[*catalog.DeniedError](err); {
	case isDenied:
		return denied
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errFunctionInView):
		return errFunctionInView
	case b.user(ctx).Admin:
		return err
	}
	return errors.New("it failed for a reason that may quote data which you cannot read: ask an admin to query it")
}
