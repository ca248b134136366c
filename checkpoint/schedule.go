package checkpoint

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/retry"
)

// openIfDue emits OpenEpoch when one is due and may be taken.
func (c *Coordinator) openIfDue(now time.Time) []Effect {
	if !c.mayOpen() {
		return nil
	}
	var r request
	start := now
	switch {
	case c.wantFinal && !now.Before(c.lastEpochEnd.Add(c.backoff())):
		r = request{kind: Final}
	case len(c.requests) > 0:
		r = c.requests[0]
		c.requests = c.requests[1:]
	case now.Before(c.nextDue(now)):
		return nil
	case !c.pace.early && !c.pace.round && c.maySkip(now):
		return c.sendProbe(now)
	default:
		r, start = request{kind: Periodic}, c.nextIntervalStart(now)
	}
	c.idle.forbidSkip()
	r.previousStart, c.intervalStart = c.intervalStart, start
	c.opening, c.pace.round = &r, false
	return []Effect{OpenEpoch{Attempt: c.attempt, Kind: r.kind}}
}

// nextIntervalStart returns the time from which the interval after a periodic checkpoint counts. The gap holds from start to
// start: that one was noticed a little late does not put off all that follow.
func (c *Coordinator) nextIntervalStart(now time.Time) time.Time {
	every := c.interval(now)
	late := now.Sub(c.intervalStart) - every
	if late >= 0 && late < min(every/4, maxDrift) {
		return c.intervalStart.Add(every)
	}
	return now
}

// maxDrift is the most by which an epoch may be late without moving the next.
const maxDrift = 100 * time.Millisecond

const (
	backoffFirst = 100 * time.Millisecond // or the interval, if that is shorter
	backoffMax   = 30 * time.Second
)

// backoff returns how long no epoch is opened after one was aborted, the third in a row or
// later: twice as long with each, for what they made, files and open transactions, is kept
// until one completes. An epoch that a user asks for does not wait.
func (c *Coordinator) backoff() time.Duration {
	if c.failures < 3 {
		return 0 // it may have been bad luck
	}
	first := backoffFirst
	if c.opts.Interval > 0 {
		first = min(first, c.opts.Interval)
	}
	return retry.Policy{First: first, Max: backoffMax}.Pause(1 + min(c.failures-3, 20))
}

// mayOpen tells whether nothing but time keeps the next epoch from being opened.
func (c *Coordinator) mayOpen() bool {
	return c.running && c.opening == nil && c.pending == nil && len(c.unfinished) < c.opts.MaxUnfinished && c.finalEpoch == 0 && !c.stopping
}

// nextDue returns when the next periodic epoch may be opened.
func (c *Coordinator) nextDue(now time.Time) time.Time {
	every := c.interval(now)
	if every == math.MaxInt64 {
		return now.Add(every)
	}
	due := c.intervalStart.Add(every)
	switch {
	case c.idle.changed, c.pace.early:
		due = now
	case len(c.idle.unanswered) > 0:
		due = c.idle.sent.Add(c.opts.RepeatCommit) // by then the probe counts as lost
	case every == c.opts.Interval:
		due = c.pace.postpone(due)
	}
	for _, later := range [...]time.Time{c.lastEpochEnd.Add(max(c.opts.MinPause, c.backoff())), c.postponedUntil, c.earliestWhileLoading()} {
		if later.After(due) {
			due = later
		}
	}
	return due
}

// Wait returns how long nothing can happen without an event but Ticks that find
// nothing due, and at most atMost: a driver that ticks then opens epochs in time.
func (c *Coordinator) Wait(now time.Time, atMost time.Duration) time.Duration {
	if !c.mayOpen() {
		return atMost
	}
	return max(0, min(atMost, c.nextDue(now).Sub(now)))
}

// interval returns the gap between two checkpoints. When an input has ended, they come sooner until one that was
// opened since is complete, so that sinks commit its last rows. While a subtask waits for its commits, they also do for
// some seconds.
func (c *Coordinator) interval(now time.Time) time.Duration {
	const soon, tail, recently = 100 * time.Millisecond, time.Second, 5 * time.Second
	want := c.opts.Interval
	if want < 0 {
		want = math.MaxInt64
	}
	switch {
	case len(c.ended) == 0 && len(c.awaitingEpoch) == 0:
		return want
	case len(c.awaitingEpoch) > 0 && now.Sub(c.lastSubtaskEnd) < recently, !c.lastSubtaskEnd.Before(c.coveredUntil):
		return min(want, max(soon, 3*c.lastDuration))
	case c.opts.Interval < 0:
		return tail
	}
	return want
}
