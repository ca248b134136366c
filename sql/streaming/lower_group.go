package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// MaxGroupingSets bounds the sets of ROLLUP, CUBE and GROUPING SETS, each of which gets a copy of every row.
const MaxGroupingSets = 256

// A grouping is a GROUP BY while it is lowered:
//
//	GROUP BY ROLLUP (a)  =>  Aggregate(by a#2, grouping_set, Union(Project(NULL, 0), Project(a, 1)))
type grouping struct {
	*selection
	keys  []groupKey
	index []int   // for each of Group.Keys, its position in keys; two of them may be one column here
	sets  [][]int // positions in keys
	set   string  // the column with the number of the set, if there are several
}

// A groupKey is an expression of GROUP BY.
type groupKey struct {
	text   string
	input  string // its column below the aggregation
	output string // differs from input if some grouping set makes it null
}

// group lowers GROUP BY and the aggregate functions.
func (s *selection) group() {
	at, aggregates := s.at, s.Group.Aggregates
	if len(s.Syntax.GroupBy) > 0 {
		at = s.Syntax.GroupBy[0]
	}
	if len(s.Group.Sets) > MaxGroupingSets {
		s.cannotStream(at, "a job has operators for each grouping set, and GROUP BY has more than %d: "+
			"list those that you need", MaxGroupingSets)
	}
	g := &grouping{selection: s}
	g.computeKeys()
	calls := make([][]plan.Call, len(aggregates))
	for i, c := range aggregates {
		if a, ok := c.Def.(*resolve.Aggregate); ok {
			calls[i] = s.calls(a, s.order)
		}
	}
	op := plan.Aggregate{Keys: g.expand()}
	counted := g.seed()
	names, taken := map[string]string{}, slices.Concat(s.node.Names(), op.Keys)
	results := make([]*expr.Expr, len(aggregates))
	for i, c := range aggregates {
		a, ok := c.Def.(*resolve.Aggregate)
		if !ok {
			results[i] = expr.CastTo(g.bits(c.Def.(*resolve.Grouping)), c.Type)
			continue
		}
		results[i] = s.resultOf(a, mapped(calls[i], func(c plan.Call) string {
			text := plan.Fingerprint(plan.Aggregate{Calls: []plan.Call{c}}) + s.declaredTypes(plan.Exprs(c)...)
			if names[text] == "" {
				c.Name = plan.NewName(udf.WithoutPickles(c.Signature()), taken)
				c.Filter = plan.Chain("and", slices.Concat(counted, plan.Operands("and", c.Filter))...)
				names[text], taken, op.Calls = c.Name, append(taken, c.Name), append(op.Calls, c)
			}
			return names[text]
		}))
	}
	if op.Keys == nil && op.Calls == nil {
		op.Calls = []plan.Call{{Name: plan.NewName("count(*)", taken), Function: "count"}}
	}
	s.push(at, op)
	clear(s.fields)
	s.order = nil
	for i, field := range s.extend(at, results...) {
		s.fields[aggregates[i]] = field
	}
	for i, c := range s.Group.Keys {
		s.fields[c] = g.keys[g.index[i]].output
	}
}

// calls returns the basic calls of an aggregate function over the block's node, without names. Those that see the
// order of their rows get an order, unless that is nil.
func (s *block) calls(a *resolve.Aggregate, order []plan.SortKey) []plan.Call {
	sorted := mapped(order, func(k plan.SortKey) dialect.SortColumn {
		return dialect.SortColumn{Field: column.Col(k.Column, fieldType(s.node, k.Column)), Order: k.Order}
	})
	return resolve.PlanCalls(mapped(a.Calls, func(c dialect.BasicCall) dialect.BasicCall {
		c.Argument, c.Filter = s.overFields(a.Reads, c.Argument, s.field), s.overFields(a.Reads, c.Filter, s.field)
		if c.Argument == nil {
			return c
		}
		c.Argument = s.typed(a.Syntax, c.Argument)
		return c.InOrder(s.typeOf(a.Syntax, c.Argument, s.node.Schema), sorted)
	}))
}

// resultOf returns the value of an aggregate function, given the columns of its basic calls. a is nil for a window
// function that is no aggregate.
func (b *builder) resultOf(a *resolve.Aggregate, fields []string) *expr.Expr {
	if a == nil {
		return plan.Col(fields[0])
	}
	values := make([]*expr.Expr, len(fields))
	for i, field := range fields {
		values[i] = plan.Col(field)
		if t := a.Types[i]; t.Kind == column.KindList && t.Elem.IsVoid() { // the node has it as an array of strings
			values[i] = b.formula(a.Syntax, "array()", nil)
		}
	}
	if a.Result == nil {
		return values[0]
	}
	return a.Result(values)
}

// computeKeys makes columns of the keys. Sessions form within the other keys.
func (g *grouping) computeKeys() {
	time, w := g.timeWindow(), g.TimeWindow
	for i, c := range g.Group.Keys {
		if g.Group.ByWindow && w.Lengths.Gap != 0 && i == len(g.Group.Keys)-2 {
			g.addWindows(w.Call, w, time, mapped(g.keys, func(k groupKey) string { return k.input }))
		}
		value := c.Def.(*resolve.Key).Value
		e := g.expr(value)
		text := e.Format() + g.declaredTypes(e)
		k := slices.IndexFunc(g.keys, func(k groupKey) bool { return k.text == text })
		if k < 0 || len(g.Group.Sets) > 1 { // two aliases of a column are two keys
			k = len(g.keys)
			g.keys = append(g.keys, groupKey{text: text, input: g.extend(value.Syntax, e)[0]})
		}
		g.index = append(g.index, k)
	}
	for _, set := range g.Group.Sets {
		g.sets = append(g.sets, mapped(set, func(i int) int { return g.index[i] }))
	}
}

// expand copies each row for each grouping set, if there are several, and returns the keys of the aggregation.
func (g *grouping) expand() []string {
	keys, taken := slices.Clone(g.carried), g.node.Names()
	for i := range g.keys {
		k := &g.keys[i]
		k.output = k.input
		if slices.ContainsFunc(g.sets, func(set []int) bool { return !slices.Contains(set, i) }) {
			k.output = plan.NewName(k.input, taken)
		}
		keys, taken = append(keys, k.output), append(taken, k.output)
	}
	if len(g.sets) == 1 && !slices.ContainsFunc(g.keys, func(k groupKey) bool { return k.output != k.input }) {
		return unique(keys)
	}
	g.set = plan.NewName("grouping_set", taken)
	copies := make([]*plan.Node, len(g.sets))
	for n, set := range g.sets {
		p := plan.Pick(g.node.Names(), plan.Column{Name: g.set, Value: setNumber(n)})
		for i, k := range g.keys {
			switch {
			case k.output == k.input:
			case slices.Contains(set, i):
				p.Columns = append(p.Columns, plan.Column{Name: k.output, Value: plan.Col(k.input)})
			default:
				p.Columns = append(p.Columns, plan.Column{Name: k.output, Value: plan.Null(fieldType(g.node, k.input))})
			}
		}
		copies[n] = g.add(g.at, p, g.node)
	}
	g.node = g.add(g.at, plan.Union{}, copies...)
	return unique(append(keys, g.set))
}

func setNumber(n int) *expr.Expr {
	return plan.Formatted(expr.CastTo(plan.Long(int64(n)), column.Of(column.KindInteger)))
}

// seed adds a row that no function counts to each group that must exist without rows, as that of SELECT count(*)
// does. It returns the condition that is true for all other rows, if it added any.
func (g *grouping) seed() []*expr.Expr {
	hasEmptySet := slices.ContainsFunc(g.sets, func(set []int) bool { return len(set) == 0 })
	if !hasEmptySet || g.Group.NeedsRows || g.carried != nil && g.seeds == nil {
		return nil
	}
	from := g.seeds
	if from == nil {
		from = g.oneRow(g.at)
	}
	counted := plan.NewName("counted", g.node.Names())
	g.push(g.at, plan.Pick(g.node.Names(), plan.Column{Name: counted, Value: plan.Bool(true)}))
	all := []*plan.Node{g.node}
	for n, set := range g.sets {
		if len(set) > 0 {
			continue
		}
		var p plan.Project
		for _, f := range g.node.Schema.Fields {
			c := plan.Column{Name: f.Name, Value: plan.Null(f.Type)}
			if f.Name == g.set {
				c.Value = setNumber(n)
			} else if slices.Contains(g.carried, f.Name) {
				c.Value = plan.Col(f.Name)
			}
			p.Columns = append(p.Columns, c)
		}
		all = append(all, g.add(g.at, p, from))
	}
	g.node = g.add(g.at, plan.Union{}, all...)
	return []*expr.Expr{plan.Col(counted)}
}

// bits returns the value of grouping or grouping_id: a bit for each argument that the set does not have.
func (g *grouping) bits(of *resolve.Grouping) *expr.Expr {
	var cases []*expr.Expr
	for n, set := range g.sets {
		var bits int64
		for _, key := range of.Keys {
			bits <<= 1
			if !slices.Contains(set, g.index[key]) {
				bits++
			}
		}
		if n < len(g.sets)-1 {
			cases = append(cases, plan.Apply("=", plan.Col(g.set), plan.Long(int64(n))))
		}
		cases = append(cases, plan.Long(bits))
	}
	if len(cases) == 1 {
		return cases[0]
	}
	return plan.Apply("case", cases...)
}
