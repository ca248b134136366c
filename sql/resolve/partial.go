package resolve

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// This file has what Options.Partial does differently. No expression is bound, all types are void, and a name that no
// known column has may belong to an Open one.

func untyped(x syntax.Expr, reads ...*Column) *Expr {
	return &Expr{Syntax: x, Reads: reads, Type: column.VoidType(), Nullable: true}
}

func (r *resolver) openColumn(from ...*Column) *Column {
	return r.compute(OpenName, untyped(nil, from...))
}

func isOpen(c *Column) bool { return c.Open }

// columnsAt returns the column at a position, if there is one. From an Open column on, it may be any of the rest.
func columnsAt(columns []*Column, i int) []*Column {
	if open := slices.IndexFunc(columns, isOpen); open >= 0 && open <= i {
		return slices.Clip(columns[open:])
	}
	return slices.Clip(columns[min(i, len(columns)):min(i+1, len(columns))])
}

// untypedAt returns the value at a position. If its column is known, it is written as that column, and so is a copy.
func untypedAt(columns []*Column, i int) *Expr {
	from := columnsAt(columns, i)
	if len(from) == 1 && !from[0].Open {
		return untyped(&syntax.Column{Name: syntax.NewName(from[0].Name)}, from...)
	}
	return untyped(nil, from...)
}

// alignOpen is align by position for columns that may be Open.
func alignOpen(input, header []*Column) (row []*Expr) {
	open, isFirst := slices.IndexFunc(header, isOpen), slices.Equal(input, header)
	for i := range header {
		from := columnsAt(input, i)
		if isFirst {
			from = input[i : i+1]
		} else if open >= 0 && i >= open {
			from = input[min(open, max(len(input)-1, 0)):]
		}
		row = append(row, untyped(nil, from...))
	}
	return row
}

// renameFirst gives other names to the first columns.
func (r *resolver) renameFirst(all names, alias []syntax.Ident) names {
	var renamed []*Column
	columns, replaced := all.columns(), min(len(alias), len(all))
	for i, name := range alias {
		renamed = append(renamed, r.compute(name.Name, untypedAt(columns, i)))
	}
	if open := slices.IndexFunc(columns, isOpen); open >= 0 {
		replaced = min(replaced, open)
	}
	return append(namesOf(renamed), all[replaced:]...)
}

// member returns the column of a name within the Open ones, or nil if there are none. If there are several, it is made
// of all of them.
func (r *resolver) member(all names, name string) *Column {
	open := slices.DeleteFunc(all.columns(), func(c *Column) bool { return !c.Open })
	if len(open) == 0 {
		return nil
	}
	c := r.compute(name, untyped(nil, open...))
	if len(open) == 1 {
		c.Def = &Member{open[0]}
	}
	return c
}

// guess returns the column that one side of a join must have.
func (r *resolver) guess(side names, name string) *named {
	if found := side.positions(nil, name); found != nil {
		return &side[found[0]]
	}
	c := r.member(side, name)
	if c == nil {
		c = r.compute(name, untyped(nil))
	}
	return &named{Column: c, name: name}
}

// followName returns the columns that a name may stand for.
func (s *scope) followName(x *syntax.Column) []*Column {
	parts := x.Name.Parts()
	if c := s.pinned(x); c != nil {
		return []*Column{c}
	}
	for at := s; at != nil; at = at.outer {
		for n := len(parts) - 1; n > 0; n-- {
			table := at.names.of(parts[max(n-2, 0):n]).qualify(nil) // whatever its catalog is
			if table.positions(nil, parts[n]) != nil || slices.ContainsFunc(table.columns(), isOpen) {
				return []*Column{s.guess(table, parts[n]).Column}
			}
		}
	}
	for at := s; at != nil; at = at.outer {
		if c, _ := at.find(x); c != nil {
			return []*Column{c.Column}
		}
		if it := s.aliased(at.aliases, x); it != nil {
			return []*Column{at.itemColumn(x, it)}
		}
		if c := s.member(at.names, parts[0]); c != nil {
			return []*Column{c}
		}
	}
	for at := s; at != nil; at = at.outer {
		if row := at.names.of(parts); len(row) > 0 { // the name of a table stands for its whole row
			return row.columns()
		}
	}
	if s.Unknown != nil {
		s.Unknown(x, s.unknownColumn(x))
	}
	return nil
}

// followClauses is clauses without checks. It visits every subquery, so that the caller learns of all tables.
func (s *scope) followClauses() {
	b, x := s.block, s.block.Syntax
	for _, it := range b.items {
		c := s.itemColumn(it.x, it)
		if several, ok := it.x.(*syntax.Aliased); ok {
			b.Items = append(b.Items, s.madeOf(several.Names, c)...)
		} else {
			b.Items = append(b.Items, c)
		}
	}
	s.aliases = b.items
	s.row(slices.Concat(x.DistinctOn, x.GroupBy, []syntax.Expr{x.Where, x.Having, x.Qualify}))
	s.row([]syntax.Expr{b.Query.Limit, b.Query.Offset})
	for _, o := range b.Query.OrderBy {
		s.value(o.X)
	}
}

func (r *resolver) madeOf(names []syntax.Ident, from ...*Column) (columns []*Column) {
	for _, name := range names {
		columns = append(columns, r.compute(name.Name, untyped(nil, from...)))
	}
	return columns
}

// followFunction returns the columns of an unknown table function, each of which is made of all its arguments.
func (s *scope) followFunction(x *syntax.Call, alias syntax.Alias) source {
	if alias.Columns == nil {
		alias.Columns = syntax.NewName(OpenName)
	}
	return source{names: namesOf(s.madeOf(alias.Columns, s.mentions(x)...))}
}

// followMeasures makes the columns of MATCH_RECOGNIZE. Each pattern variable is another name of the input.
func (m *recognizer) followMeasures() {
	var variables names
	for name := range m.sets {
		variables = append(variables, m.names.qualify([]string{name})...)
	}
	s := m.resolver.scope(m.names, m.resolver.scope(variables, m.outer))
	for _, x := range m.Syntax.PartitionBy {
		m.output(s.resultName(x), s.value(x))
	}
	for _, it := range s.listItems(m.Syntax.Measures) {
		m.output(it.name, s.value(it.x))
	}
	for _, c := range m.names {
		if m.AllRows && namesOf(m.Columns).positions(nil, c.name) == nil {
			m.output(c.name, untyped(nil, c.Column))
		}
	}
}

// mentions returns the columns that the value of an expression, which may be nil, is made of.
func (s *scope) mentions(x syntax.Node) (all Reads) {
	syntax.Walk(x, func(n syntax.Node) bool {
		found, complete := s.follow(n)
		all = all.with(found...)
		return !complete
	})
	return all
}

// follow returns the columns of one node, and whether they include those of its parts.
func (s *scope) follow(n syntax.Node) (columns []*Column, complete bool) {
	switch n := n.(type) {
	case *syntax.Column:
		if !isBareFunction(n) {
			columns = s.followName(n)
			if s.Mention != nil {
				s.Mention(n, columns...)
			}
			return columns, true
		}
	case *syntax.Query:
		return s.query(n, s).Items, true
	case *syntax.Exists:
		s.query(n.Query, s)
		return nil, true
	case *syntax.TableArg:
		return s.table(n.Table, s).names.columns(), true
	case *syntax.Lambda:
		return s.scope(namesOf(s.madeOf(n.Params)), s).mentions(n.Body), true
	case *syntax.Binary:
		if parameters := arrowParameters(n); parameters != nil {
			return s.follow(&syntax.Lambda{Params: parameters, Body: n.Right})
		}
	case *syntax.Window:
		if n.Base.Name != "" && s.block != nil {
			w, inner := s.block.inherit(n, 0), *s
			inner.block = &block{Select: &Select{Syntax: new(syntax.Select)}, items: s.block.items} // without named windows
			return inner.mentions(&w), true
		}
	case *syntax.Call:
		return s.followCall(n)
	case *syntax.Raw:
		return s.followRaw(n), true
	}
	return nil, false
}

func (s *scope) followCall(x *syntax.Call) (columns []*Column, complete bool) {
	if f := s.routine(x); f != nil {
		return s.callRoutine(x, f).From, true
	}
	if name := s.identifier(x); name != nil {
		return s.followName(&syntax.Column{Name: name}), true
	}
	if nameOf(x) == "columns" {
		return s.names.columns(), false
	}
	if slices.ContainsFunc(x.Args, isStar) {
		columns = s.mentions(&syntax.Row{Items: s.expandArguments(x).Args})
	}
	return columns, false
}

// followRaw returns the columns that an unparsed expression names, and all that are Open.
func (s *scope) followRaw(x *syntax.Raw) (columns []*Column) {
	s.Partial(x, false)
	words := map[string]bool{}
	for t := range syntax.Tokens(x.Text, syntax.DuckDB) {
		if t.IsName() {
			words[strings.ToLower(t.Text)] = true
		}
	}
	for _, c := range s.names {
		if c.Open || words[strings.ToLower(c.name)] {
			columns = append(columns, c.Column)
		}
	}
	return columns
}

// arrowParameters returns those of DuckDB's x -> body or (x, y) -> body. Before a constant, the arrow reads JSON.
func arrowParameters(b *syntax.Binary) (parameters []syntax.Ident) {
	if b.Op != "->" || is[*syntax.Literal](b.Right) || is[*syntax.Param](b.Right) || is[*syntax.List](b.Right) {
		return nil
	}
	for _, x := range itemsOf(b.Left) {
		name, ok := x.(*syntax.Column)
		if !ok || len(name.Name) > 1 {
			return nil
		}
		parameters = append(parameters, name.Name[0])
	}
	return parameters
}
