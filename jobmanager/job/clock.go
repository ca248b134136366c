package job

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// A jobClock chooses the time that each epoch carries to the subtasks of a job with a time filter, such as a view of
// the last 24 hours. All subtasks then add and retract rows by the same time, whatever their own clocks say.
//
// Invariants:
//   - the time never decreases under one Driver;
//   - no checkpoint completes with parts of different times, except for subtasks whose clock is final.
//
// Subtasks never set their time back. So a new leader whose clock is behind gets a part with a later time, declines
// that checkpoint, and uses the later time from then on. The memory here only saves such checkpoints.
type jobClock struct {
	*env
	latest    int64          // the latest time that a subtask has reported or was sent, in microseconds
	triggered dataflow.Clock // of the pending epoch
}

// read returns the current time for a job with the plan p, in microseconds, or 0 if that has no time filter.
func (c *jobClock) read(p *dataflow.Plan) int64 {
	if !p.Graph.HasClock() {
		return 0
	}
	now := c.now
	if c.opts.ViewClock != nil {
		now = c.opts.ViewClock()
	}
	c.latest = max(c.latest, now.UnixMilli()*1000)
	return c.latest
}

// observe advances the clock to the times of parts.
func (c *jobClock) observe(parts ...dataflow.Part) {
	for i := range parts {
		c.latest = max(c.latest, parts[i].Clock.Micros)
	}
}

// expect notes the time with which an epoch was triggered.
func (c *jobClock) expect(triggered dataflow.Clock) { c.triggered = triggered }

// check returns ack, or a Declined in its place if the part has another time than its epoch.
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
