package operator

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// ReadersOf returns the nodes of a plan that have a node as an input.
func ReadersOf(p *plan.Plan, n *plan.Node) (readers []*plan.Node) {
	for _, other := range p.Nodes {
		if slices.Contains(other.Inputs, n) {
			readers = append(readers, other)
		}
	}
	return readers
}

// allowedByReaders returns the nodes that have readers, all of which allow something. allows is asked for each reader,
// and is told whether the readers of that one allow it. Under a TTL, no node is returned.
func allowedByReaders(p *plan.Plan, allows func(reader *plan.Node, allowed bool) bool) map[*plan.Node]bool {
	if p.TTL > 0 {
		return nil
	}
	allowed := map[*plan.Node]bool{}
	for _, n := range slices.Backward(p.Nodes) {
		own := allows(n, allowed[n])
		for _, in := range n.Inputs {
			others, hasOthers := allowed[in]
			allowed[in] = own && (others || !hasOthers)
		}
	}
	return allowed
}

// lazyNodes returns the nodes whose changes nobody sees before the next checkpoint, because they lead only to views.
// An aggregate or a top-n among them emits each key once for each checkpoint.
//
// That work delays the barrier, so no node on the way may multiply rows. A key that is held does not expire, so no node
// is lazy under a TTL.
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
