package checkpoint

import (
	"time"
)

// takeOver goes on with an attempt whose rows flow. What its coordinator had opened is
// given up, for some of the acks went to that one; the next epoch is due at once.
func (c *Coordinator) takeOver(now time.Time, r *Running) (out []Effect) {
	c.running, c.lastOpened, c.lastComplete = true, r.Opened, r.Complete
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
	case r.Complete != 0: // the word of that may have been lost
		out = append(out, NotifyFinished{Attempt: c.attempt, Epoch: r.Complete})
	}
	if c.finalEpoch != 0 && len(c.unfinished) == 0 {
		out = append(out, JobEnded{c.attempt})
	}
	return append(out, c.openIfDue(now)...)
}
