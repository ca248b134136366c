package operator

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// This file analyzes the readers of a plan's nodes, which are their downstream nodes. It finds the nodes that may delay
// their output until the next checkpoint, because no reader could observe the delay. Such an optimization is allowed
// for a node only if every path from it allows it.

// ReadersOf returns the nodes of a plan that have a node as an input.
func ReadersOf(p *plan.Plan, n *plan.Node) (readers []*plan.Node) {
	for _, other := range p.Nodes {
		if slices.Contains(other.Inputs, n) {
			readers = append(readers, other)
		}
	}
	return readers
}

// allowedByReaders returns the nodes that have readers, all of which allow an optimization. allows is called for each
// reader, and is told whether the reader's own readers allow it. With a TTL, no node is returned.
func allowedByReaders(p *plan.Plan, allows func(reader *plan.Node, allowed bool) bool) map[*plan.Node]bool {
	if p.TTL > 0 {
		return nil
	}
	allowed := map[*plan.Node]bool{}
	// The nodes are in topological order, so going backward visits all readers of a node before the node.
	for _, n := range slices.Backward(p.Nodes) {
		own := allows(n, allowed[n])
		for _, in := range n.Inputs {
			others, hasOthers := allowed[in]
			allowed[in] = own && (others || !hasOthers)
		}
	}
	return allowed
}

// lazyNodes returns the nodes whose changes nobody sees before the next checkpoint, because they lead only to
// materialized views or to a plan.Updates. An aggregate or a top-n among them may emit each key once per checkpoint.
//
// That work delays the barrier, so no node on the way may multiply rows. A key whose changes are held back does not
// expire, so no node is lazy with a TTL.
func lazyNodes(p *plan.Plan) map[*plan.Node]bool {
	return allowedByReaders(p, func(n *plan.Node, lazy bool) bool {
		switch n.Op.(type) {
		case plan.Materialize, plan.Updates:
			return true
		case plan.Project, plan.Filter, plan.Expect, plan.Union, plan.Seed, plan.Aggregate, plan.TopN:
			return lazy && !Windowed(n)
		}
		return false
	})
}

// Windowed reports whether a node emits its results when windows close.
func Windowed(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Aggregate:
		return op.Window != nil
	case plan.TopN:
		return op.Window != nil
	case plan.Windows:
		return op.Window.Gap != 0
	case plan.WindowJoin:
		return true
	}
	return false
}
