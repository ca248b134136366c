package sql

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

// The conditions of OPTIMIZE and of INSERT .. REPLACE WHERE mean what they do in a DELETE.

// partitionFilter returns the condition of an OPTIMIZE or REORG as a filter for files. It may let more of them pass.
func (s *Session) partitionFilter(ctx context.Context, statement *fragment, name string, t *deltalake.Table, where syntax.Expr) (*deltalake.Expr, error) {
	d := s.newDML(statement, name, t, where)
	bound, err := d.binder(d.target).bind(ctx, where)
	if err != nil {
		return nil, err
	}
	if other := d.unpartitioned(d.reads); other != "" {
		return nil, fmt.Errorf("the condition of %s may only name partition columns, and %s is none", statement.verb, other)
	}
	return d.filterFor(ctx, bound).described(predicate(statement, where)), nil
}

// replaceWhere replaces the rows that satisfy a condition by new ones, which must satisfy it too, and returns the
// table's version.
func (s *Session) replaceWhere(ctx context.Context, statement *fragment, name string, t *deltalake.Table, into *target, r *rows) (int64, error) {
	where, checked := into.where, !s.settings.is(replaceCheckSetting, "false")
	d, text := s.newDML(statement, name, t, where), predicate(statement, where)
	defer d.close()
	where, err := d.binder(d.target).bind(ctx, where)
	if err != nil {
		return 0, err
	}
	if other := d.unpartitioned(d.reads); other != "" && s.settings.is(replaceColumnsSetting, "false") {
		return 0, fmt.Errorf("REPLACE WHERE names %s, which is no partition column, and %s is false", other, replaceColumnsSetting)
	}
	if into.evolves {
		if err := d.evolve(r.schema.Fields); err != nil {
			return 0, err
		}
	}
	f := d.filterFor(ctx, where)
	if f.exact && checked && !into.evolves { // deltalake can then drop whole files unread, and check generated columns
		res, err := t.Overwrite(ctx, r.all, deltalake.OverwriteOptions{Where: f.described(text), WriteOptions: s.writing(t)})
		if err != nil {
			return 0, err
		}
		return res.Version, nil
	}
	added, insert := &relation{alias: d.target.alias}, clause{values: map[string]string{}}
	for _, f := range r.schema.Fields {
		added.columns = append(added.columns, f.Name)
		insert.values[f.Name] = ident(added.alias) + "." + ident(f.Name)
	}
	added.sql = numbered(r.file, added)
	d.actions = []deltalake.RowAction{{Action: deltalake.NotMatchedInsert, Columns: added.columns}}
	q, err := d.prepare(ctx, fmt.Sprintf("SELECT count(*) FROM %s WHERE (%s) IS NOT TRUE", added.from(), duckSQL(where)))
	if err != nil {
		return 0, err
	}
	var outside int64
	if err := s.conn.QueryRowContext(ctx, q.text, q.args...).Scan(&outside); err != nil {
		return 0, fmt.Errorf("the new rows cannot be checked against REPLACE WHERE: %w", withoutLine(s.explain(err)))
	}
	if outside > 0 && checked {
		return 0, fmt.Errorf("REPLACE WHERE %s is violated by %d of the new rows", text, outside)
	}
	if err := d.load(ctx, f.rows); err != nil {
		return 0, err
	}
	changes := d.branch(d.positions(), d.from(d.target)+whereSQL(where), d.deletion()) + " UNION ALL " + d.branch(insertPositions(added), added.from(), insert)
	m, err := d.commit(ctx, "WRITE", map[string]string{"mode": "Overwrite", "predicate": text}, changes)
	if err != nil {
		return 0, err
	}
	return m.Version, nil
}
