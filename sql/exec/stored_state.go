package exec

import (
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/order"
	"github.com/weirstream/weir/sql/plan"
)

// This file has two helpers that concern existing operator state. One lowers the node that passes state on when the
// query of a view changes. The other describes the B+ trees (package btree) in a node's state to code that reads them
// from a checkpoint, and so must agree with the layout that the operators write.

// lowerInherit returns the output of a plan.Inherit, which hands the state of an old query's node to the node that
// replaces it. in[0] has the regular rows, and the second input replays the old state once. Most nodes take both as one
// stream. The state of an aggregate or of a plan.Normalize is left out here, because it is connected separately.
func lowerInherit(n *plan.Node, in []Rows) Rows {
	switch n.Predecessor().Op.(type) {
	case plan.Aggregate, plan.Normalize:
		return in[0]
	}
	return operator.Union(in)
}

// LeafWidths returns the size in bytes of a leaf entry's payload, for each tree that a node keeps in the state named
// "pages". For a join, the size is 0 for an input whose rows are never retracted.
func LeafWidths(p *plan.Plan, n *plan.Node) []int {
	switch op := n.Op.(type) {
	case plan.During, plan.Stamp:
		return []int{btree.CounterBytes}
	case plan.TopN:
		return []int{order.TopNLeafWidth}
	case plan.Join:
		return join.LeafWidths(p, n, op)
	case plan.Aggregate:
		return aggregate.LeafWidths(n, op)
	}
	return nil
}
