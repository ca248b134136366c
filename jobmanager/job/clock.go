package job

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// A jobClock chooses the dataflow.Clock of each epoch. Subtasks never go back, so its memory only saves checkpoints:
// a leader whose time is behind learns that from the first part.
type jobClock struct {
	latest    int64          // that a subtask is known to have, or was told
	triggered dataflow.Clock // for the pending epoch
}

// observe notes the clocks of parts.
func (c *jobClock) observe(parts ...dataflow.Part) {
	for i := range parts {
		c.latest = max(c.latest, parts[i].Clock.Micros)
	}
}

// check returns an ack, or a refusal in its place if the part has another clock than its epoch.
func (c *jobClock) check(ack checkpoint.Acked) checkpoint.Event {
	c.observe(ack.Part)
	got := ack.Part.Clock
	if c.triggered.Micros != 0 && !got.Final && got != c.triggered {
		by := time.Duration(got.Micros-c.triggered.Micros) * time.Microsecond
		reason := fmt.Sprintf("an earlier checkpoint is %v ahead of this job manager's clock: "+
			"synchronize the clocks of the job managers", by)
		return checkpoint.Declined{Epoch: ack.Epoch, Subtask: ack.Part.Subtask, Reason: reason}
	}
	return ack
}

// readClock returns the time for a job with a plan, or 0 if that needs none.
func (d *Driver) readClock(p *dataflow.Plan) int64 {
	if !p.Graph.HasClock() {
		return 0
	}
	now := d.now
	if d.opts.ViewClock != nil {
		now = d.opts.ViewClock()
	}
	d.clock.latest = max(d.clock.latest, now.UnixMilli()*1000)
	return d.clock.latest
}

// epochClock returns the clock that an epoch would have now.
func (d *Driver) epochClock() dataflow.Clock {
	p := &d.job.Plan
	reads := func(s dataflow.SubtaskID) bool {
		return !d.coord.HasEnded(s) && p.Graph.Operator(s.Chain).Kind == dataflow.KindSource
	}
	micros := d.readClock(p)
	return dataflow.Clock{Micros: micros, Final: micros != 0 && !slices.ContainsFunc(p.Subtasks(), reads)}
}
