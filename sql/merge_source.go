package sql

import (
	"cmp"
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

// mergeSource runs the source's query. Where m.On equates columns of different types, it is pointed at a copy of the
// source's in the type of the target's, unless that changes a value: 1.4 is not the row 1. The join then finds the
// rows that a query would, and can use a hash table.
func (s *Session) mergeSource(ctx context.Context, q query, m *deltalake.Merge, target *deltalake.Schema) (*mergeSource, error) {
	r := &shape{}
	if err := s.answer(ctx, query{"SELECT * FROM (" + q.text + "\n) LIMIT 0", q.args}, r); err != nil {
		return nil, err
	}
	src := &mergeSource{alike: true}
	var converted, copies []string
	for _, c := range r.cols {
		src.names = append(src.names, c.Name)
		as, err := primitiveType(target, c.Name)
		switch {
		case err != nil:
			return nil, err
		case as == "" || c.Type == spelled(as):
		case convertsUnseen(c.Type, as):
			converted = append(converted, fmt.Sprintf("CAST(%[1]s AS %[2]s) AS %[1]s", ident(c.Name), as))
		default:
			src.alike = false
		}
	}
	for _, k := range joinKeys(m.On, cmp.Or(m.SourceAlias, "source"), src.names) {
		c, other := r.cols[k.column], k.target.Name[len(k.target.Name)-1]
		as, err := primitiveType(target, other)
		if err != nil {
			return nil, err
		}
		namesake := strings.EqualFold(c.Name, other)
		if as == "" || c.Type == spelled(as) || namesake && convertsUnseen(c.Type, as) || !namesake && !(isNumber(c.Type) && isNumber(as)) {
			continue
		}
		if lost, err := s.changesValues(ctx, q, c, as); err != nil {
			return nil, err
		} else if lost {
			continue
		}
		name := fmt.Sprint(keyCopy, len(copies))
		copies = append(copies, fmt.Sprintf(", CAST(%s AS %s) AS %s", ident(c.Name), as, ident(name)))
		k.source.Name, src.alike = []string{cmp.Or(m.SourceAlias, "source"), name}, false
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

// primitiveType returns DuckDB's type of a table's column, or "" if there is no such column or it is nested.
func primitiveType(table *deltalake.Schema, name string) (string, error) {
	i := table.Index(name)
	if i < 0 || !table.Fields[i].Type.Primitive() {
		return "", nil
	}
	return duckType(table.Fields[i].Type)
}

// A joinKey is an equality between a column of a MERGE's source and one of its target.
type joinKey struct {
	source, target *deltalake.Expr
	column         int // of the source
}

// joinKeys returns the equalities of that kind that a condition requires. The source has an alias and columns.
func joinKeys(on *deltalake.Expr, alias string, columns []string) []joinKey {
	if on.Op == "and" {
		return append(joinKeys(on.Args[0], alias, columns), joinKeys(on.Args[1], alias, columns)...)
	}
	if on.Op != "=" || slices.ContainsFunc(on.Args, func(e *deltalake.Expr) bool { return e.Op != "col" || len(e.Name) != 2 }) {
		return nil
	}
	for i, e := range on.Args {
		column := slices.IndexFunc(columns, func(name string) bool { return strings.EqualFold(name, e.Name[1]) })
		if other := on.Args[1-i]; column >= 0 && strings.EqualFold(e.Name[0], alias) && !strings.EqualFold(other.Name[0], alias) {
			return []joinKey{{e, other, column}}
		}
	}
	return nil
}

func isNumber(of string) bool {
	return slices.Contains(wholeTypes, of) || of == "FLOAT" || of == "DOUBLE" || of == "HUGEINT" || strings.HasPrefix(of, "DECIMAL") && strings.HasSuffix(of, ")")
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
