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
	"github.com/weirstream/weir/sql/syntax"
)

// insert is INSERT INTO and INSERT OVERWRITE.
func (s *Session) insert(ctx context.Context, p *parser, out Output) error {
	overwrite := p.toks[1].is("overwrite")
	p.is("table")
	name, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return err
	}
	into := &target{fields: t.Latest().Schema().Fields, parts: t.Latest().Metadata().PartitionColumns}
	if err := into.clauses(p, s); err != nil {
		return err
	}
	replaced, err := into.replaced(overwrite)
	if err != nil {
		return err
	}
	q, err := s.prepare(ctx, p, p.i, len(p.toks)-1)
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
		version, err := s.replaceWhere(ctx, name, t, into.whereSrc, into.where, r)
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

// inserting returns the types of the parameters that stand alone as values of an INSERT:
// those of their columns.
func (s *Session) inserting(ctx context.Context, p *parser) (types map[string]string, err error) {
	p.is("table")
	_, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return nil, err
	}
	into := &target{fields: t.Latest().Schema().Fields, parts: t.Latest().Metadata().PartitionColumns}
	if err := into.clauses(p, s); err != nil || !p.is("values") {
		return nil, err
	}
	names := into.names()
	types = map[string]string{}
	for depth, at := 0, 0; p.peek().kind != end; {
		before := p.toks[p.i-1]
		switch t := p.take(); {
		case t.is("("):
			if depth++; depth == 1 {
				at = 0
			}
		case t.is(")"):
			depth--
		case t.is(",") && depth == 1:
			at++
		case t.kind == param && depth == 1 && at < len(names) && (before.is("(") || before.is(",")) && (p.peek().is(",") || p.peek().is(")")):
			f, err := into.field(names[at])
			if err != nil {
				return nil, err
			}
			if types[t.text], err = duckType(f.Type); err != nil {
				return nil, err
			}
		}
	}
	return types, nil
}

// comparing returns the types of the parameters that an UPDATE or DELETE compares with a
// column, or gives to one.
func (s *Session) comparing(ctx context.Context, p *parser) (map[string]string, error) {
	_, t, err := s.target(ctx, p, catalog.Modify)
	if err != nil {
		return nil, err
	}
	of, types := &target{fields: t.Latest().Schema().Fields}, map[string]string{}
	for i, t := range p.toks[p.i:] {
		at := p.i + i - 1
		for p.toks[at].kind == symbol && strings.Contains("=<>!", p.toks[at].text) {
			at--
		}
		if t.kind != param || at == p.i+i-1 || !p.toks[at].named() {
			continue
		}
		if f, err := of.field(p.toks[at].text); err == nil {
			if types[t.text], err = duckType(f.Type); err != nil {
				return nil, err
			}
		}
	}
	return types, nil
}

// A target says which columns the rows of an INSERT are for, and which rows they replace.
type target struct {
	fields  []deltalake.Field
	parts   []string        // the partition columns
	columns []string        // in the order of the query's; nil: all
	byName  bool            // the query's names tell
	fixed   [][2]string     // columns and their values
	dynamic bool            // PARTITION names a column without a value
	inFixed *deltalake.Expr // the rows of the partition that fixed names

	where    syntax.Expr // of REPLACE WHERE
	whereSrc string      // the text that it was parsed from
}

// replaced returns which rows an INSERT OVERWRITE replaces, or else nil. PARTITION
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

// names returns the columns that a query's are for, in its order.
func (to *target) names() []string {
	names := to.columns
	if names != nil {
		return names
	}
	for _, f := range to.fields {
		if !slices.ContainsFunc(to.fixed, func(v [2]string) bool { return strings.EqualFold(v[0], f.Name) }) {
			names = append(names, f.Name)
		}
	}
	return names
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

// clauses reads what stands between the table and the query.
func (to *target) clauses(p *parser, s *Session) (err error) {
	for {
		switch {
		case p.is("partition"):
			if err := to.partition(p, s); err != nil {
				return err
			}
		case p.is("by name"):
			to.byName = true
		case p.is("replace where"):
			if to.where, to.whereSrc, err = p.condition("select", "with", "values", "table", "from"); err != nil {
				return err
			}
		case p.peek().is("(") && !p.toks[p.i+1].is("select") && !p.toks[p.i+1].is("with") && !p.toks[p.i+1].is("("):
			if to.columns, err = p.names("a column"); err != nil {
				return err
			}
		default:
			return nil
		}
	}
}

// partition reads (day = '2026-01-31', shop): all new rows get the values that it has,
// and the query supplies the other columns.
func (to *target) partition(p *parser, s *Session) error {
	if err := p.need("("); err != nil {
		return err
	}
	for {
		name, err := p.name("a column")
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(to.parts, func(c string) bool { return strings.EqualFold(c, name) }) {
			if len(to.parts) == 0 {
				return fmt.Errorf("the table has no partitions, by %s or another column: leave out PARTITION to replace all rows, or use REPLACE WHERE", name)
			}
			return fmt.Errorf("the table is not partitioned by %s: it is by %s", name, strings.Join(to.parts, ", "))
		}
		if p.is("=") {
			v := p.take()
			value := v.text
			if v.kind == param {
				value = fmt.Sprint(s.args[v.text])
			} else if v.kind != text && v.kind != number {
				return p.amiss("a value")
			}
			to.fixed = append(to.fixed, [2]string{name, value})
			e, err := deltalake.ParseExpr("`" + strings.ReplaceAll(name, "`", "``") + "` = :value")
			if err != nil {
				return err
			}
			e = e.With(map[string]column.Scalar{"value": column.TextOf(value)})
			e.Text = name + " = " + literal(value) // for the table's history alone
			if to.inFixed != nil {
				e = deltalake.And(to.inFixed, e)
			}
			to.inFixed = e
		} else {
			to.dynamic = true
		}
		if p.is(")") {
			return nil
		}
		if err := p.need(","); err != nil {
			return err
		}
	}
}

// distinct refuses a query two of whose columns have one name, where they get names in the lake.
func (s *Session) distinct(ctx context.Context, q query) error {
	return s.examined(ctx, q.text, func(st *duckdb.Stmt) error {
		n, err := st.ColumnCount()
		seen := map[string]bool{}
		for i := 0; i < n && err == nil; i++ {
			var name string
			if name, err = st.ColumnName(i); err == nil && seen[strings.ToLower(name)] {
				return fmt.Errorf("%w by the query: say AS and another name for one", twice(name))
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
	names := to.names()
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
		t, err := duckType(f.Type)
		cols = append(cols, fmt.Sprintf("CAST(%s AS %s) AS %s", from, t, ident(f.Name)))
		return err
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
