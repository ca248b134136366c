package sql

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/syntax"
)

// The conditions of OPTIMIZE and of INSERT .. REPLACE WHERE mean what they do in a DELETE.

// partitionFilter returns the condition of an OPTIMIZE as a filter for files. It may let more of them pass.
func (s *Session) partitionFilter(ctx context.Context, name string, t *deltalake.Table, src string, where syntax.Expr) (*deltalake.Expr, error) {
	d := s.newDML(name, t, where)
	bound, err := (&scope{d, src, d.joined}).bind(ctx, where)
	if err != nil {
		return nil, err
	}
	if other := d.unpartitioned(d.reads); other != "" {
		return nil, fmt.Errorf("the condition of OPTIMIZE may only name partition columns, and %s is none", other)
	}
	return d.filterFor(ctx, bound).described(predicate(src, where)), nil
}

// replaceWhere replaces the rows that satisfy a condition by new ones, which must satisfy it too, and returns the
// table's version.
func (s *Session) replaceWhere(ctx context.Context, name string, t *deltalake.Table, src string, where syntax.Expr, r *rows) (int64, error) {
	d, text := s.newDML(name, t, where), predicate(src, where)
	defer d.close()
	where, err := (&scope{d, src, d.joined}).bind(ctx, where)
	if err != nil {
		return 0, err
	}
	f := d.filterFor(ctx, where)
	if f.exact { // deltalake can then drop whole files unread, and check generated columns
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
	if outside > 0 {
		return 0, fmt.Errorf("REPLACE WHERE %s is violated by %d of the new rows", text, outside)
	}
	if err := d.load(ctx, f.rows); err != nil {
		return 0, err
	}
	changes := d.branch(d.positions(), d.joined()+whereSQL(where), d.deletion()) + " UNION ALL " + d.branch(insertPositions(added), added.from(), insert)
	m, err := d.commit(ctx, "WRITE", map[string]string{"mode": "Overwrite", "predicate": text}, changes)
	if err != nil {
		return 0, err
	}
	return m.Version, nil
}
