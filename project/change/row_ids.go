package change

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file lets a changed view find the ids of its stored rows, where an aggregate keeps them (plan.Materialize.GroupIDs).

// GroupsOf returns the name of the aggregate that could keep the row ids of a node, or "".
func GroupsOf(n *plan.Node) string {
	if _, isView := n.Op.(plan.Materialize); isView {
		if aggregate, _ := n.Groups(); aggregate != nil {
			return aggregate.Name
		}
	}
	return ""
}

// SetGroupIDs changes a view, and leaves any other node alone.
func SetGroupIDs(n *plan.Node, to bool) {
	if view, ok := n.Op.(plan.Materialize); ok {
		view.GroupIDs = to
		n.Op = view
	}
}

// keepGroupIDs lets each view of a plan that was laid out find the ids of the rows that it has stored.
func (p *planner) keepGroupIDs(logical *plan.Plan) {
	for _, o := range OutputsOf(logical) {
		was := p.stored[o.Name]
		stays := was.HasGroupIDs() && GroupsOf(o.Node) == GroupsOf(was)
		SetGroupIDs(o.Node, stays)
		switch view, _ := o.Op.(plan.Materialize); {
		case stays, !was.HasGroupIDs():
		case view.Carry == nil || view.Continued == nil || !view.Continued.Frozen:
			p.refuse("%s no longer reads %s, which has the ids of its rows: rebuild the view", o.Table, GroupsOf(was))
		case view.FormerKey != nil: // without its old key, nothing replaces a stored row
			if err := p.inheritIDs(o, p.stored[GroupsOf(was)]); err != nil {
				p.refuse("%s cannot continue with its new query: %w", o.Table, err)
			}
		}
	}
}

// inheritIDs moves the row ids of a view that continues from its old aggregate to an operator of its own.
//
//	Materialize(Inherit(the new query, Project(Seed(aggregate))))
func (p *planner) inheritIDs(o Output, aggregate *plan.Node) error {
	add := func(label string, op plan.Op, inputs ...*plan.Node) (*plan.Node, error) {
		hash := optimize.Hash(o.Name, plan.SeedIDs)[:optimize.ShortHash]
		like := &plan.Node{Name: optimize.InGeneration(label+"_"+hash, p.Generation), Pos: o.Pos}
		return like.With(op, inputs...)
	}
	n, err := add("seed", plan.Seed{Part: plan.SeedIDs}, aggregate)
	if err == nil {
		n, err = add("project", plan.Pick(n.Names()), n)
	}
	if err == nil {
		p.inherits[edge(o.Node, 0)], err = add("inherit", plan.Inherit{}, o.Inputs[0], n)
	}
	return err
}

// restoreGroupIDs lets the views of a plan look for their row ids where those of a checkpoint's graph have them.
func restoreGroupIDs(p *plan.Plan, g *dataflow.Graph) {
	for _, o := range OutputsOf(p) {
		d, _ := DeclarationOf(g.Operator(dataflow.OperatorID(o.Name)))
		SetGroupIDs(o.Node, d.GroupIDs && GroupsOf(o.Node) != "") // otherwise the sink refuses its state
	}
}
