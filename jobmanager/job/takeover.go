package job

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the deployment machine (deployment.go) that lets a job survive a change of the leading job
// manager without a restart. Flink restarts a streaming job in that case.
//
// Nodes keep running an attempt when its leader goes away, and report their subtasks to the next leader. That one
// waits in the stage claiming, for Options.Claim at most. When the reports cover the whole plan, it commits what the
// previous leader may have left uncommitted, and the attempt continues. Otherwise the job restarts.
//
// Invariant: an attempt is taken over whole or not at all, and only if it is the newest in the Raft log. A node that
// reports anything else is told to cancel it.

// onClaim handles a node's report that it runs subtasks which this Driver did not deploy.
func (d *deployment) onClaim(m control.Running) {
	switch {
	case m.Attempt == d.job.Attempt && runsOn(d.placed, m.Node): // a duplicate
	case d.stage != claiming || m.Attempt != d.job.Attempt || slices.Contains(d.evicted, m.Node):
		d.emit(Send{control.Cancel{To: control.To{Job: d.job.ID, Attempt: m.Attempt, Node: m.Node}}})
	default:
		d.placed = append(d.placed, Placement{m.Node, m.Subtasks})
		d.wasStarted, d.restoredEpoch, d.regions = d.wasStarted || m.Started, m.Restored, m.Regions
		if !coversPlan(d.placed, &d.job.Plan) {
			return
		}
		d.log(Info, "taking over", "attempt", d.job.Attempt, "nodes", len(d.placed))
		d.planned = false
		d.enter(deploying)
		refs := d.pipe.Uncommitted(d.job, nil)
		if failpoint.Off(failpoint.Handover) { // a planted bug, which the simulation must detect
			refs = nil
		}
		d.loadUncommitted(refs, nil)
	}
}

// coversPlan reports whether every subtask of a plan runs on some node.
func coversPlan(placed []Placement, plan *dataflow.Plan) bool {
	return !slices.ContainsFunc(plan.Subtasks(), func(s dataflow.SubtaskID) bool {
		return !slices.ContainsFunc(placed, func(p Placement) bool { return slices.Contains(p.Subtasks, s) })
	})
}

// abandonTakeover restarts the job when the wait is over. A node that has not reported by then has stopped its
// subtasks on its own.
func (d *deployment) abandonTakeover() {
	if len(d.placed) == 0 {
		const reason = "no task manager ran it any more when a job manager led again"
		d.end(outcome{phase: fsm.Restarting, reason: reason, immediate: true})
		return
	}
	const reason = "not all task managers of the job came back to its new job manager"
	d.end(outcome{phase: fsm.Restarting, reason: reason})
	d.startsSoon = true
}

// takenOverProgress returns the epochs that an attempt has reached under earlier leaders. It returns nil if no rows
// flow yet. The coordinator then proceeds as for a new attempt: it commits the old output first, and sends Start.
func (d *deployment) takenOverProgress() *checkpoint.Running {
	if !d.wasStarted {
		return nil
	}
	r := &checkpoint.Running{Opened: d.pipe.Epoch}
	last := d.pipe.Latest()
	if last != nil && last.Epoch > d.restoredEpoch && last.Kind != checkpoint.Adopted { // the attempt took it
		r.Complete, r.Final = last.Epoch, last.Kind == checkpoint.Final
	}
	return r
}

// joinGapDivisor gives the expected gap between two nodes that connect to a new leader, as a part of Options.Claim.
const joinGapDivisor = 32

// awaitMoreNodes delays a restart while nodes are still connecting to a new leader. Otherwise the whole job would be
// placed on the first one.
func (d *deployment) awaitMoreNodes() {
	until := d.now.Add(d.opts.Claim / joinGapDivisor)
	if d.job.Phase == fsm.Restarting && d.now.Before(d.claimUntil) && until.After(d.retryAt) {
		d.retryAt = until
	}
}
