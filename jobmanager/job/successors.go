package job

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the handover machine (handover.go) that lets keyed state stay in memory during a rescale or
// a move. If the job's code is unchanged, a keyed subtask of the standby attempt (the next attempt, deployed ahead) is
// the successor of the old subtask on its node with which it shares the most key groups. The protocol calls it an Heir.
// At the last barrier it takes over that subtask's memory, so only the key groups that move wait for files.
//
// Invariant: an attempt that has passed its state on never continues after that barrier. If the last checkpoint then
// fails, the job restarts from the newest complete one.

// successorsOf returns the successors of a handover, how many key groups they keep, and how many there are in total.
func (h *handover) successorsOf(n *pendingHandover) (successors []control.Heir, kept, total int) {
	placed := h.attempt.current().placed
	if n.newCode || n.noSuccessors || n.whyNoStandby != "" || firstForeignNode(h.env, placed, n.placed) != "" {
		return nil, 0, 0
	}
	return Layout{&h.job.Plan, placed}.pairSuccessors(Layout{&n.job.Plan, n.placed})
}

// hasSuccessor reports whether one of a node's subtasks is a successor.
func hasSuccessor(p Placement, successors []control.Heir) bool {
	return slices.ContainsFunc(successors, func(h control.Heir) bool { return slices.Contains(p.Subtasks, h.Subtask) })
}

// restartAfterLostState ends an attempt that was to continue although it had passed its state on. That is no fault of
// the job, so it does not count as a restart. The pending handover, which a new leader lacks, is still carried out.
func (h *handover) restartAfterLostState() {
	o, why := outcome{phase: fsm.Restarting, immediate: true}, "another job manager leads"
	n := h.pending
	if n != nil && !n.newCode {
		o.handover, why = n, cmp.Or(n.checkpointFailure, why)
	}
	o.reason = "state had moved to the next attempt, which came to nothing (" + why +
		"): the job goes on from its newest checkpoint"
	h.attempt.end(o)
}
