package ducksql

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// groups is the inner query of a block with GROUP BY or aggregates.
type groups struct {
	below *scope
	alias string
	rows  relation // the alias, joined with the generators of the SELECT list; it has only their columns
	where []string
	by    []string
	sets  bool // by has grouping sets

	keys     []groupKey
	selected []string // the columns of the inner query
}

type groupKey struct {
	x             syntax.Expr
	identity      string
	before, after value
}

func nameOf(x *syntax.Call) string { return strings.ToLower(x.Name.String()) }

func isGrouping(x *syntax.Call) bool { return nameOf(x) == "grouping" || nameOf(x) == "grouping_id" }

func (p *printer) isAggregate(n syntax.Node) bool {
	x, ok := n.(*syntax.Call)
	return ok && x.Over == nil && (isGrouping(x) || p.bound().IsAggregate(x.Name) && p.routine(x) == nil)
}

func (s *scope) isGrouped() bool {
	b := s.block
	found := b.GroupBy != nil || b.Having != nil || contains(b.Qualify, s.isAggregate)
	for _, it := range b.items {
		found = found || contains(it.x, s.isAggregate)
	}
	for _, o := range b.query.OrderBy {
		found = found || contains(o, s.isAggregate)
	}
	return found
}

// group prints GROUP BY, and returns the scope of the clauses after it.
func (s *scope) group(where []string) *scope {
	g := &groups{below: s, alias: s.alias(), where: where}
	g.rows.from, s.guards = g.alias, &g.where
	for _, x := range s.block.GroupBy {
		if text := g.element(x); text != "" {
			g.by = append(g.by, text)
		}
	}
	above := *s
	above.groups, above.guards = g, nil
	return &above
}

// from returns the inner query, once all aggregates are known.
func (g *groups) from() string {
	items := []string{"count(*)"}
	for i, text := range g.selected {
		items = append(items, text+" AS "+columnName(i))
	}
	from := ""
	if g.below.from != "" {
		from = " FROM " + g.below.from
	}
	by := clause(" GROUP BY ", g.by, ", ")
	if g.sets && len(g.keys) > 0 && g.below.isSparkBatch() {
		by += " HAVING count(*) > 0" // Spark has no grand total of no rows
	}
	return "(SELECT " + strings.Join(items, ", ") + from + clause(" WHERE ", g.where, " AND ") + by + ") " + g.rows.from
}

// output returns a value of the inner query as the outer one reads it.
func (g *groups) output(v value) value {
	i := slices.Index(g.selected, v.text)
	if i < 0 {
		i, g.selected = len(g.selected), append(g.selected, v.text)
	}
	return value{text: g.alias + "." + columnName(i), typ: v.typ, traits: v.traits & readsClock, origin: v.origin}
}

// element prints an element of GROUP BY.
func (g *groups) element(x syntax.Expr) string {
	list := func(open string, elements []syntax.Expr) string {
		g.sets = true
		texts := make([]string, len(elements))
		for i, e := range elements {
			texts[i] = g.element(e)
		}
		return open + strings.Join(texts, ", ") + ")"
	}
	switch x := x.(type) {
	case *syntax.Keyword: // ALL
		var texts []string
		for _, it := range g.below.block.items {
			if !contains(it.x, func(n syntax.Node) bool {
				c, ok := n.(*syntax.Call)
				return g.below.isAggregate(n) || ok && c.Over != nil
			}) {
				texts = append(texts, g.add(it.x, g.below.block.valueOf(it, g.below)))
			}
		}
		return strings.Join(texts, ", ")
	case *syntax.Row:
		return list("(", x.Items)
	case *syntax.GroupingSets:
		for _, key := range x.Keys { // for their order in grouping_id
			g.element(key)
		}
		return list("GROUPING SETS (", x.Sets)
	case *syntax.Call:
		if name := nameOf(x); name == "rollup" || name == "cube" {
			return list(name+" (", x.Args)
		}
	}
	if it := g.below.keyItem(x); it != nil {
		return g.add(it.x, g.below.block.valueOf(it, g.below))
	}
	return g.add(x, g.below.value(x))
}

// keyItem returns the item that an element of GROUP BY stands for by its number or its alias, or nil.
func (s *scope) keyItem(x syntax.Expr) *item {
	if name, ok := x.(*syntax.Column); ok {
		if c, _ := s.find(name); c == nil {
			return s.aliased(name)
		}
	}
	return s.numbered(x)
}

func (g *groups) add(x syntax.Expr, v value) string {
	g.keys = append(g.keys, groupKey{x, g.identity(x), g.below.comparable(x, v), g.output(v)})
	return v.text
}

// identity returns a text that is the same for expressions that differ only in how they spell names.
func (g *groups) identity(x syntax.Expr) string {
	return syntax.Print(syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			return n
		case *syntax.Column:
			if c, fields := g.below.find(n); c != nil {
				return &syntax.Column{Name: syntax.NewName(c.text, strings.ToLower(syntax.Name(fields).String()))}
			}
		case *syntax.Call:
			if name := nameOf(n); name != n.Name.String() {
				lower := *n
				lower.Name = syntax.Name{{Name: name}}
				return &syntax.Raw{Text: g.identity(&lower)}
			}
		}
		return nil
	}), syntax.Spark)
}

// find returns the key that an expression is, or nil.
func (g *groups) find(x syntax.Expr) *groupKey {
	identity := ""
	for i, k := range g.keys {
		if k.x == x {
			return &g.keys[i]
		}
		if _, isLiteral := x.(*syntax.Literal); isLiteral || reflect.TypeOf(k.x) != reflect.TypeOf(x) {
			continue
		}
		if identity == "" {
			identity = g.identity(x)
		}
		if k.identity == identity {
			return &g.keys[i]
		}
	}
	return nil
}

// key returns the value of an expression that is a key. g may be nil.
func (g *groups) key(x syntax.Expr) (value, bool) {
	if g != nil {
		if k := g.find(x); k != nil {
			return k.after, true
		}
	}
	return value{}, false
}

// grouped returns a value of FROM as the clauses after GROUP BY read it, if they can. g may be nil.
func (g *groups) grouped(v value) (value, bool) {
	if g == nil {
		return v, true
	}
	for _, k := range g.keys {
		if k.before.text == v.text {
			return k.after, true
		}
	}
	return v, slices.ContainsFunc(g.rows.columns, func(c named) bool { return c.text == v.text })
}

// aggregate prints a call of an aggregate function for the scope above the groups.
func (g *groups) aggregate(above *scope, x *syntax.Call) value {
	if isGrouping(x) {
		return g.groupingBits(x)
	}
	below := *g.below
	below.items = nil
	outerReads := below.outerReads()
	in, a := below.aggregation(x)
	if below.reads == g.below.reads && below.outerReads() > outerReads {
		above.unsupported(x, "%s reads only columns of an outer query: compute it there, in a subquery of FROM", x.Name)
	}
	var results []value
	for _, c := range resolve.PlanCalls(a.Calls) {
		results = append(results, g.output(below.aggregateCall(x, in, c, "")))
	}
	return above.combine(x, a, results)
}

func (s *scope) outerReads() (n int) {
	for at := s.outer; at != nil; at = at.outer {
		n += at.reads
	}
	return n
}

func (g *groups) groupingBits(x *syntax.Call) value {
	var keys []value
	for _, arg := range x.Args {
		k := g.find(arg)
		if k == nil {
			g.below.invalid(arg, "%s takes expressions of GROUP BY", x.Name)
		}
		keys = append(keys, k.before)
	}
	for _, k := range g.keys {
		if len(x.Args) == 0 && !slices.ContainsFunc(keys, func(v value) bool { return v.text == k.before.text }) {
			keys = append(keys, k.before)
		}
	}
	t := long
	if g.below.isSparkBatch() && nameOf(x) == "grouping" {
		t = column.Of(column.KindByte)
	}
	return g.output(value{text: castText("GROUPING("+joinValues(keys, ", ")+")", t), typ: t})
}

// aggregation lets the dialect split a call into those of basic aggregate functions.
func (s *scope) aggregation(x *syntax.Call) (*inputs, dialect.Aggregation) {
	in, call := s.inputs(), *cmp.Or(s.spelledOut(x), x)
	call.Over = nil
	a, err := s.bound().Aggregate(s.resolve(in, &call, &call).(*syntax.Call), &in.schema)
	s.must(x, err)
	return in, a
}

// combine computes an aggregate function from the results of its basic ones.
func (s *scope) combine(x *syntax.Call, a dialect.Aggregation, results []value) value {
	v := results[0]
	if a.Result != nil {
		v = s.apply(x, a.Result, results...)
	}
	v.traits |= readsRows
	return v
}

// aggregateCall prints a basic aggregate function. over follows each call.
func (s *scope) aggregateCall(at *syntax.Call, in *inputs, c plan.Call, over string) value {
	var conditions []string
	argument := value{text: "*"}
	if c.Argument != nil {
		argument = s.finish(at, in, c.Argument)
	}
	if c.Filter != nil {
		condition := s.finish(at, in, plan.Apply("and", c.Filter, plan.Bool(true))).text
		if argument.has(fails | overflows) { // DuckDB computes it for all rows
			argument.text = "CASE WHEN " + condition + " THEN " + argument.text + " END"
		}
		conditions = append(conditions, condition)
	}
	switch c.Function {
	case "values", "sorted_values", "earliest", "latest", "bit_and", "bit_or", "bit_xor", "at_min", "at_max", "covariance":
		f, err := expr.NewAggregate(expr.AggregateCall{Function: c.Function, Argument: argument.typ})
		s.must(at, err)
		return value{text: castText(s.batchAggregate(at, c, argument, conditions, over), f.Type), typ: f.Type}
	}
	over = filterText(conditions) + over
	f, err := c.Bind(&plan.Node{Schema: &in.schema})
	s.must(at, err)
	call := func(name string, t *column.Type) value {
		distinct := ""
		if c.Distinct {
			distinct = "DISTINCT "
		}
		return value{text: castText(fmt.Sprintf("%s(%s%s)%s", name, distinct, argument.text, over), t), typ: t}
	}
	if (c.Function == "min" || c.Function == "max") && !argument.typ.Primitive() {
		return value{text: "arg_" + c.Function + "(" + argument.text + ", " + s.sortable(at, argument).text + ")" + over, typ: f.Type}
	}
	switch c.Function {
	case "count", "sum", "min", "max", "var_pop", "var_samp", "stddev_pop", "stddev_samp":
		return call(c.Function, f.Type)
	case "avg":
		if f.Type.Kind == column.KindDecimal {
			return s.average(call("sum", column.DecimalOf(column.MaxPrecision, argument.typ.Scale)), call("count", long), f.Type)
		}
		return value{text: "(" + call("sum", double).text + " / " + call("count", long).text + ")", typ: double}
	case "first", "last", "collect_list", "listagg":
		if !strings.Contains(over, " ORDER BY ") {
			s.volatile = nameOf(at) // it sees the order in which rows arrive
		}
	}
	c.Distinct = false // the fold does that, and keeps the order
	return s.folded(f, call("list", column.ListOf(argument.typ)))
}

func filterText(conditions []string) string {
	if conditions == nil {
		return ""
	}
	return clause(" FILTER (WHERE ", conditions, " AND ") + ")"
}

// batchAggregate prints a function that DuckDB has in another form.
func (s *scope) batchAggregate(at *syntax.Call, c plan.Call, v value, conditions []string, over string) string {
	tail, argument := filterText(append(conditions, v.text+" IS NOT NULL"))+over, v.text
	if c.Distinct {
		argument = "DISTINCT " + s.comparable(at, v).text
	}
	switch c.Function {
	case "values":
		return "COALESCE(list(" + argument + ")" + tail + ", [])"
	case "sorted_values":
		return "COALESCE(list_sort(list(" + argument + ")" + tail + "), [])"
	case "at_min", "at_max":
		v.text = "arg_" + c.Function[len("at_"):] + "(" + v.text + ", " + s.sortable(at, field(v, 0)).text + ")" + tail
		return field(v, 1).text
	case "covariance":
		return "covar_pop(" + field(v, 0).text + ", " + field(v, 1).text + ")" + tail
	}
	return cmp.Or(map[string]string{"earliest": "first", "latest": "last"}[c.Function], c.Function) + "(" + argument + ")" + tail
}
