package streaming

import (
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

// MaxGroupingSets bounds the sets of ROLLUP, CUBE and GROUPING SETS, each of which gets a copy of every row.
const MaxGroupingSets = 256

// groups is what a block knows of its GROUP BY.
type groups struct {
	before *block // as it was below the aggregation
	keys   []groupKey
	sets   [][]int         // the keys of each grouping set
	set    string          // the column with the number of the set, if there are several
	keeps  map[string]bool // the columns of FROM that the aggregation passes on under their names
}

// A groupKey is an expression of GROUP BY.
type groupKey struct {
	x      syntax.Expr
	text   string // of the bound expression
	input  string // its column below the aggregation
	output string // differs from input if some grouping set makes it null
}

func isGrouping(x *syntax.Call) bool {
	return column.ContainsFold([]string{"grouping", "grouping_id"}, x.Name.String())
}

func (b *binder) isAggregate(x *syntax.Call) bool {
	return x.Over == nil && (b.bound().IsAggregate(x.Name) || isGrouping(x))
}

func (s *block) isGrouped() bool {
	return s.GroupBy != nil || s.Having != nil || calls(s.later(), s.isAggregate) != nil
}

// isPlain reports whether an expression has no aggregate, window function or subquery.
func (b *binder) isPlain(x syntax.Expr) bool {
	return !hasSubquery(x) && calls([]syntax.Node{x}, func(c *syntax.Call) bool { return c.Over != nil || b.isAggregate(c) }) == nil
}

// keyOf returns the syntax that reads the key that a part of an expression is, or nil. g may be nil.
func (g *groups) keyOf(s *block, n syntax.Node) syntax.Expr {
	x, ok := n.(syntax.Expr)
	if g == nil || !ok {
		return nil
	}
	if i := g.find(x); i >= 0 {
		if g.before.typeOf(x, g.before.expr(g.keys[i].x), g.before.node.Schema).IsVoid() {
			return &syntax.Literal{Span: x.Pos()}
		}
		return fieldRef(x, g.keys[i].output)
	}
	if name, ok := x.(*syntax.Column); ok {
		c, within, found := s.lookup(name)
		if i := slices.IndexFunc(g.keys, func(k groupKey) bool { return k.input == c.field }); found && i >= 0 {
			return fieldRef(x, g.keys[i].output, within...)
		}
	}
	return nil
}

// find returns the position of the key that an expression is, or -1.
func (g *groups) find(x syntax.Expr) int {
	if i := slices.IndexFunc(g.keys, func(k groupKey) bool { return k.x == x }); i >= 0 {
		return i
	}
	if _, constant := x.(*syntax.Literal); constant { // it may be an argument that has to be a literal
		return -1
	}
	if !slices.ContainsFunc(g.keys, func(k groupKey) bool { return reflect.TypeOf(k.x) == reflect.TypeOf(x) }) || !g.before.isPlain(x) {
		return -1
	}
	var text string
	if g.before.try(func() { text = g.before.expr(x).Format() }) != nil { // it reads an alias, or its mistake is found later
		return -1
	}
	return slices.IndexFunc(g.keys, func(k groupKey) bool { return k.text == text })
}

// key returns the position of an expression of GROUP BY among the keys, to which it adds a new one.
func (s *block) key(g *groups, x syntax.Expr) int {
	it := s.itemAt(x)
	if name, ok := x.(*syntax.Column); ok {
		if _, _, found := s.lookup(name); !found {
			it = s.aliasOf(name)
		}
	}
	if it != nil {
		x = it.x
	}
	if hasSubquery(x) {
		s.refuse(x, "GROUP BY cannot have a subquery: compute it in the FROM clause")
	}
	e := s.expr(x)
	i := slices.IndexFunc(g.keys, func(k groupKey) bool { return k.text == e.Format() })
	if i < 0 {
		i, g.keys = len(g.keys), append(g.keys, groupKey{x: x, text: e.Format(), input: s.extend(x, &s.relation, e)[0]})
	}
	return i
}

// groupingSets returns the sets that one item of GROUP BY stands for.
func (s *block) groupingSets(g *groups, x syntax.Expr) (sets [][]int) {
	switch x := x.(type) {
	case *syntax.Keyword: // ALL
		sets = [][]int{nil}
		for _, it := range s.items {
			if s.isPlain(it.x) {
				sets[0] = append(sets[0], s.key(g, it.x))
			}
		}
		return sets
	case *syntax.Row:
		return s.crossSets(g, x.Items)
	case *syntax.GroupingSets:
		if x.Keys != nil {
			s.refuse(x, "keys before GROUPING SETS are not supported: list them only in the sets")
		}
		for _, set := range x.Sets {
			sets = s.limitSets(x, append(sets, s.groupingSets(g, set)...))
		}
		return sets
	case *syntax.Call:
		cube := strings.EqualFold(x.Name.String(), "cube")
		if !cube && !strings.EqualFold(x.Name.String(), "rollup") {
			break
		}
		sets = [][]int{nil}
		for _, arg := range x.Args {
			keys, extended := s.groupingSets(g, arg), sets[len(sets)-1:]
			if len(keys) != 1 {
				s.fail(arg, Invalid, "%s takes expressions, or lists of them in parentheses", x.Name)
			}
			if cube {
				extended = sets
			}
			for _, set := range extended {
				sets = s.limitSets(x, append(sets, slices.Concat(set, keys[0])))
			}
		}
		return sets
	}
	return [][]int{{s.key(g, x)}}
}

// crossSets returns the sets of a list of items: each combination of theirs.
func (s *block) crossSets(g *groups, items []syntax.Expr) [][]int {
	sets := [][]int{nil}
	for _, x := range items {
		var next [][]int
		for _, right := range s.groupingSets(g, x) {
			for _, left := range sets {
				next = s.limitSets(x, append(next, slices.Concat(left, right)))
			}
		}
		sets = next
	}
	return sets
}

func (s *block) limitSets(at syntax.Node, sets [][]int) [][]int {
	if len(sets) > MaxGroupingSets {
		s.fail(at, syntax.TooDeep, "GROUP BY has more than %d grouping sets: list those that you need", MaxGroupingSets)
	}
	return sets
}

// group binds GROUP BY and the aggregate functions.
func (s *block) group() {
	g := &groups{keeps: map[string]bool{}}
	g.sets = s.crossSets(g, s.groupItems())
	s.groupByWindow(g)
	found := calls(s.later(), s.isAggregate)
	bound := make([]dialect.Aggregation, len(found))
	for i, x := range found {
		if !isGrouping(x) {
			s.checkOwnAggregate(x)
			bound[i] = s.aggregation(x)
		}
	}
	before := *s
	before.aliases, g.before = 0, &before
	for i := range s.items { // those that GROUP BY has read are computed again above it
		s.items[i].bound = nil
	}
	op := plan.Aggregate{Keys: s.expand(g)}
	real := s.seed(g)
	names, results := map[string]string{}, make([]*expr.Expr, len(found))
	taken := slices.Concat(s.node.Names(), op.Keys)
	for i, a := range bound {
		var values []*expr.Expr
		for _, c := range resolve.PlanCalls(a.Calls) {
			text := plan.Fingerprint(plan.Aggregate{Calls: []plan.Call{c}})
			if names[text] == "" {
				c.Name = plan.NewName(c.Signature(), taken)
				c.Filter = plan.Chain("and", slices.Concat(real, plan.Operands("and", c.Filter))...)
				_, err := c.Bind(s.node)
				s.check(found[i], err)
				names[text], taken, op.Calls = c.Name, append(taken, c.Name), append(op.Calls, c)
			}
			values = append(values, plan.Col(names[text]))
		}
		switch {
		case isGrouping(found[i]):
			results[i] = s.groupingBits(g, found[i])
		case a.Result == nil:
			results[i] = values[0]
		default:
			results[i] = a.Result(values)
		}
	}
	if op.Keys == nil && op.Calls == nil {
		op.Calls = []plan.Call{{Name: plan.NewName("count(*)", taken), Function: "count"}}
	}
	var at syntax.Node = s.Select
	if s.GroupBy != nil {
		at = s.GroupBy[0]
	}
	s.node, s.groups = s.add(at, op, s.node), g
	for i, field := range s.extend(at, &s.relation, results...) {
		s.computed[found[i]] = field
	}
}

// aggregation binds a call of an aggregate function, whatever its OVER is.
func (s *block) aggregation(x *syntax.Call) dialect.Aggregation {
	call := *x
	call.Over = nil
	resolved := syntax.Replace(&call, func(n syntax.Node) syntax.Node {
		if n == syntax.Node(&call) {
			return nil
		}
		return s.replacement(n)
	})
	a, err := s.bound().Aggregate(resolved, s.node.Schema)
	s.check(x, err)
	return a
}

// checkOwnAggregate refuses an aggregate that reads only columns of outer blocks. In SQL it would belong to those.
func (s *block) checkOwnAggregate(x *syntax.Call) {
	if own, outer := s.references(x); outer != nil && !own {
		s.refuse(x, "%s reads only columns of an outer query: compute it there, in a subquery of FROM", x.Name)
	}
}

// expand copies each row for each grouping set, if there are several, and returns the keys of the aggregation.
func (s *block) expand(g *groups) []string {
	keys, taken := slices.Clone(s.carried), s.node.Names()
	for i := range g.keys {
		k := &g.keys[i]
		if k.output = k.input; slices.ContainsFunc(g.sets, func(set []int) bool { return !slices.Contains(set, i) }) {
			k.output = plan.NewName(k.input, taken)
		}
		keys, taken = append(keys, k.output), append(taken, k.output)
	}
	for _, key := range keys {
		g.keeps[key] = true
	}
	if len(g.sets) == 1 {
		return unique(keys)
	}
	g.set = plan.NewName("grouping_set", taken)
	copies := make([]*plan.Node, len(g.sets))
	for n, set := range g.sets {
		p := plan.Pick(s.node.Names(), plan.Column{Name: g.set, Value: setNumber(n)})
		for i, k := range g.keys {
			switch {
			case k.output == k.input:
			case slices.Contains(set, i):
				p.Columns = append(p.Columns, plan.Column{Name: k.output, Value: plan.Col(k.input)})
			default:
				p.Columns = append(p.Columns, plan.Column{Name: k.output, Value: plan.Null(s.typeOfField(k.input))})
			}
		}
		copies[n] = s.add(s.Select, p, s.node)
	}
	s.node = s.add(s.Select, plan.Union{}, copies...)
	return unique(append(keys, g.set))
}

func setNumber(n int) *expr.Expr {
	return plan.Formatted(expr.CastTo(plan.Long(int64(n)), column.Of(column.KindInteger)))
}

// seed adds a row that no function counts to each group that must exist without rows, as that of SELECT count(*)
// does. It returns the condition that is true for all other rows, if it added any.
func (s *block) seed(g *groups) []*expr.Expr {
	if s.carried != nil && s.domain == nil || !slices.ContainsFunc(g.sets, func(set []int) bool { return len(set) == 0 }) {
		return nil
	}
	from := s.domain
	if from == nil {
		from = s.oneRow(s.Select)
	}
	real := plan.NewName("counted", s.node.Names())
	all := []*plan.Node{s.add(s.Select, plan.Pick(s.node.Names(), plan.Column{Name: real, Value: plan.Bool(true)}), s.node)}
	for n, set := range g.sets {
		if len(set) > 0 {
			continue
		}
		var p plan.Project
		for _, f := range all[0].Schema.Fields {
			c := plan.Column{Name: f.Name, Value: plan.Null(f.Type)}
			if f.Name == g.set {
				c.Value = setNumber(n)
			} else if slices.Contains(s.carried, f.Name) {
				c.Value = plan.Col(f.Name)
			}
			p.Columns = append(p.Columns, c)
		}
		all = append(all, s.add(s.Select, p, from))
	}
	s.node = s.add(s.Select, plan.Union{}, all...)
	return []*expr.Expr{plan.Col(real)}
}

// groupingBits returns the value of grouping or grouping_id: a bit for each argument that the set does not have.
func (s *block) groupingBits(g *groups, x *syntax.Call) *expr.Expr {
	var keys []int
	for _, arg := range x.Args {
		if keys = append(keys, g.find(arg)); keys[len(keys)-1] < 0 {
			s.fail(arg, Invalid, "%s takes expressions of GROUP BY", x.Name)
		}
	}
	for i := 0; len(x.Args) == 0 && i < len(g.keys); i++ {
		keys = append(keys, i)
	}
	if len(keys) == 0 || len(keys) > 62 {
		s.fail(x, Invalid, "%s takes from 1 to 62 expressions of GROUP BY", x.Name)
	}
	var cases []*expr.Expr
	for n, set := range g.sets {
		var bits int64
		for _, key := range keys {
			if bits <<= 1; !slices.Contains(set, key) {
				bits++
			}
		}
		if n < len(g.sets)-1 {
			cases = append(cases, plan.Apply("=", plan.Col(g.set), plan.Long(int64(n))))
		}
		cases = append(cases, plan.Long(bits))
	}
	if len(cases) > 1 {
		cases[0] = plan.Apply("case", slices.Clone(cases)...)
	}
	return expr.CastTo(cases[0], column.Of(column.KindLong))
}
