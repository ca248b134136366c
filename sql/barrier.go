package sql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A barrier shows a session a part of a table that it may not read whole: some columns, or the result of a view.
//
// A user controls their DuckDB. They can list its views, open its files and replace its functions, and its optimizer
// may evaluate their predicates first. So what they may not read never enters it. The permitted part is computed
// elsewhere, for each statement, and DuckDB gets a Parquet file.
type barrier struct {
	s *Session
	// reader is set in a session that computes a view. It is the user who gets the rows.
	reader *catalog.Person
	// noRows tells that the statement is only described.
	noRows bool

	views map[string]*isolatedView // of the statement, by their IDs as readers
	parts int                      // how many narrowed has shown for the statement
}

// grantToView is the advice for a user who may read a view, but not its tables.
const grantToView = "a view that masks or filters a table needs GRANT SELECT ON TABLE … TO VIEW …, " +
	"and its readers then need no grant on the table"

// describe says that a statement needs only columns, until end is called.
func (b *barrier) describe(text string) (end func()) {
	b.noRows = !strings.Contains(strings.ToLower(text), "pivot") // whose columns depend on its rows
	return b.end
}

// end frees what the statement has used.
func (b *barrier) end() {
	for _, v := range b.views {
		_ = v.s.Close() // it has written nothing
	}
	b.views, b.parts, b.noRows = nil, 0, false
}

// mayApply reports false if nothing was ever granted in the lake.
func (b *barrier) mayApply(ctx context.Context) bool {
	return b.s.lake.LoadRights(ctx) == nil && b.s.lake.Rights().Version() > 0
}

// narrowed is Session.narrowed for what is behind the barrier, and returns "" for anything else. It takes the results
// of opening t.
func (b *barrier) narrowed(
	ctx context.Context, t stmt.Ref, table *deltalake.Table, snap *deltalake.Snapshot, opened error,
) (view string, err error) {
	l := b.s.lake
	v, isView := errors.AsType[*lake.ViewError](opened)
	if isView && !b.isolates(v) || !isView && (opened != nil || l.Allows(ctx, t.Path, catalog.Select)) {
		return "", nil
	}
	if len(b.s.kept) > 0 { // a macro can read columns that the statement does not name
		t.Usage = nil
	}
	b.parts++
	t.Version = fmt.Sprint("granted", b.parts)
	if isView {
		return t.View(), b.showView(ctx, t, v)
	}
	granted, err := l.GrantedColumns(ctx, t.Path, snap.Schema())
	if err != nil {
		return "", err
	}
	if snap == l.Pinned(table) {
		l.NoteRead(table, snap, nil)
	}
	return t.View(), b.showColumns(ctx, t, snap, granted)
}

// showColumns shows a table of which only some columns are granted, as far as t's query needs it. The others keep
// their names and types. They fail when they are used, unless the text shows that beforehand.
func (b *barrier) showColumns(ctx context.Context, t stmt.Ref, snap *deltalake.Snapshot, granted []string) error {
	o := deltalake.ScanOptions{Columns: t.Usage.Needed(granted)}
	var items []string
	var fields []deltalake.Field
	user := catalog.Quoted(b.user(ctx).Name)
	for _, f := range snap.Schema().Fields {
		value := sqltext.Ident(f.Name)
		switch {
		case slices.Contains(o.Columns, f.Name):
			fields = append(fields, f)
		case slices.Contains(granted, f.Name):
			continue
		default:
			refusal := fmt.Sprintf("permission denied for column %s of %s: select only %s, or ask for "+
				"GRANT SELECT (%[1]s) ON %[2]s TO %[4]s", catalog.Quoted(f.Name), t, strings.Join(granted, ", "), user)
			if len(b.s.open) > 0 { // that grant would show the user what a view masks
				refusal = fmt.Sprintf("permission denied for column %s of %s: %s", catalog.Quoted(f.Name), t, grantToView)
			}
			if t.Usage.Names(f.Name) || !b.noRows && t.Usage.SelectsAll() {
				on := catalog.OnColumn(catalog.OnTable(stmt.InCatalog(t.Path)), f)
				catalog.Observe(ctx, catalog.Event{Action: "read", On: on, Denied: true})
				return result.Refused("%s", refusal)
			}
			value = "error(" + sqltext.Literal(refusal) + ")"
		}
		items = append(items, sqltext.Cast(value, f.Type)+" AS "+sqltext.Ident(f.Name))
	}
	if err := b.s.db.CheckOwned(snap.AllFiles()); err != nil {
		return err
	}
	schema := deltalake.NewSchema(fields...) // a filter on a hidden column must not choose the rows
	key := fmt.Sprint("columns ", t.View(), snap.Version())
	file, err := b.s.external.CopyOf(key, "columns.parquet", func(w io.Writer) (err error) {
		if b.noRows {
			_, err = deltalake.WriteParquet(w, schema, deltalake.Batches())
			return err
		}
		o.Filter = t.Filter.Predicate(schema, b.s.pruning(ctx))
		_, err = deltalake.WriteParquet(w, schema, func(yield func(*deltalake.Batch, error) bool) {
			left := t.Usage.Limit()
			for batch, err := range snap.Scan(ctx, o) {
				if !yield(batch, err) || err != nil || left <= batch.Len {
					return
				}
				left -= batch.Len
			}
		})
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", t, b.censor(ctx, err))
	}
	return b.s.declare(ctx, t, "SELECT "+strings.Join(items, ", ")+" FROM "+sqltext.ReadParquet(file), shownAt{})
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
	case errors.Is(err, errPrivilegeInView):
		return errPrivilegeInView
	case b.user(ctx).Admin:
		return err
	}
	return lake.ErrCensored
}
