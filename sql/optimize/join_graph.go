package optimize

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// maxRelations bounds a joinGraph, because the search takes 3^n steps. Further joins form graphs of their own.
const maxRelations = 12

// A relationSet has a bit for each relation of a joinGraph.
type relationSet uint16

func (s relationSet) has(other relationSet) bool { return s&other == other }
func (s relationSet) count() int                 { return bits.OnesCount16(uint16(s)) }

// A joinGraph is a tree of inner, semi and anti joins without its order. Its columns have unique names.
type joinGraph struct {
	joins      []*plan.Node  // each after its inputs
	written    []relationSet // what each of them combines
	relations  []*relation
	columns    []*joinColumn
	conditions []joinCondition // of the inner joins, other than their keys, from the bottom up
	result     []*joinColumn   // the columns of the last join
}

// A relation is an input of a joinGraph.
type relation struct {
	set     relationSet
	edge    string
	node    *plan.Node
	columns []*joinColumn
	filters []*expr.Expr // over node, which follow from those of other relations

	// The right side of a semi or anti join only filters other relations.
	kind     plan.JoinKind
	keys     [][2]*joinColumn // left and right
	residual joinCondition
}

type joinColumn struct {
	column.Field
	of    *relation
	own   string // its name in that
	class *keyClass
}

// A keyClass is the columns that the keys of inner joins make equal. Any two of them can be the key of a join.
type keyClass struct {
	members []*joinColumn
	set     relationSet
}

// in returns the member that stands for the class in a join of some relations, or nil.
func (k *keyClass) in(s relationSet) *joinColumn {
	for _, c := range k.members {
		if s.has(c.of.set) {
			return c
		}
	}
	return nil
}

// identical reports whether equal values of two columns cannot be told apart, as 0.0 and -0.0 can.
func (c *joinColumn) identical(other *joinColumn) bool {
	t := c.Type
	return t.Equal(other.Type) && t.Primitive() && t.Kind != column.KindFloat && t.Kind != column.KindDouble
}

// in returns the column that has the values of c in a join of some relations. It stores identical keys only once.
func (c *joinColumn) in(s relationSet) *joinColumn {
	for _, other := range c.class.members {
		if !c.identical(other) {
			return c
		}
	}
	return c.class.in(s)
}

type joinCondition struct {
	test  *expr.Expr
	reads []*joinColumn
	needs relationSet // that must be joined before it is tested
}

// newJoinGraph returns the graph of a join and of those below it that absorbs accepts. absorbs is also asked about the
// projections between them.
func newJoinGraph(root *plan.Node, absorbs func(*plan.Node) bool) *joinGraph {
	g, relations := new(joinGraph), 2
	g.result, _ = g.addJoin(root, func(n *plan.Node) bool {
		for ; absorbs(n) && relations < maxRelations; n = n.Inputs[0] {
			if canReorder(n) {
				relations++
				return true
			}
			op, ok := n.Op.(plan.Project)
			if !ok || slices.ContainsFunc(op.Columns, func(c plan.Column) bool { return !isBareColumn(c.Value) }) {
				break
			}
		}
		return false
	})
	return g
}

// canReorder reports whether a node can be a join of a graph. One without a key stays in its place, because a change of
// either side meets all rows of the other.
func canReorder(n *plan.Node) bool {
	op, ok := n.Op.(plan.Join)
	return ok && (op.Kind == plan.InnerJoin || op.Kind >= plan.SemiJoin) && len(op.LeftKeys) > 0 && op.NullsMatch == nil &&
		op.Unique == plan.NoInput && // in another order it would keep both inputs
		(op.Residual == nil || len(op.Residual.Externals()) == 0) && !slices.ContainsFunc(n.Inputs, hasTime)
}

// addJoin adds a join or a projection of one, and returns its columns and relations.
func (g *joinGraph) addJoin(n *plan.Node, absorbs func(*plan.Node) bool) (columns []*joinColumn, set relationSet) {
	if op, ok := n.Op.(plan.Project); ok {
		below, set := g.addJoin(n.Inputs[0], absorbs)
		for _, c := range op.Columns {
			columns = append(columns, below[n.Inputs[0].Schema.Index(c.Value.Name[0])])
		}
		return columns, set
	}
	op := n.Op.(plan.Join)
	for side, in := range n.Inputs {
		if (side == 0 || op.Kind == plan.InnerJoin) && absorbs(in) {
			more, below := g.addJoin(in, absorbs)
			columns, set = append(columns, more...), set|below
		} else {
			r := g.addRelation(edgeName(n.Name, side), in)
			columns, set = append(columns, r.columns...), set|r.set
		}
	}
	g.joins, g.written = append(g.joins, n), append(g.written, set)
	pairs := both(n.Inputs[0], n.Inputs[1]).Schema
	named := func(name string) *joinColumn { return columns[pairs.Index(name)] }
	if op.Kind == plan.InnerJoin {
		for i, key := range op.LeftKeys {
			named(key).class.merge(named(op.RightKeys[i]).class)
		}
		for _, e := range plan.Operands("and", op.Residual) {
			g.conditions = append(g.conditions, newJoinCondition(e, named, set))
		}
		return columns, set
	}
	r := g.relations[len(g.relations)-1]
	r.kind = op.Kind
	for i, key := range op.LeftKeys {
		r.keys = append(r.keys, [2]*joinColumn{named(key), named(op.RightKeys[i])})
	}
	if op.Residual != nil {
		r.residual = newJoinCondition(op.Residual, named, set)
	}
	return columns[:len(n.Schema.Fields)], set
}

func (g *joinGraph) addRelation(edge string, n *plan.Node) *relation {
	r := &relation{set: 1 << len(g.relations), edge: edge, node: n}
	for _, f := range n.Schema.Fields {
		c := &joinColumn{Field: column.Col(plan.NewName(f.Name, namesOf(g.columns)), f.Type), of: r, own: f.Name}
		c.class = &keyClass{[]*joinColumn{c}, r.set}
		r.columns, g.columns = append(r.columns, c), append(g.columns, c)
	}
	g.relations = append(g.relations, r)
	return r
}

func namesOf(columns []*joinColumn) (all []string) {
	for _, c := range columns {
		all = append(all, c.Name)
	}
	return all
}

func (k *keyClass) merge(other *keyClass) {
	if k != other {
		k.members, k.set = append(k.members, other.members...), k.set|other.set
		for _, c := range other.members {
			c.class = k
		}
	}
}

// newJoinCondition returns a condition of the join of some relations. One that can fail, as by a division, waits for all
// of them. So it sees no row that it would not have seen in the written order.
func newJoinCondition(e *expr.Expr, named func(string) *joinColumn, written relationSet) (c joinCondition) {
	c.test = plan.Substitute(e, func(name string) *expr.Expr {
		c.reads, c.needs = append(c.reads, named(name)), c.needs|named(name).of.set
		return plan.Col(named(name).Name)
	})
	if !cannotFail(e) || c.needs.count() < 2 {
		c.needs = written
	}
	return c
}

// in returns the test over the columns that a join of some relations has.
func (c joinCondition) in(s relationSet) *expr.Expr {
	names := namesOf(c.reads)
	return plan.Substitute(c.test, func(name string) *expr.Expr {
		return plan.Col(c.reads[slices.Index(names, name)].in(s).Name)
	})
}

// cannotFail reports whether a condition only compares columns and constants.
func cannotFail(e *expr.Expr) bool {
	switch e.Op {
	case "col":
		return isBareColumn(e)
	case "like":
		return isBareColumn(e.Args[0]) && len(plan.Reads(e.Args[1:]...)) == 0 && !e.Volatile() && len(e.Externals()) == 0
	case "and", "or", "not", "isnull", "=", "<=>", "!=", "<", "<=", ">", ">=":
		return !slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return !cannotFail(a) })
	}
	_, constant := constantOf(e)
	return constant
}

// classes returns those with several members.
func (g *joinGraph) classes() (all []*keyClass) {
	for _, c := range g.columns {
		if len(c.class.members) > 1 && c.class.members[0] == c {
			all = append(all, c.class)
		}
	}
	return all
}

// copyFilters applies the filters of each key to the columns that must equal it, and reports whether that added any.
//
//	Filter(a.k < 9, a) JOIN b ON a.k = b.k  =>  Filter(a.k < 9, a) JOIN Filter(b.k < 9, b) ON a.k = b.k
func (g *joinGraph) copyFilters() bool {
	for _, r := range g.relations {
		for _, c := range r.columns {
			c.copyFilters(c.class)
		}
		for _, key := range r.keys {
			key[1].copyFilters(key[0].class)
		}
	}
	return slices.ContainsFunc(g.relations, func(r *relation) bool { return r.filters != nil })
}

func (c *joinColumn) copyFilters(from *keyClass) {
	for _, other := range from.members {
		if other == c || !c.identical(other) {
			continue
		}
		for _, e := range filtersOn(other.of.node, other.own, c.own) {
			has := slices.Concat(filtersOn(c.of.node, c.own, c.own), c.of.filters)
			if !slices.ContainsFunc(has, func(own *expr.Expr) bool { return own.Text == e.Text }) {
				c.of.filters = append(c.of.filters, e)
			}
		}
	}
}

// filtersOn returns the conditions that all values of a node's column meet, as conditions on the column as.
func filtersOn(n *plan.Node, name, as string) (all []*expr.Expr) {
	switch op := n.Op.(type) {
	case plan.Project, plan.Aggregate:
		if e := source(n, name); e != nil && isBareColumn(e) {
			return filtersOn(n.Inputs[0], e.Name[0], as)
		}
	case plan.Filter:
		all = filtersOn(n.Inputs[0], name, as)
		for _, e := range plan.Operands("and", op.Condition) {
			if read := plan.Reads(e); len(read) == 1 && read[strings.ToLower(name)] && cannotFail(e) {
				all = append(all, plan.Substitute(e, func(string) *expr.Expr { return plan.Col(as) }))
			}
		}
	}
	return all
}

// carried returns the columns that a join of some relations must pass on.
func (g *joinGraph) carried(s relationSet) []*joinColumn {
	reads, needed := slices.Clone(g.result), map[*joinColumn]bool{}
	for _, c := range g.conditions {
		if !s.has(c.needs) {
			reads = append(reads, c.reads...)
		}
	}
	for _, r := range g.relations {
		if s.has(r.set) {
			continue
		}
		reads = append(reads, r.residual.reads...)
		for _, key := range r.keys {
			needed[key[0].class.in(s)] = true
		}
		for _, c := range r.columns {
			needed[c.class.in(s)] = true
		}
	}
	for _, c := range reads {
		if s.has(c.of.set) {
			needed[c.in(s)] = true
		}
	}
	all, _ := split(g.columns, func(c *joinColumn) bool { return needed[c] })
	return all
}
