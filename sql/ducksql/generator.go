package ducksql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

func generatorName(x *syntax.Call) string { return strings.TrimSuffix(nameOf(x), "_outer") }

func keepsEmpty(x *syntax.Call) bool { return generatorName(x) != nameOf(x) }

// isGenerator reports whether a function makes a row of each element of an array or a map.
func isGenerator(x *syntax.Call) bool {
	name := generatorName(x)
	return name == "unnest" || name == "explode" || name == "posexplode" || name == "inline" || name == "stack" || name == "json_tuple"
}

// generate prints a generator whose alias names so many columns.
func (s *scope) generate(x *syntax.Call, aliases int, ordinality bool) relation {
	switch name := nameOf(x); {
	case name == "stack" && len(x.Args) > 1:
		return s.stack(x)
	case name == "json_tuple" && len(x.Args) > 1:
		var fields selection
		for _, key := range x.Args[1:] {
			in, call := s.inputs(), callOf(x, name, x.Args[0], key)
			fields.columns = append(fields.columns, named{value: s.finish(x, in, in.parse(s.resolve(in, call, call)))})
		}
		return s.stacked(x, []selection{fields}, "c")
	}
	if !isGenerator(x) || len(x.Args) != 1 {
		s.unsupported(x, "%s with %d arguments is not supported: UNNEST, explode, posexplode and inline take one array or map", x.Name, len(x.Args))
	}
	argument := x.Args[0]
	if named, ok := argument.(*syntax.NamedArg); ok && column.ContainsFold([]string{"collection", "input"}, named.Name.Name) {
		argument = named.Value
	}
	name, list, alias := generatorName(x), s.value(argument), s.alias()
	t, element := list.typ, alias+".element"
	var r relation
	add := func(name, text string, t *column.Type) {
		r.columns = append(r.columns, named{name: name, value: value{text: text, typ: t}})
	}
	addField := func(name string, t *column.Type) {
		add(name, "struct_extract("+element+", "+syntax.QuoteString(name, syntax.DuckDB)+")", t)
	}
	if name == "posexplode" {
		add("pos", castText(alias+".number - 1", integer), integer)
	}
	if ordinality {
		aliases--
	}
	isRow := t.Kind == column.KindList && t.Elem.Kind == column.KindStruct && !t.Elem.IsVariant()
	switch {
	case isRow && (name == "inline" || name == "unnest" && (aliases != 1 || len(t.Elem.Fields) == 1)):
		for _, f := range t.Elem.Fields {
			addField(f.Name, f.Type)
		}
	case t.Kind == column.KindMap && name != "inline":
		list.text = "map_entries(" + list.text + ")"
		addField("key", t.Key)
		addField("value", t.Elem)
	case t.Kind == column.KindList && name != "inline":
		add("col", element, t.Elem)
	default:
		s.invalid(x, "%s cannot take a %s: cast it to an array type", x.Name, t)
	}
	if ordinality {
		add("ordinality", castText(alias+".number", integer), integer)
	}
	r.from = fmt.Sprintf("unnest(%s) WITH ORDINALITY %s(element, number)", list.text, alias)
	return r
}

// stack spreads values over a number of rows.
func (s *scope) stack(x *syntax.Call) relation {
	n, values := s.constant(x.Args[0]).constant, x.Args[1:]
	if n.Kind != column.IntScalar || n.Int < 1 || n.Int > maxStacked {
		s.invalid(x.Args[0], "stack needs a number of rows from 1 to %d", maxStacked)
	}
	width := (len(values)-1)/int(n.Int) + 1
	nulls := slices.Repeat([]syntax.Expr{&syntax.Literal{Span: x.Span}}, width*int(n.Int)-len(values))
	var rows []selection
	for items := range slices.Chunk(slices.Concat(values, nulls), width) {
		rows = append(rows, s.row(items))
	}
	return s.stacked(x, rows, "col")
}

const maxStacked = 10_000

func (s *scope) row(items []syntax.Expr) (row selection) {
	for _, item := range items {
		row.columns = append(row.columns, named{value: s.value(item)})
	}
	return row
}

// stacked returns the generator of some rows. Its columns are numbered from 0 after a prefix.
func (s *scope) stacked(at syntax.Node, rows []selection, prefix string) (r relation) {
	alias, t := s.alias(), column.StructOf()
	for i, common := range s.align(at, rows) {
		t.Fields = append(t.Fields, column.Col(fmt.Sprint(prefix, i), common))
		r.columns = append(r.columns, named{name: t.Fields[i].Name, value: field(value{text: alias + ".element", typ: t}, i)})
	}
	var structs []value
	for _, row := range rows {
		var fields []value
		for _, c := range row.columns {
			fields = append(fields, c.value)
		}
		structs = append(structs, structOf(fields, t))
	}
	r.from = fmt.Sprintf("unnest(%s) %s(element)", listOf(structs, column.ListOf(t)).text, alias)
	return r
}

// generators moves calls such as explode(items) from the SELECT list into FROM.
func (s *scope) generators() {
	b := s.block
	for i, it := range slices.Backward(b.items) {
		x, names := it.x, []syntax.Ident(nil)
		if aliased, ok := x.(*syntax.Aliased); ok {
			x, names = aliased.X, aliased.Names
		}
		call, ok := x.(*syntax.Call)
		if !ok || !isGenerator(call) {
			continue
		}
		made := s.generate(call, 0, false)
		made.columns = s.renamed(call, made.columns, names)
		if it.aliased && len(made.columns) > 1 {
			s.invalid(call, "%s makes %d columns, which one alias cannot name: write AS (a, b)", call.Name, len(made.columns))
		}
		if s.groups == nil {
			s.from = s.attach(s.relation, made, keepsEmpty(call)).from
		} else {
			s.groups.rows = s.attach(s.groups.rows, made, keepsEmpty(call))
		}
		items := make([]*item, len(made.columns))
		for k := range items {
			if items[k] = b.itemFor(call, &made.columns[k]); it.aliased {
				items[k].name, items[k].aliased = it.name, true
			}
		}
		b.items = slices.Concat(b.items[:i], items, b.items[i+1:])
	}
}
