package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Shares returns one for each task manager while the job runs. Where there is only the job manager's
// own, there is nothing to tell.
func (d *Driver) Shares() []Share {
	if d.stage != running || len(d.opts.Nodes) == 1 && d.opts.Nodes[0].Name == "" {
		return nil
	}
	all, most := make([]Share, len(d.opts.Nodes)), 0
	for i, n := range d.opts.Nodes {
		all[i].Node = cmp.Or(n.Name, "job manager's own")
		at := slices.IndexFunc(d.placed, func(p Placement) bool { return p.Node == n.Name })
		if at >= 0 {
			has := d.placed[at].Subtasks
			all[i].Slots, all[i].Subtasks = len(groupBySlot(has, &d.job.Plan)), len(has)
			most = max(most, all[i].Slots)
		}
	}
	for i, n := range d.opts.Nodes {
		if all[i].Subtasks == 0 {
			all[i].Why = d.whyNone(n, most)
		}
	}
	return all
}

// whyNone says why the job has nothing on a node, while it has most slots on another. It follows
// place and rebalance.
func (d *Driver) whyNone(n Node, most int) string {
	switch {
	case n.Drained:
		return "it is drained: weir nodes drain --undo ends that"
	case n.Slots < 1:
		return "it has no slots"
	case n.NoSortedJoins && joinLayoutOf(d.job, d.pipe) == control.SortedLayout:
		return "its older weir cannot read the job's state: upgrade it"
	case d.job.Together:
		return "the job was built with an older weir, and runs on one task manager: build it again"
	case d.next != nil && runsOn(d.next.placed, n.Name):
		return "the job is being handed over to it"
	}
	for _, p := range slices.Backward(d.apart) {
		name := n.Process()
		if d.now.UnixMicro() < p.Until && (p.A == name || p.B == name) {
			what := "it could not start the job"
			if p.A != p.B {
				what = p.A + " and " + p.B + " lost their connection"
			}
			return what + ": the job keeps away until " + formatTime(time.UnixMicro(p.Until)) + ", then " + spreadHint
		}
	}
	switch {
	case most < 2:
		return "no other has more than one slot of the job: weir rescale gives it more"
	case d.opts.StayPut:
		return "the job managers have --stay-put: " + spreadHint
	case d.job.Options.Checkpoint.Interval < 0:
		return "the job takes no checkpoints by itself: " + spreadHint
	case n.Foreign || d.foreign(&handover{}) != "":
		return "it, or one that has the job, runs another weir than the job manager: " + spreadHint
	case !d.balanceAt.IsZero():
		return "the job spreads over it from " + formatTime(d.balanceAt) + " on"
	}
	return "the job does not spread over it by itself: " + spreadHint
}

const spreadHint = "weir rescale to the same parallelism spreads it"

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Graph returns the graph of the job's plan, which the caller must not change.
func (d *Driver) Graph() *dataflow.Graph { return &d.job.Plan.Graph }
