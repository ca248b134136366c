package change

import (
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/plan"
)

// NeedsHistory reports whether a plan would have other results from a snapshot of a scan's table, or from its topic
// after compaction, than from all its changes.
func NeedsHistory(p *plan.Plan, scan *plan.Node) bool {
	op := scan.Op.(plan.Scan)
	paired := op.Retracts && op.Format != nil // without a key, an update retracts the row of an earlier record
	if scan.Mode == plan.Append || paired || op.Retracts && op.Columns.Index(deltalake.ChangeType) >= 0 {
		return true
	}
	return slices.ContainsFunc(FedBy(p, scan), func(n *plan.Node) bool {
		_, temporal := n.Op.(plan.TemporalJoin) // only its right input can have changes
		return temporal
	})
}
