package change

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// Some state has a time in each row only if the plan has a TTL. When that is added or removed, a join needs new state.
// A keyed source never uses the time, so it keeps the layout that it began with.

// togglesTTL reports whether the upgrade adds or removes the TTL.
func (p *planPair) togglesTTL() bool { return (p.next.TTL > 0) != (p.previous.Plan.TTL > 0) }

// cannotRestore reports whether it does, and an output of the previous plan has a join.
func (p *planPair) cannotRestore(was Output) bool {
	return p.togglesTTL() && slices.ContainsFunc(Only(p.previous.Plan, was.Node).Nodes, func(n *plan.Node) bool {
		_, joins := n.Op.(plan.Join)
		return joins
	})
}

// keepsSourceKeys reports whether a node has the state by which a keyed source retracts its rows.
func keepsSourceKeys(n *plan.Node) bool {
	_, normalizes := n.Op.(plan.Normalize)
	scan, _ := n.Op.(plan.Scan)
	return normalizes || scan.TruncateKey != nil
}

// keepLayoutOfKeys sets Past.TTLToggled for the plan that will run.
func (p *planner) keepLayoutOfKeys(logical *plan.Plan) {
	p.TTLToggled = p.previous.TTLToggled != p.togglesTTL() && slices.ContainsFunc(logical.Nodes, func(n *plan.Node) bool {
		return keepsSourceKeys(n) && p.stored[n.Name] != nil
	})
}
