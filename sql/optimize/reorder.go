package optimize

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// A JoinOrder runs in place of a tree of joins, and has the same result.
//
//	Semi(Join(Join(customers, orders), lines), large)  =>  Join(Join(customers, Semi(orders, large)), lines)
//
// It is kept beside the plan and not in it. So the names, meanings and fingerprints of nodes, by which the versions of a
// job are compared, never depend on statistics.
type JoinOrder struct {
	// Joins names the nodes that it replaces. It has the result of the last, and none of the others.
	Joins []string
	// Plan has a plan.Input "JOIN/SIDE" for each input of the tree, and ends with a projection. If the last of Joins is
	// an inner join, so is the node below that projection.
	Plan *plan.Plan
}

// OrderedPrefix begins the names of the nodes that a JoinOrder adds.
const OrderedPrefix = "ordered_"

func edgeName(join string, side int) string { return fmt.Sprint(join, "/", side) }

// OrderJoins returns cheaper orders for the joins of a named plan that are free to move. It asks only for the statistics
// that can change an order.
func OrderJoins(
	p *plan.Plan, free func(*plan.Node) bool, statistics func(source *plan.Node) Statistics,
) (orders []JoinOrder, err error) {
	defer recoverRefusal(&err)
	if p.TTL > 0 { // which rows expire depends on the order
		return nil, nil
	}
	g, known := newGraph(sinksOf(p)), &estimator{statistics, map[*plan.Node]*estimate{}}
	done := map[*plan.Node]bool{}
	for _, n := range slices.Backward(p.Nodes) {
		if done[n] || !canReorder(n) || !free(n) {
			continue
		}
		joins := newJoinGraph(n, func(n *plan.Node) bool { return free(n) && !g.shared(n) })
		var o JoinOrder
		for _, join := range joins.joins {
			o.Joins, done[join] = append(o.Joins, join.Name), true
		}
		if s := newJoinSearch(joins, known); s != nil && s.run() {
			o.Plan = nameOrdered(s.build(s.all()), GenerationOf(n.Name))
			orders = append(orders, o)
		}
	}
	return orders, nil
}

// sinksOf returns the nodes that no other reads.
func sinksOf(p *plan.Plan) []*plan.Node {
	_, sinks := split(p.Nodes, newGraph(p.Nodes).shared)
	return sinks
}

func nameOrdered(top *plan.Node, generation int) *plan.Plan {
	nodes := newGraph([]*plan.Node{top}).nodes
	for _, n := range nodes {
		parts := []string{plan.Fingerprint(n.Op)}
		for _, in := range n.Inputs {
			parts = append(parts, in.Name)
		}
		if n.Name == "" {
			label := OrderedPrefix + strings.ToLower(plan.StoredName(n.Op))
			n.Name = InGeneration(label+"_"+Hash(parts...)[:ShortHash], generation)
			n.Step = n.Name
		}
	}
	return &plan.Plan{Nodes: nodes}
}

// Reorder returns the plan that runs with some orders. Its nodes and their sequence are part of the stored format.
func Reorder(p *plan.Plan, orders []JoinOrder) (_ *plan.Plan, err error) {
	defer recoverRefusal(&err)
	orderOf := map[string]*JoinOrder{}
	for i, o := range orders {
		for _, name := range o.Joins {
			orderOf[name] = &orders[i]
		}
	}
	s := &splicer{now: map[*plan.Node]*plan.Node{}, edges: map[string]*plan.Node{}}
	for _, n := range p.Nodes {
		_, projects := n.Op.(plan.Project)
		seed, seeds := n.Op.(plan.Seed)
		seeds = seeds && orderOf[n.Inputs[0].Name] != nil
		switch inputs := s.replaced(n.Inputs); {
		case orderOf[n.Name] != nil:
			s.replaceJoin(n, inputs, orderOf[n.Name])
		case projects && inputs[0] == nil: // between two joins
		case slices.Contains(inputs, nil) || seeds && seed.Part != "":
			refuse(n, "%s needs the state of a join that a view runs in another order: rebuild that view first", n.Name)
		case seeds: // Seed(Project(Join)) => Project(Seed(Join))
			top := inputs[0]
			s.nodes = append(s.nodes, with(n, seed, top.Inputs[0]))
			columns := s.add(n, top.Op, s.nodes[len(s.nodes)-1])
			columns.Name, columns.Step = OrderedPrefix+n.Name, OrderedPrefix+n.Name
		default:
			s.add(n, n.Op, inputs...)
		}
	}
	out, needed := *p, newGraph(s.replaced(sinksOf(p))).readers
	out.Nodes, _ = split(s.nodes, func(n *plan.Node) bool { return needed[n] > 0 })
	return &out, nil
}

// A splicer copies the nodes of a plan and of its orders into one.
type splicer struct {
	nodes []*plan.Node
	now   map[*plan.Node]*plan.Node // nil for a node whose rows are not computed
	edges map[string]*plan.Node     // the inputs of the replaced joins
}

func (s *splicer) replaced(nodes []*plan.Node) (all []*plan.Node) {
	for _, n := range nodes {
		all = append(all, s.now[n])
	}
	return all
}

// add appends the node that has the rows of another.
func (s *splicer) add(was *plan.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	n := with(was, op, inputs...)
	n.Key, s.now[was], s.nodes = was.Key, n, append(s.nodes, n)
	return n
}

func (s *splicer) replaceJoin(join *plan.Node, inputs []*plan.Node, o *JoinOrder) {
	for side, in := range inputs {
		s.edges[edgeName(join.Name, side)] = in
	}
	if join.Name != o.Joins[len(o.Joins)-1] {
		return
	}
	const unfit = "the stored order of %s does not fit its query: rebuild the view"
	var top *plan.Node
	for _, n := range o.Plan.Nodes {
		switch n.Op.(type) {
		case plan.Input:
			s.now[n] = s.edges[n.Name]
		case plan.Filter, plan.Project, plan.Join:
			top = s.add(n, n.Op, s.replaced(n.Inputs)...)
			top.Pos = join.Pos // the text may have changed since
		}
		if !sameColumns(s.now[n], n) {
			refuse(join, unfit, join.Name)
		}
	}
	if !sameColumns(top, join) {
		refuse(join, unfit, join.Name)
	}
	top.Key, s.now[join] = join.Key, top
}

// sameColumns reports whether a node, which may be nil, has the columns and the mode of another.
func sameColumns(n, other *plan.Node) bool {
	same := func(a, b column.Field) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }
	return n != nil && n.Mode == other.Mode && slices.EqualFunc(n.Schema.Fields, other.Schema.Fields, same)
}
