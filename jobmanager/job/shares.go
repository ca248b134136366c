package job

import (
	"cmp"
	"time"
)

// This file reports how a running job is distributed over the task managers, and explains to users why a task manager
// has none of its subtasks. It only reads. The explanations mirror the rules of the placer and the rebalancer, and must
// change with them.

// Shares returns the job's slots and subtasks on each task manager. It returns nil if the job does not run, or if the
// only task manager is the job manager's own.
func (d *Driver) Shares() []Share {
	if !d.Runs() || len(d.opts.Nodes) == 1 && d.opts.Nodes[0].Name == "" {
		return nil
	}
	placed := d.Placed()
	shares, maxSlots := make([]Share, len(d.opts.Nodes)), 0
	for i, n := range d.opts.Nodes {
		shares[i].Node = cmp.Or(n.Name, "job manager's own")
		at := indexOfNode(placed, n.Name)
		if at >= 0 {
			subtasks := placed[at].Subtasks
			shares[i].Slots, shares[i].Subtasks = len(groupBySlot(subtasks, &d.job.Plan)), len(subtasks)
			maxSlots = max(maxSlots, shares[i].Slots)
		}
	}
	for i, n := range d.opts.Nodes {
		if shares[i].Subtasks == 0 {
			shares[i].Why = d.explainUnused(n, maxSlots)
		}
	}
	return shares
}

const spreadHint = "weir rescale to the same parallelism spreads it"

// explainUnused says why the job has no subtask on a node. maxSlots is the most slots that it has on any other.
func (d *Driver) explainUnused(n Node, maxSlots int) string {
	switch {
	case n.OnlySick:
		return "it is sick: " + n.Sick
	case n.Drained:
		return "it is drained: weir nodes drain --undo ends that"
	case n.Slots < 1:
		return "it has no slots"
	case d.handover.isActive() && runsOn(d.handover.pending.placed, n.Name):
		return "the job is being handed over to it"
	}
	x := d.rebalancer.exclusionOf(n)
	if x != nil {
		what := "the job could not start or kept failing there"
		if x.A != x.B {
			what = x.A + " and " + x.B + " lost their connection"
		}
		return what + ": the job keeps away until " + formatTime(time.UnixMicro(x.Until))
	}
	switch pinned := d.rebalancer.whyPinned(); {
	case maxSlots < 2:
		return "no other has more than one slot of the job: weir rescale gives it more"
	case d.opts.StayPut:
		return "the job managers have --stay-put: " + spreadHint
	case pinned != "":
		return pinned + ": " + spreadHint
	case n.Foreign:
		return "it runs another weir than the job manager: " + spreadHint
	case d.now.Before(d.rebalancer.moveAt):
		return "the job spreads over it from " + formatTime(d.rebalancer.moveAt) + " on"
	}
	return "the job spreads over it when its turn comes: weir nodes moves shows that"
}
