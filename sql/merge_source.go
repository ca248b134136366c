package sql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// keyCopy begins the name of a column that holds a join key of a MERGE's source in the type of the target's column.
const keyCopy = "weir: key "

// A mergeSource is the rows behind USING. Expressions see its columns with their own types.
type mergeSource struct {
	*rows
	names []string // of its own columns
	// alike tells that it has no other columns, and that each has the type of the target's column of its name.
	alike bool
}

// sourceQuery reads the query or table behind USING, with its alias.
func (s *Session) sourceQuery(ctx context.Context, p *parser, m *deltalake.Merge) (q query, err error) {
	from, table := p.i, ""
	if file := p.peek(); file.kind == text {
		table = literal(p.take().text)
	} else if file.is("(") {
		if _, err := p.group(); err != nil {
			return q, err
		}
	} else {
		r, err := p.ref()
		if err != nil {
			return q, err
		}
		if r, err = s.found(ctx, r, p.within); err != nil {
			return q, err
		}
		m.SourceAlias, table = r.path[len(r.path)-1], r.view()
		for _, kept := range s.kept[strings.ToLower(m.SourceAlias)] { // it may be a temporary view
			if err := s.show(ctx, kept); err != nil {
				return q, err
			}
		}
	}
	to := p.i
	if p.is("as"); !p.peek().is("on") {
		if m.SourceAlias, err = p.name("an alias"); err != nil {
			return q, err
		}
	}
	if table != "" {
		return query{text: "SELECT * FROM " + table}, nil
	}
	defer func(behind int) { p.i = behind }(p.i)
	return s.prepare(ctx, p, from, to)
}

// mergeSource runs the source's query. A hash join needs keys of equal types. So where m.On equates two columns of
// one name and different types, it is pointed at a converted copy of the source's, unless that changes a value: 1.4
// is not the row 1.
func (s *Session) mergeSource(ctx context.Context, q query, m *deltalake.Merge, target *deltalake.Schema) (*mergeSource, error) {
	r := &shape{}
	if err := s.answer(ctx, query{"SELECT * FROM (" + q.text + "\n) LIMIT 0", q.args}, r); err != nil {
		return nil, err
	}
	src := &mergeSource{alike: true}
	var converted, copies []string
	for _, c := range r.cols {
		src.names = append(src.names, c.Name)
		i := target.Index(c.Name)
		if i < 0 || !target.Fields[i].Type.Primitive() {
			continue
		}
		as, err := duckType(target.Fields[i].Type)
		if err != nil {
			return nil, err
		}
		cast := fmt.Sprintf("CAST(%s AS %s) AS ", ident(c.Name), as)
		if c.Type == spelled(as) {
			continue
		}
		if convertsUnseen(c.Type, as) {
			converted = append(converted, cast+ident(c.Name))
			continue
		}
		src.alike = false
		keys := joinKeys(m.On, m.SourceAlias, c.Name)
		if len(keys) == 0 {
			continue
		}
		if lost, err := s.changesValues(ctx, q, c, as); err != nil {
			return nil, err
		} else if lost {
			continue
		}
		copies = append(copies, ", "+cast+ident(keyCopy+c.Name))
		for _, k := range keys {
			k.Name = []string{k.Name[0], keyCopy + c.Name}
		}
	}
	all := "*"
	if len(converted) > 0 {
		all += " REPLACE (" + strings.Join(converted, ", ") + ")"
	}
	q.text = fmt.Sprintf("SELECT %s%s FROM (%s\n)", all, strings.Join(copies, ""), q.text)
	var err error
	src.rows, err = s.written(ctx, q)
	return src, err
}

// joinKeys returns the references to a source column that a condition equates with the target's column of that name.
func joinKeys(on *deltalake.Expr, source, name string) []*deltalake.Expr {
	if on.Op == "and" {
		return append(joinKeys(on.Args[0], source, name), joinKeys(on.Args[1], source, name)...)
	}
	other := func(e *deltalake.Expr) bool {
		return e.Op != "col" || len(e.Name) != 2 || !strings.EqualFold(e.Name[1], name)
	}
	if on.Op != "=" || slices.ContainsFunc(on.Args, other) {
		return nil
	}
	if source == "" {
		source = "source"
	}
	return slices.DeleteFunc(slices.Clone(on.Args), func(e *deltalake.Expr) bool { return !strings.EqualFold(e.Name[0], source) })
}

var wholeTypes = []string{"TINYINT", "SMALLINT", "INTEGER", "BIGINT"}

// convertsUnseen tells whether a column may get another type before expressions see it: a wider integer, which has
// the same values, or any type in place of one that Delta lacks.
func convertsUnseen(of, as string) bool {
	if from := slices.Index(wholeTypes, of); from >= 0 {
		return from < slices.Index(wholeTypes, as)
	}
	return slices.Contains([]string{"TIME", "TIMETZ", "INTERVAL", "UUID", "ENUM", "JSON", "BIT", "NULL", `"NULL"`}, of)
}

// changesValues tells whether converting a query's column loses something of a value. Text is converted by a join too.
func (s *Session) changesValues(ctx context.Context, q query, c Column, as string) (lost bool, err error) {
	if c.Type == "VARCHAR" || as == "VARCHAR" {
		return false, nil
	}
	text := fmt.Sprintf("SELECT coalesce(bool_or(TRY_CAST(%[1]s AS %[2]s) IS DISTINCT FROM %[1]s), false) FROM (%[3]s\n)", ident(c.Name), as, q.text)
	err = s.conn.QueryRowContext(ctx, text, q.args...).Scan(&lost)
	return lost, s.explain(err)
}

// added returns the columns of a source that bring new ones to a table, or new members of them.
func (src *mergeSource) added(schema *deltalake.Schema) *deltalake.Schema {
	return deltalake.NewSchema(slices.DeleteFunc(slices.Clone(src.schema.Fields[:len(src.names)]), func(f deltalake.Field) bool {
		i := schema.Index(f.Name)
		return i >= 0 && (f.Type.Primitive() || schema.Fields[i].Type.Primitive())
	})...)
}
