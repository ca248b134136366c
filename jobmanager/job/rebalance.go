package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// A running job is handed over to use a node that joins, or is no longer drained, where that spreads it
// more evenly. Others that come with it are waited for. One that comes after the job has lost a node
// may be the same, and be lost again, so it has to stay for longer first.

// waryFor is how many times Times.Wary the loss of a node is remembered.
const waryFor = 5

// offered notes nodes that take subtasks, and did not before.
func (d *Driver) offered(before []Node) {
	takes := func(n Node) bool { return !n.Drained && n.Slots > 0 }
	isNew := func(n Node) bool {
		return takes(n) && !slices.ContainsFunc(before, func(b Node) bool { return b.Name == n.Name && takes(b) })
	}
	if d.opts.StayPut || !slices.ContainsFunc(d.opts.Nodes, isNew) {
		return
	}
	t := &d.opts.Times
	d.balanceAt = d.now.Add(t.Join)
	if d.now.Sub(d.lostAt) < waryFor*t.Wary {
		d.balanceAt = d.now.Add(t.Wary)
	}
}

// rebalance begins that handover when it is due. It is tried once. A job that takes no checkpoints by
// itself is not made to, and none is made to wait for one without a head start.
func (d *Driver) rebalance() {
	if d.balanceAt.IsZero() || d.now.Before(d.balanceAt) || d.stage != running || d.behind != nil || d.next != nil || d.mend != nil {
		return
	}
	d.balanceAt = time.Time{}
	j := d.job
	placed, err := d.place(j)
	if err != nil || j.Together || j.Drain || j.Options.Checkpoint.Interval < 0 || slotImbalance(placed, &j.Plan) >= slotImbalance(d.placed, &j.Plan) {
		return
	}
	n := (&handover{job: *j, placed: placed})
	if d.foreign(n) == "" {
		d.note(Info, "spreading over task managers that have joined", "attempt", j.Attempt)
		d.handOver(n)
	}
}

// slotImbalance is the lower the more evenly slots are spread.
func slotImbalance(placed []Placement, plan *dataflow.Plan) (sum int) {
	for _, p := range placed {
		slots := len(groupBySlot(p.Subtasks, plan))
		sum += slots * slots
	}
	return sum
}
