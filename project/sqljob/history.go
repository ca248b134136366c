package sqljob

import (
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/plan"
)

// NeedsHistory reports whether an output of the job depends on more than the current rows of a source.
func (j *Job) NeedsHistory(source string) bool {
	return slices.ContainsFunc(j.running().Nodes, func(n *plan.Node) bool {
		return n.Name == source && isScan(n) && needsHistory(j.running(), n)
	})
}

// needsHistory reports whether a plan would have other results from a snapshot of a scan's table, or from its topic
// after compaction, than from all its changes.
func needsHistory(p *plan.Plan, scan *plan.Node) bool {
	op := scan.Op.(plan.Scan)
	paired := op.Retracts && op.Format != nil // without a key, an update retracts the row of an earlier record
	if scan.Mode == plan.Append || paired || op.Retracts && op.Columns.Index(deltalake.ChangeType) >= 0 {
		return true
	}
	fed := fedBy(p, scan)
	return slices.ContainsFunc(fed, func(n *plan.Node) bool {
		_, temporal := n.Op.(plan.TemporalJoin)
		return temporal && slices.Contains(fed, n.Inputs[1])
	})
}
