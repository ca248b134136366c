package resolve

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// maxStacked bounds the rows of stack.
const maxStacked = 10_000

var generators = []string{"unnest", "explode", "posexplode", "inline", "stack", "json_tuple", "variant_explode"}

// isGenerator reports whether a function makes rows.
func (r *resolver) isGenerator(x *syntax.Call) bool {
	name := nameOf(x)
	return slices.Contains(generators, strings.TrimSuffix(name, "_outer")) && r.isBuiltin(x, name)
}

// generate resolves a generator whose alias names so many columns.
func (s *scope) generate(x *syntax.Call, aliases int, ordinality bool) (g *Generator) {
	name, outer := strings.CutSuffix(nameOf(x), "_outer")
	args := s.expandArguments(x).Args
	if ordinality {
		aliases--
	}
	switch several := name == "stack" || name == "json_tuple"; {
	case !s.isGenerator(x):
		unsupported(x, "%s is not supported here: the generators are %s", x.Name, strings.Join(generators, ", "))
	case x.Distinct || x.Over != nil || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil || x.IgnoreNulls:
		fail(x, expr.WrongArguments, "%s is not an aggregate or window function: give it only its arguments", x.Name)
	case len(args) == 0 || several != (len(args) > 1):
		unsupported(x, "%s with %d arguments is not supported: "+
			"stack and json_tuple take two or more, and the other generators take one array or map", x.Name, len(args))
	case name == "stack":
		g = s.stack(x, args)
	case name == "json_tuple":
		var fields []*Expr
		for _, key := range args[1:] {
			fields = append(fields, s.bind(key, s.pinParts(callOf(x, name, args[0], key))))
		}
		g = s.generateRows(x, [][]*Expr{fields}, "c")
	default:
		g = s.explode(x, name, args[0], aliases)
	}
	if ordinality {
		number := s.read(x, g.Position)
		number.Bound, number.Column = expr.CastTo(plan.Apply("+", number.Bound, plan.Long(1)), integer), nil
		g.Columns = append(g.Columns, s.compute("ordinality", number))
	}
	if outer {
		g.keepEmpty()
	}
	return g
}

func (g *Generator) keepEmpty() {
	g.Outer = true
	for _, c := range g.Columns {
		c.Nullable = true
	}
}

// newGenerator returns a generator without Columns.
func (r *resolver) newGenerator(at syntax.Node, value *Expr) *Generator {
	t, g := value.Type, &Generator{At: at, Value: value}
	g.Position = r.newColumn(Column{Name: "pos", Type: integer, From: value.Reads})
	g.Element = r.newColumn(Column{Name: "col", Type: t.Elem, From: value.Reads})
	marked := value.field().Type
	g.Element.Nullable, g.Element.marked = marked.ContainsNull, marked.Elem
	if t.Kind == column.KindMap {
		g.Key = r.newColumn(Column{Name: "key", Type: t.Key, From: value.Reads, marked: marked.Key})
	}
	return g
}

func (s *scope) explode(x *syntax.Call, function string, argument syntax.Expr, aliases int) *Generator {
	if arg, ok := argument.(*syntax.NamedArg); ok && column.ContainsFold([]string{"collection", "input"}, arg.Name.Name) {
		argument = arg.Value
	}
	value := s.value(argument)
	if function == "variant_explode" {
		value = s.variantEntries(value)
	}
	t := value.Type
	if t.Kind != column.KindList && t.Kind != column.KindMap {
		invalid(x, "%s cannot take a %s: cast it to an array or a map", x.Name, t)
	}
	g := s.newGenerator(x, value)
	add := func(name string, c *Column, field ...string) {
		g.Columns = append(g.Columns, s.compute(name, s.read(x, c, field...)))
	}
	if function == "posexplode" {
		add("pos", g.Position)
	}
	switch {
	case function == "variant_explode":
		add("pos", g.Position)
		add("key", g.Element, "0")
		add("value", g.Element, "1")
	case g.Key != nil:
		add("key", g.Key)
		add("value", g.Element)
	case isStruct(t.Elem) && (function == "inline" || function == "unnest" && (aliases != 1 || len(t.Elem.Fields) == 1)):
		for _, f := range t.Elem.Fields {
			add(f.Name, g.Element, f.Name)
		}
	case function == "inline":
		fail(x, expr.WrongArguments, "inline takes an array of structs, and this is a %s: use explode", t)
	default:
		add("col", g.Element)
	}
	return g
}

// variantEntries returns the elements or the members of a variant, as an array of structs of a key and a value.
func (r *resolver) variantEntries(variant *Expr) *Expr {
	if !variant.Type.IsVariant() {
		invalid(variant.Syntax, "variant_explode cannot take a %s: use explode, or parse_json for a string", variant.Type)
	}
	entries, err := syntax.ParseExpr(`arrays_zip(
		coalesce(map_keys(try_cast(v AS map<string, variant>)), array()),
		coalesce(try_cast(v AS array<variant>), map_values(try_cast(v AS map<string, variant>))))`,
		syntax.Spark)
	pass(err)
	defer func(before dialect.Scope) { r.Scope = before }(r.Scope)
	r.Scope = dialect.Scope{Dialect: dialect.Spark}
	return r.scope(namesOf([]*Column{r.inline("v", variant)}), nil).value(relocate(entries, variant.Syntax))
}

// stack spreads values over a number of rows.
func (s *scope) stack(x *syntax.Call, args []syntax.Expr) *Generator {
	n, values := s.constant(args[0]), args[1:]
	if n.Kind != column.IntScalar || n.Int < 1 || n.Int > maxStacked {
		invalid(args[0], "stack needs a number of rows from 1 to %d", maxStacked)
	}
	width := (len(values)-1)/int(n.Int) + 1
	nulls := slices.Repeat([]syntax.Expr{nullOf(x)}, width*int(n.Int)-len(values))
	g := s.generateRows(x, slices.Collect(slices.Chunk(s.row(slices.Concat(values, nulls)), width)), "col")
	for _, c := range g.Columns {
		c.Nullable = true
	}
	return g
}

// generateRows returns the generator of some rows. Its columns are numbered from 0 after a prefix.
//
//	(a, b), (c, d) => inline(array(named_struct('col0', a, 'col1', b), named_struct('col0', c, 'col1', d)))
func (r *resolver) generateRows(at syntax.Node, rows [][]*Expr, prefix string) *Generator {
	rows, columns := r.unify(rows)
	if r.Partial != nil {
		return &Generator{Columns: columns}
	}
	array := callOf(at, "array")
	for n, row := range rows {
		fields := callOf(at, "named_struct")
		for i, e := range row {
			name := fmt.Sprint(prefix, i)
			fields.Args = append(fields.Args, stringOf(at, name), r.inline(name, e).pin(at))
		}
		array.Args = append(array.Args, r.inline(fmt.Sprint("row", n), r.bind(fields, fields)).pin(at))
	}
	g := r.newGenerator(at, r.bind(array, array))
	for i, common := range columns {
		name := fmt.Sprint(prefix, i)
		c := r.compute(name, r.read(at, g.Element, name))
		c.Nullable, c.From = common.Nullable, common.From
		g.Columns = append(g.Columns, c)
	}
	return g
}

func (r *resolver) lateralView(t *syntax.LateralView, outer *scope) source {
	left := r.table(t.Left, outer)
	s := r.scope(left.names, outer)
	if r.Partial != nil {
		return attach(t, left, r.as(t, s.followFunction(t.Call, t.Alias), t.Alias, nil))
	}
	g := s.generate(t.Call, len(t.Alias.Columns), false)
	if t.Outer {
		g.keepEmpty()
	}
	return attach(t, left, r.as(t.Call, source{g, namesOf(g.Columns)}, t.Alias, nil))
}

// attach joins a generator to the rows that it reads.
func attach(at syntax.Table, left, right source) source {
	j := &Join{Syntax: crossJoin(at), Kind: plan.InnerJoin, Left: left.Relation, Right: right.Relation, Lateral: true}
	return source{j, slices.Concat(left.names, right.names)}
}

// extractGenerators replaces items such as explode(list) by the columns of their generators.
func (s *scope) extractGenerators() {
	b := s.block
	for _, it := range b.items {
		x, alias := it.x, []syntax.Ident(nil)
		if several, ok := x.(*syntax.Aliased); ok {
			x, alias = several.X, several.Names
		}
		call, ok := x.(*syntax.Call)
		if !ok || !s.isGenerator(call) {
			continue
		}
		own := s.scopeOf(it)
		own.anyAlias = true
		g := own.generate(call, 0, false)
		if it.aliased && len(g.Columns) > 1 {
			invalid(call, "%s makes %d columns, which one alias cannot name: write AS (a, b)", call.Name, len(g.Columns))
		} else if it.aliased {
			alias = syntax.NewName(it.name)
		}
		var items []*item
		for _, c := range s.rename(call, namesOf(g.Columns), alias) {
			items = append(items, &item{x: c.pin(call), name: c.name, aliased: alias != nil})
		}
		i := slices.Index(b.items, it)
		b.items, b.Generators = slices.Concat(b.items[:i], items, b.items[i+1:]), append(b.Generators, g)
	}
	s.aliases = b.items
}
