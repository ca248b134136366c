package job

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Where the code of a job stays, keyed subtasks of the head start are heirs of those on their node that had
// most of their key groups. They go on with that memory at the last barrier, so only the other groups
// wait for its files. The attempt that ends cannot go on behind that barrier then: if the epoch comes to
// nothing, the job begins again at the checkpoint before.
//
// A barrier waits for all rows before it, also those that have piled up for groups that moved, and keeps all
// others waiting meanwhile. So the first one that nobody asks for is put off until those have caught up.

// heirsOf returns those of a handover, and how many key groups stay of all.
func (d *Driver) heirsOf(n *handover) (heirs []control.Heir, stay, all int) {
	if n.code || n.whole || n.plain != "" || d.foreign(n) != "" {
		return nil, 0, 0
	}
	return Layout{&d.job.Plan, d.placed}.pairSuccessors(Layout{&n.job.Plan, n.placed})
}

// inherits reports whether a node has an heir.
func inherits(p Placement, heirs []control.Heir) bool {
	return slices.ContainsFunc(heirs, func(h control.Heir) bool { return slices.Contains(p.Subtasks, h.Subtask) })
}

// caughtUp hears that no rows of a node are behind.
func (d *Driver) caughtUp(node string) {
	was := len(d.lagging)
	d.lagging = slices.DeleteFunc(d.lagging, func(o string) bool { return o == node })
	if was > 0 && len(d.lagging) == 0 {
		d.step(checkpoint.PutOff{})
	}
}

// afterMove ends an attempt that was to go on without its state. A handover that is still known is carried out all the same.
func (d *Driver) afterMove() {
	e, why := ending{phase: fsm.Restarting, atOnce: true}, "another job manager leads"
	n := d.next
	if n != nil && !n.code {
		e.next, why = n, cmp.Or(n.reason, why)
	}
	e.reason = "state had moved to the next attempt, which came to nothing (" + why + "): the job goes on from its newest checkpoint"
	d.end(e)
}
