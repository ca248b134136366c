package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// After a change in which views continue, a plan has nodes that hand over state, until a checkpoint of it is committed.
// The rules do not see these: they are taken out of the previous plan, and put into the one that was laid out.

// WithoutInherits returns a plan without its nodes that hand over state, and each plan.Inherit by its edge. It returns
// a copy if the plan is carrying.
func WithoutInherits(p *plan.Plan) (*plan.Plan, map[string]*plan.Node) {
	inherits := map[string]*plan.Node{}
	if !Carrying(p) {
		return p, inherits
	}
	return rewired(p, func(n *plan.Node, side int) *plan.Node {
		in := n.Inputs[side]
		if in.Predecessor() == nil {
			return in
		}
		inherits[edge(n, side)] = in
		return in.Inputs[0]
	}), inherits
}

// Carrying reports whether a view of a plan has yet to take over from its previous query.
func Carrying(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		view, _ := n.Op.(plan.Materialize)
		return view.Carry != nil || n.Predecessor() != nil
	})
}

// withInherits is the inverse. An old node that the plan no longer has gets inputs without rows.
func withInherits(p *plan.Plan, inherits map[string]*plan.Node) *plan.Plan {
	if len(inherits) == 0 {
		return p
	}
	byName := map[string]*plan.Node{}
	for _, n := range p.Nodes {
		byName[n.Name] = n
	}
	over := func(like *plan.Node, inputs ...*plan.Node) *plan.Node {
		n := *like
		n.Inputs, n.Step = inputs, n.Name
		byName[n.Name] = cmp.Or(byName[n.Name], &n)
		return byName[n.Name]
	}
	input := func(n *plan.Node, side int) *plan.Node {
		in, from := n.Inputs[side], inherits[edge(n, side)]
		if from == nil {
			return in
		}
		was, columns := from.Predecessor(), from.Inputs[1]
		var idle []*plan.Node
		for i, old := range was.Inputs {
			name := fmt.Sprint("idle_", i, "_", was.Name)
			op := plan.Idle{Rows: plan.Input{Schema: old.Schema, Key: old.Key, Mode: old.Mode}}
			idle = append(idle, over(&plan.Node{Name: name, Op: op, Schema: old.Schema, Key: old.Key, Mode: old.Mode}, in))
		}
		return over(from, in, over(columns, over(columns.Inputs[0], over(was, idle...))))
	}
	for _, n := range p.Nodes { // the lowest successor of an old node must keep it running, or there would be a cycle
		for side := range n.Inputs {
			input(n, side)
		}
	}
	return rewired(p, input)
}
