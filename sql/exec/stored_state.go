package exec

import (
	"github.com/weirstream/weir/sql/exec/aggregate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/order"
	"github.com/weirstream/weir/sql/plan"
)

// lowerInherit adds a plan.Inherit. An aggregate and a keyed source take the state apart from their rows.
func lowerInherit(n *plan.Node, in []Rows) Rows {
	switch n.Predecessor().Op.(type) {
	case plan.Aggregate, plan.Normalize:
		return in[0]
	}
	return operator.Union(in)
}

// LeafWidths returns the width of a payload for each tree that a node has in the state "pages". It is 0 for a tree whose
// rows are never retracted.
func LeafWidths(p *plan.Plan, n *plan.Node) []int {
	switch op := n.Op.(type) {
	case plan.During, plan.Stamp:
		return []int{btree.CounterBytes}
	case plan.TopN:
		return []int{order.TopNLeafWidth}
	case plan.Join:
		return join.LeafWidths(p, n, op)
	case plan.Aggregate:
		return aggregate.LeafWidths(p, n, op)
	}
	return nil
}
