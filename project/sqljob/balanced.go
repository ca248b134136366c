package sqljob

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// The plan of a text never has plan.Plan.Balanced, so it has no bearing on the names of nodes or on the way of an
// upgrade. A node is added when it starts without state, and stays balanced for as long as the job has it.

// Balance returns the job in which the nodes are balanced that a previous version, which may be nil, does not have. It
// is j if none of them gains from that.
func Balance(j, previous *Job) (*Job, error) {
	gains := exec.Balanceable(j.running(), !j.turnsOff(streaming.SplitSetting))
	p := withBalanced(j.plan, func(n *plan.Node) bool {
		isOld := previous != nil && slices.ContainsFunc(previous.plan.Nodes, func(was *plan.Node) bool {
			return was.Name == n.Name
		})
		return j.plan.IsBalanced(n) || !isOld && gains[n.Name]
	})
	if j.Replay != nil || slices.Equal(p.Balanced, j.plan.Balanced) {
		return j, nil
	}
	changed, err := store(j.connectors, j.header, p, j.target)
	if err != nil {
		return nil, err
	}
	changed.path, changed.Compiled = j.path, j.Compiled
	return changed, nil
}

// withBalanced returns a copy of a plan in which exactly the chosen nodes are balanced.
func withBalanced(p *plan.Plan, chosen func(*plan.Node) bool) *plan.Plan {
	changed := *p
	changed.Balanced = nil
	for _, n := range p.Nodes {
		if chosen(n) {
			changed.Balanced = append(changed.Balanced, n.Name)
		}
	}
	return &changed
}

// balancedAsIn returns a plan that finds its state where the graph of a checkpoint has it.
func balancedAsIn(g *dataflow.Graph, p *plan.Plan) *plan.Plan {
	return withBalanced(p, func(n *plan.Node) bool {
		added := n.BalancingOperators()
		return added != nil && g.Operator(dataflow.OperatorID(added[0])) != nil
	})
}
