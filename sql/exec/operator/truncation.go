package operator

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// BelowProjections returns the first node from n towards the sources that is not a projection.
func BelowProjections(n *plan.Node) *plan.Node {
	if _, projects := n.Op.(plan.Project); projects {
		return BelowProjections(n.Inputs[0])
	}
	return n
}

// OnlyNormalized reports whether all readers of a node keep the current row of each key, and so can apply a truncation.
func OnlyNormalized(p *plan.Plan, n *plan.Node) bool {
	return !slices.ContainsFunc(ReadersOf(p, n), func(reader *plan.Node) bool {
		if _, projects := reader.Op.(plan.Project); projects {
			return !OnlyNormalized(p, reader)
		}
		_, normalizes := reader.Op.(plan.Normalize)
		return !normalizes
	})
}
