package sqljob

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// The plan of a text never has plan.Materialize.GroupIDs, so it has no bearing on the way of an upgrade. A view gets it
// afterwards, if both the view and its aggregate start without state, and keeps it as long as it reads that aggregate.

// WithGroupIDs returns the job with GroupIDs for the views that a previous version, which may be nil, does not have.
// It is j if there are none. The job's version of the dialect must be decided.
func (j *Job) WithGroupIDs(previous *Job) (*Job, error) {
	if j.Replay != nil {
		return j, nil
	}
	taken := map[string]bool{}
	if previous != nil {
		for _, n := range previous.plan.Nodes {
			taken[n.Name] = true
		}
	}
	for _, n := range j.plan.Nodes {
		if n.HasGroupIDs() {
			taken[groupsOf(n)] = true
		}
	}
	p := *j.plan
	p.Nodes = slices.Clone(p.Nodes)
	for i, n := range p.Nodes {
		if aggregate := groupsOf(n); aggregate != "" && !taken[aggregate] && !taken[n.Name] {
			p.Nodes[i], taken[aggregate] = new(*n), true // no node reads a view
			setGroupIDs(p.Nodes[i], true)
		}
	}
	if slices.Equal(p.Nodes, j.plan.Nodes) {
		return j, nil
	}
	changed, err := store(j.connectors, j.header, &p, j.target)
	if err != nil {
		return nil, err
	}
	changed.path, changed.Compiled = j.path, j.Compiled
	return changed, nil
}

// groupsOf returns the name of the aggregate that could keep the row ids of a node, or "".
func groupsOf(n *plan.Node) string {
	if _, isView := n.Op.(plan.Materialize); isView {
		if aggregate, _ := n.Groups(); aggregate != nil {
			return aggregate.Name
		}
	}
	return ""
}

// setGroupIDs changes a view, and leaves any other node alone.
func setGroupIDs(n *plan.Node, to bool) {
	if view, ok := n.Op.(plan.Materialize); ok {
		view.GroupIDs = to
		n.Op = view
	}
}

// restoreGroupIDs lets the views of a plan look for their row ids where those of a checkpoint's graph have them.
func restoreGroupIDs(p *plan.Plan, g *dataflow.Graph) {
	for _, o := range outputsOf(p) {
		d, _ := declarationOf(g.Operator(dataflow.OperatorID(o.Name)))
		setGroupIDs(o.Node, d.GroupIDs && groupsOf(o.Node) != "") // otherwise the sink refuses its state
	}
}

// keepGroupIDs lets each view of a plan that was laid out find the ids of the rows that it has stored.
func (p *planner) keepGroupIDs(logical *plan.Plan) {
	for _, o := range outputsOf(logical) {
		was := p.stored[o.Name]
		stays := was.HasGroupIDs() && groupsOf(o.Node) == groupsOf(was)
		setGroupIDs(o.Node, stays)
		switch view, _ := o.Op.(plan.Materialize); {
		case stays, !was.HasGroupIDs():
		case view.Carry == nil || view.Continued == nil || !view.Continued.Frozen:
			p.refuse("%s no longer reads %s, which has the ids of its rows: rebuild the view", o.table, groupsOf(was))
		case view.FormerKey != nil: // without its old key, nothing replaces a stored row
			if err := p.inheritIDs(o, p.stored[groupsOf(was)]); err != nil {
				p.refuse("%s cannot continue with its new query: %w", o.table, err)
			}
		}
	}
}

// inheritIDs moves the row ids of a view that continues from its old aggregate to an operator of its own.
//
//	Materialize(Inherit(the new query, Project(Seed(aggregate))))
func (p *planner) inheritIDs(o output, aggregate *plan.Node) error {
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
