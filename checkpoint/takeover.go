package checkpoint

import (
	"time"
)

// This file lets the checkpoint coordinator of a newly elected job manager take over an attempt that is still running,
// so that a change of leader does not restart the job. The new coordinator knows only what the Raft log has recorded.
//
// Invariants:
//   - A checkpoint (epoch) that the former leader opened and did not complete is aborted and never resumed, because
//     some of its acknowledgements may have gone to that leader.
//   - Whatever the former leader may not have sent is sent again: the commits of unfinished epochs, or else the notice
//     that the newest epoch is finished.

// takeOver continues a running attempt. handleDeployed has already queued its unfinished epochs.
func (c *Coordinator) takeOver(now time.Time, r *Running) (out []Effect) {
	c.running, c.lastOpened, c.lastComplete = true, r.Opened, r.Complete
	// Backdate both timers, so that a periodic checkpoint is due at once.
	c.lastEpochEnd = time.Time{}
	if c.opts.Interval > 0 {
		c.intervalStart = now.Add(-c.opts.Interval)
	}
	if r.Final {
		c.finalEpoch = r.Complete
	}
	if r.Opened > r.Complete {
		out = append(out, Abort{Attempt: c.attempt, Epoch: r.Opened, Reason: "another job manager leads"})
	}
	switch {
	case len(c.unfinished) > 0:
		out = append(out, c.sendCommit(now, true)...)
	case r.Complete != 0: // the former leader's notification may have been lost
		out = append(out, NotifyFinished{Attempt: c.attempt, Epoch: r.Complete})
	}
	if c.finalEpoch != 0 && len(c.unfinished) == 0 { // the former leader was lost just before it ended the job
		out = append(out, JobEnded{c.attempt})
	}
	return append(out, c.openIfDue(now)...)
}
