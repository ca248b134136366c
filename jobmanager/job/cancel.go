package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Sources delete or acknowledge their input when a checkpoint is complete, so a cancel must not delete a checkpoint
// whose output is unpublished. It first lets the sinks publish. If they cannot, the checkpoints stay for the next job.

// cancelGrace is how long a cancel waits for the sinks.
const cancelGrace = 15 * time.Second

// keptOnCancel is the reason of a job that was cancelled before its sinks had published everything.
const keptOnCancel = "its checkpoints are kept because they may have unpublished output: weir run publishes it"

// A cancellation is a cancel that waits for the sinks.
type cancellation struct {
	asked    int
	until    time.Time
	flushing bool // a last checkpoint is being taken
	flushed  bool // it is complete
}

// blocks reports whether an effect would make another checkpoint, for which the cancel would have to wait too.
func (c *cancellation) blocks(e checkpoint.Effect) bool {
	switch e.(type) {
	case checkpoint.OpenEpoch, checkpoint.RecordComplete:
		return c != nil && !c.flushing
	}
	return false
}

// cancel ends the job. A second cancel, and one that interrupts a stop or a handover, does not wait for the sinks.
func (d *Driver) cancel(asked int) {
	busy := d.cancelling != nil || d.stopping || d.behind != nil || d.next != nil || d.mend != nil
	flush := buffersRows(&d.job.Plan.Graph) && d.canFlush()
	if d.stage != running || busy || !flush && !d.committing() || failpoint.Off(failpoint.Publish) {
		d.end(ending{phase: fsm.Canceled, asked: asked})
		return
	}
	c := &cancellation{asked: asked, until: d.now.Add(cancelGrace), flushing: flush}
	d.cancelling = c
	d.set(fsm.Cancelling, "", nil)
	if flush {
		d.request(checkpoint.OnDemand, true, func(_ checkpoint.Ref, reason string) {
			c.flushing, c.flushed = false, reason == ""
		})
	}
}

// committing reports whether a checkpoint is complete, or about to be, and not committed yet.
func (d *Driver) committing() bool {
	return d.coord.Unfinished() > 0 || d.completing != 0 && d.completing == d.coord.Pending()
}

// tendCancel ends the attempt when the sinks are done, fail, or take too long.
func (d *Driver) tendCancel() {
	c := d.cancelling
	if c != nil && (!c.flushing && !d.committing() || len(d.coord.FailingSinks()) > 0 || d.now.After(c.until)) {
		d.end(ending{phase: fsm.Canceled})
	}
}

// orCancel returns the cancel that waits, if one does, in place of any other end of the attempt.
func (d *Driver) orCancel(e ending) ending {
	c := d.cancelling
	if c == nil {
		return e
	}
	d.cancelling = nil
	cancel := ending{phase: fsm.Canceled, asked: c.asked, flushed: c.flushed}
	if e.phase == fsm.Canceled && e.asked != 0 {
		cancel.asked, e.asked = e.asked, c.asked
	}
	d.superseded(&e)
	return cancel
}

// dropCheckpoints gives up the checkpoints of a cancelled job, unless they are wanted or needed.
func (d *Driver) dropCheckpoints(e *ending) {
	own := d.pipe.Own(d.job)
	if len(own) == 0 {
		return
	}
	uncommitted := slices.ContainsFunc(d.pipe.Epochs, func(r fsm.EpochRecord) bool {
		return !r.Finished && slices.Contains(own, r.Epoch)
	})
	unpublished := uncommitted || buffersRows(&d.job.Plan.Graph) && !e.flushed
	switch {
	case unpublished && d.pipe.Latest().Kind != checkpoint.Final && !failpoint.Off(failpoint.Publish):
		e.reason = keptOnCancel
	case !d.job.Options.RetainOnCancel:
		d.append(fsm.Command{Drop: &fsm.DropEpochs{Pipeline: d.pipe.Name, Epochs: own, All: true}}, nil)
	}
}
