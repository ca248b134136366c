package sqljob

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/plan"
)

// A job is carrying from an upgrade in which views continue until a checkpoint of the new plan is committed. Its plan
// then has the nodes that hand over state. The planner does not see these: they are taken out of the previous plan, and
// put into the one that was laid out.

// IsCarrying reports whether an operator is the sink of a view that has yet to take over from its previous query.
func IsCarrying(op *dataflow.Operator) bool {
	d, isView := declarationOf(op)
	return isView && d.Carry != nil || switchOption(op, spec.CarryOption) != ""
}

// IsContinued reports whether an operator is the sink of a view that has rows of an earlier query.
func IsContinued(op *dataflow.Operator) bool {
	d, isView := declarationOf(op)
	return isView && d.Continued != nil
}

// Carrying reports whether the job's state is complete only in a checkpoint of its own plan.
func (j *Job) Carrying() bool {
	return slices.ContainsFunc(j.plan.Nodes, func(n *plan.Node) bool {
		view, _ := n.Op.(plan.Materialize)
		return view.Carry != nil || n.Predecessor() != nil
	})
}

// Carried returns the job as it runs on after such a checkpoint has been committed.
func (j *Job) Carried() (*Job, error) {
	if !j.Carrying() {
		return j, nil
	}
	plain, _ := j.withoutInherits()
	for _, o := range outputsOf(plain.plan) {
		if view, ok := o.Op.(plan.Materialize); ok {
			view.Carry = nil
			o.Op = view
		}
	}
	return store(j.connectors, j.header, plain.plan, j.target)
}

// withoutInherits returns the job without its nodes that hand over state, and each plan.Inherit by its edge.
func (j *Job) withoutInherits() (*Job, map[string]*plan.Node) {
	inherits := map[string]*plan.Node{}
	if !j.Carrying() {
		return j, inherits
	}
	plain := *j
	plain.plan = rewired(j.plan, func(n *plan.Node, side int) *plan.Node {
		in := n.Inputs[side]
		if in.Predecessor() == nil {
			return in
		}
		inherits[edge(n, side)] = in
		return in.Inputs[0]
	})
	return &plain, inherits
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

// rewired returns a copy of a plan in which each input is replaced by a node with the same columns.
func rewired(p *plan.Plan, input func(n *plan.Node, side int) *plan.Node) *plan.Plan {
	out := *p
	out.Nodes = nil
	copies := map[*plan.Node]*plan.Node{}
	var visit func(n *plan.Node) *plan.Node
	visit = func(n *plan.Node) *plan.Node {
		if copies[n] == nil {
			now := *n
			now.Inputs = nil
			for side := range n.Inputs {
				now.Inputs = append(now.Inputs, visit(input(n, side)))
			}
			copies[n], out.Nodes = &now, append(out.Nodes, &now)
		}
		return copies[n]
	}
	for _, o := range outputsOf(p) {
		visit(o.Node)
	}
	return &out
}
