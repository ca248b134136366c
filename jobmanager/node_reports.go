package jobmanager

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file combines the periodic metric reports of a job's task managers, for the job's status. It keeps the last two
// reports of each node, whose difference gives rates, and detects nodes whose reports are overdue.
//
// Invariants:
//   - A silent node counts with a rate of zero, and not with its last rate.
//   - The row counts of a node whose attempt has ended are added to running totals, so the counts that users see do not
//     go back after a restart.

// nodeReports are the last two reports of a node.
type nodeReports struct {
	now, before control.Report
	received    time.Time // when now arrived, by the job manager's clock; zero once the job has ended
	ended       bool      // the node has reported that its attempt has failed or stopped
}

// silenceThreshold is how long a report may be overdue before users are told. Reports are due every second, or as
// Report.Next says.
const silenceThreshold = 4 * time.Second

func (r nodeReports) stale(now time.Time) bool {
	return !r.received.IsZero() && now.Sub(r.received) > r.now.Next+silenceThreshold
}

// describeSilentNode names a task manager whose reports are overdue, or returns "". v.mu is held.
func (v *statusView) describeSilentNode(now time.Time) string {
	nodes := v.silentNodes(now)
	if len(nodes) == 0 {
		return ""
	}
	// The node that fell silent first is the likely cause, because the others may be waiting for it.
	slices.SortStableFunc(nodes, func(a, b string) int { return v.reports[a].received.Compare(v.reports[b].received) })
	return fmt.Sprintf("task manager %s has said nothing of the job since %s: it stands still, is cut off or has "+
		"no processor to spare; the job goes on without it if that lasts",
		nodes[0], v.reports[nodes[0]].received.UTC().Format(time.RFC3339))
}

// silentNodes returns the job's task managers whose reports are overdue. v.mu is held.
func (v *statusView) silentNodes(now time.Time) (nodes []string) {
	for _, p := range v.placed {
		r := v.reports[p.Node]
		if p.Node != "" && r.stale(now) && !r.ended {
			nodes = append(nodes, p.Node)
		}
	}
	return nodes
}

// mergedReports returns the reports of all nodes as if one node ran everything. v.mu is held.
func (v *statusView) mergedReports(at time.Time) (now, before control.Report) {
	add := func(to *control.Report, r control.Report) {
		if r.At.After(to.At) {
			to.At = r.At
		}
		if len(v.reports) == 1 { // there is nothing to merge, so the stored slices are shared
			to.Operators, to.Edges = r.Operators, r.Edges
			return
		}
		to.Operators, to.Edges = append(to.Operators, r.Operators...), append(to.Edges, r.Edges...)
	}
	for _, node := range slices.Sorted(maps.Keys(v.reports)) {
		r := v.reports[node]
		if r.stale(at) {
			r.before = r.now
		}
		add(&now, r.now)
		add(&before, r.before)
	}
	return now, before
}

// rowTotals are the rows that an operator has received and emitted in earlier attempts.
type rowTotals struct{ in, out int64 }

// retireReports adds the counts of a node's last report to the totals, and forgets its reports. v.mu is held.
func (v *statusView) retireReports(node string) {
	if v.retired == nil {
		v.retired = map[dataflow.OperatorID]rowTotals{}
	}
	for _, o := range v.reports[node].now.Operators {
		s := v.retired[o.Operator]
		v.retired[o.Operator] = rowTotals{s.in + o.In, s.out + o.Out}
	}
	delete(v.reports, node)
}

// withStuckSubtasks adds the subtasks that the previous report had and this one lacks. Such a subtask could not report
// because an operator did not return, so it counts as fully busy.
func withStuckSubtasks(now, before control.Report) control.Report {
	reported := map[dataflow.SubtaskID]bool{}
	for _, o := range now.Operators {
		reported[o.Subtask] = true
	}
	for _, o := range before.Operators {
		if !reported[o.Subtask] {
			o.Busy, o.Held = 1, 0
			now.Operators = append(now.Operators, o)
		}
	}
	return now
}
