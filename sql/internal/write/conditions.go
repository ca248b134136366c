package write

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// filterFor returns the filter for a bound condition, which may be nil.
func (d *dml) filterFor(ctx context.Context, condition syntax.Expr) prune.Filter {
	t := prune.Table{Column: d.targetColumn}
	t.InUTC = d.w.db.Zone == ""
	t.Select = func(query string, out *result.OneRow) error {
		q, err := d.probe(ctx, query)
		if err != nil {
			return err
		}
		return d.w.db.Stream(ctx, q, out)
	}
	t.Deterministic = func(call *syntax.Call) bool { return d.callbacks[call.Name.String()] }
	if source := d.source; source != nil {
		t.Source = source.from()
		t.InSource = func(c *syntax.Column) bool {
			first := c.Name[0].Name
			qualified := len(c.Name) > 1 && source.named(first) && source.has(c.Name[1].Name)
			return qualified || source.has(first) && !d.target.named(first)
		}
	}
	return t.Filter(condition)
}

// The conditions of OPTIMIZE and of INSERT .. REPLACE WHERE mean what they do in a DELETE.

// partitionFilter returns the condition of an OPTIMIZE or REORG as a filter for files. It may let more of them pass.
func (w *Writer) partitionFilter(
	ctx context.Context, statement *stmt.Fragment, name string, t *deltalake.Table, where syntax.Expr,
) (*deltalake.Expr, error) {
	d := w.newDML(statement, name, t, where)
	bound, err := d.binder(d.target).bind(ctx, where)
	if err != nil {
		return nil, err
	}
	if other := d.unpartitioned(d.reads); other != "" {
		return nil, sqltext.Mistakef("DELTA_NON_PARTITION_COLUMN_REFERENCE",
			"the condition of %s may only name partition columns, and %s is none", statement.Verb, other)
	}
	return d.filterFor(ctx, bound).Described(predicate(statement, where)), nil
}

// replaceWhere replaces the rows that satisfy a condition by new ones, which must satisfy it too.
func (w *Writer) replaceWhere(
	ctx context.Context, statement *stmt.Fragment, name string, t *deltalake.Table, into *target, r *duck.Rows,
) (*deltalake.CommitResult, error) {
	where, checked := into.where, !w.settings.Is(sparksql.ReplaceCheckSetting, "false")
	d, text := w.newDML(statement, name, t, where), predicate(statement, where)
	defer d.close()
	where, err := d.binder(d.target).bind(ctx, where)
	if err != nil {
		return nil, err
	}
	if other := d.unpartitioned(d.reads); other != "" && w.settings.Is(sparksql.ReplaceColumnsSetting, "false") {
		return nil, sqltext.Mistakef("",
			"REPLACE WHERE names %s, which is no partition column, and %s is false",
			other, sparksql.ReplaceColumnsSetting)
	}
	if into.evolves {
		if err := d.evolve(r.Schema.Fields); err != nil {
			return nil, err
		}
	}
	f := d.filterFor(ctx, where)
	if f.Exact && checked && !into.evolves { // deltalake can then drop whole files unread, and check generated columns
		return t.Overwrite(ctx, r.All,
			deltalake.OverwriteOptions{Where: f.Described(text), WriteOptions: w.lake.WriteOptions(t)})
	}
	added, insert := &relation{alias: d.target.alias}, clause{values: map[string]string{}}
	for _, f := range r.Schema.Fields {
		added.columns = append(added.columns, f.Name)
		insert.values[f.Name] = sqltext.Ident(added.alias) + "." + sqltext.Ident(f.Name)
	}
	added.sql = numbered(r.File, added)
	d.actions = []deltalake.RowAction{{Action: deltalake.NotMatchedInsert, Columns: added.columns}}
	q, err := d.prepare(ctx, fmt.Sprintf("SELECT count(*) FROM %s WHERE (%s) IS NOT TRUE",
		added.from(), sqltext.Print(where)))
	if err != nil {
		return nil, err
	}
	var outside int64
	if err := w.db.Conn.QueryRowContext(ctx, q.Text, q.Args...).Scan(&outside); err != nil {
		return nil, fmt.Errorf("the new rows cannot be checked against REPLACE WHERE: %w", duck.WithoutLine(w.db.Explain(err)))
	}
	if outside > 0 && checked {
		return nil, fmt.Errorf("REPLACE WHERE %s is violated by %d of the new rows", text, outside)
	}
	if err := d.load(ctx, f.Rows); err != nil {
		return nil, err
	}
	changes := d.branch(d.positions(), d.from(d.target)+whereSQL(where), d.deletion()) + " UNION ALL " + d.branch(insertPositions(added), added.from(), insert)
	m, err := d.commit(ctx, "WRITE", map[string]string{"mode": "Overwrite", "predicate": text}, changes)
	if err != nil {
		return nil, err
	}
	return &deltalake.CommitResult{Version: m.Version, AlreadyCommitted: !m.Committed && r.N > 0}, nil
}
