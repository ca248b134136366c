package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/syntax"
)

// insert is INSERT INTO and INSERT OVERWRITE.
func (s *Session) insert(ctx context.Context, f *fragment, n *syntax.Insert, out Output) error {
	name, t, err := s.target(ctx, f, n.Table, catalog.Modify)
	if err != nil {
		return err
	}
	into := newTarget(t, n)
	if err := into.partition(f, n.Partition); err != nil {
		return err
	}
	replaced, err := into.replaced(n.Overwrite)
	if err != nil {
		return err
	}
	var q query
	switch rows := f.part(n.Query.Span); {
	case n.With == nil:
		q, err = s.prepare(ctx, rows)
	case n.Query.With == nil:
		q, err = s.prepareText(ctx, n.With.Of(f.src)+" "+rows.src)
	default:
		q, err = s.prepareText(ctx, n.With.Of(f.src)+" SELECT * FROM ("+rows.src+")")
	}
	if err == nil {
		q, err = s.shaped(ctx, q, into)
	}
	if err != nil {
		return err
	}
	r, err := s.written(ctx, q)
	if err != nil {
		return err
	}
	defer r.drop()
	if into.where != nil {
		version, err := s.replaceWhere(ctx, name, t, f.src, into.where, r)
		if err != nil {
			return fmt.Errorf("table %s: %w", name, err)
		}
		return out.Done(fmt.Sprintf("%s is at version %d, %d rows inserted", name, version, r.n), r.n)
	}
	w := s.writing(t)
	var res *deltalake.CommitResult
	if replaced != nil {
		replaced.WriteOptions = w
		res, err = t.Overwrite(ctx, r.all, *replaced)
	} else {
		res, err = t.Append(ctx, r.all, w)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	return out.Done(fmt.Sprintf("%s is at version %d, %d rows inserted", name, res.Version, r.n), r.n)
}

// A target says which columns the rows of an INSERT are for, and which rows they replace.
type target struct {
	fields  []deltalake.Field
	parts   []string        // the partition columns
	columns []string        // in the order of the query's
	byName  bool            // the query's names tell
	fixed   [][2]string     // columns of PARTITION and their values
	dynamic bool            // PARTITION names a column without a value
	inFixed *deltalake.Expr // the rows of the partition that fixed names
	where   syntax.Expr     // of REPLACE WHERE
}

func newTarget(t *deltalake.Table, n *syntax.Insert) *target {
	to := &target{fields: t.Latest().Schema().Fields, parts: t.Latest().Metadata().PartitionColumns, columns: syntax.Names(n.Columns), byName: n.ByName, where: n.ReplaceWhere}
	if to.columns != nil {
		return to
	}
	for _, f := range to.fields {
		if !slices.ContainsFunc(n.Partition, func(p *syntax.Assignment) bool { return p.Value != nil && strings.EqualFold(p.Column.String(), f.Name) }) {
			to.columns = append(to.columns, f.Name)
		}
	}
	return to
}

// replaced returns which rows the INSERT replaces, or nil if it only appends. PARTITION
// alone never deletes a row: that takes OVERWRITE or REPLACE WHERE.
func (to *target) replaced(overwrite bool) (*deltalake.OverwriteOptions, error) {
	switch {
	case to.where != nil && (to.dynamic || to.inFixed != nil):
		return nil, errors.New("PARTITION and REPLACE WHERE cannot be combined: put the partition into the condition, and select its columns")
	case to.where != nil, !overwrite:
		return nil, nil
	case to.dynamic && to.inFixed != nil:
		return nil, errors.New("PARTITION has values for some columns and none for others: say all of them, or none")
	}
	return &deltalake.OverwriteOptions{Where: to.inFixed, Dynamic: to.dynamic}, nil
}

func (to *target) field(name string) (deltalake.Field, error) {
	i := slices.IndexFunc(to.fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name) })
	if i < 0 {
		names := make([]string, len(to.fields))
		for i, f := range to.fields {
			names[i] = f.Name
		}
		if near := dataflow.Nearest(name, names); near != "" {
			return deltalake.Field{}, fmt.Errorf("the table has no column %s: did you mean %s?", name, near)
		}
		return deltalake.Field{}, fmt.Errorf("the table has no column %s: it has %s", name, strings.Join(names, ", "))
	}
	return to.fields[i], nil
}

// partition takes (day = '2026-01-31', shop): all new rows get the values that it has,
// and the query supplies the other columns.
func (to *target) partition(f *fragment, clause []*syntax.Assignment) error {
	for _, p := range clause {
		name := p.Column.String()
		if !slices.ContainsFunc(to.parts, func(c string) bool { return strings.EqualFold(c, name) }) {
			if len(to.parts) == 0 {
				return fmt.Errorf("the table has no partitions, by %s or another column: leave out PARTITION to replace all rows, or use REPLACE WHERE", name)
			}
			return fmt.Errorf("the table is not partitioned by %s: it is by %s", name, strings.Join(to.parts, ", "))
		}
		if p.Value == nil {
			to.dynamic = true
			continue
		}
		value, err := f.constant(p.Value, "a string or a number", syntax.String, syntax.Number)
		if err != nil {
			return err
		}
		to.fixed = append(to.fixed, [2]string{name, value})
		e := expr.Binary("=", &expr.Expr{Op: "col", Name: []string{name}}, &expr.Expr{Op: "lit", Val: column.TextOf(value)})
		e.Text = name + " = " + literal(value) // for the table's history alone
		to.inFixed = deltalake.And(to.inFixed, e)
	}
	return nil
}

// distinct refuses a query two of whose columns have one name, where they get names in the lake.
func (s *Session) distinct(ctx context.Context, q query) error {
	return s.examined(ctx, q.text, func(st *duckdb.Stmt) error {
		n, err := st.ColumnCount()
		seen := map[string]bool{}
		for i := 0; i < n && err == nil; i++ {
			var name string
			if name, err = st.ColumnName(i); err == nil && seen[strings.ToLower(name)] {
				return fmt.Errorf("column %s is named twice by the query: say AS and another name for one", name)
			}
			seen[strings.ToLower(name)] = true
		}
		return err
	})
}

// columns returns the names of a query's columns.
func (s *Session) columns(ctx context.Context, q query) ([]string, error) {
	probe, err := s.conn.QueryContext(ctx, "SELECT * FROM ("+q.text+"\n) LIMIT 0", q.args...)
	if err != nil {
		return nil, s.explain(err)
	}
	names, err := probe.Columns()
	return names, errors.Join(err, probe.Close())
}

// shaped gives the columns of a query the names and types of the table's.
func (s *Session) shaped(ctx context.Context, q query, to *target) (query, error) {
	have, err := s.columns(ctx, q)
	if err != nil {
		return q, err
	}
	names := to.columns
	if to.byName {
		names = have
	}
	if len(names) != len(have) {
		return q, fmt.Errorf("the query has %d columns, and %d are wanted: %s", len(have), len(names), strings.Join(names, ", "))
	}
	var cols, as []string
	add := func(name, from string) error {
		f, err := to.field(name)
		if err != nil {
			return err
		}
		cols = append(cols, fmt.Sprintf("CAST(%s AS %s) AS %s", from, ducksql.TypeName(f.Type), ident(f.Name)))
		return nil
	}
	for _, name := range names {
		as = append(as, ident(name)) // errors say it
		if err := add(name, ident(name)); err != nil {
			return q, err
		}
	}
	for _, v := range to.fixed {
		if err := add(v[0], literal(v[1])); err != nil {
			return q, err
		}
	}
	q.text = fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(cols, ", "), q.text, strings.Join(as, ", "))
	return q, nil
}
