package checkpoint

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/retry"
)

// This file decides when the checkpoint coordinator opens the next epoch (checkpoint). In order of priority, that is:
//
//   - the Final epoch, once all subtasks have ended;
//   - the oldest request, such as a savepoint, which does not wait for any timer;
//   - a periodic checkpoint when its interval has passed, unless a probe finds the job unchanged (skip.go).
//
// Invariants:
//   - Checkpoints never overlap. None is opened while another is in progress, or while Options.MaxUnfinished complete
//     epochs wait for the commits of their sinks.
//   - The interval counts from start to start, so late ticks do not add up. Missed intervals are not made up for.
//   - A periodic checkpoint respects Options.MinPause, and an exponential backoff after repeated aborts.

// openIfDue emits OpenEpoch if an epoch is due and may be opened. For a periodic one, it may emit a Probe instead.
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
	// A checkpoint that new input has asked for (pace.go) is never skipped.
	case !c.pace.early && !c.pace.round && c.maySkip(now):
		return c.sendProbe(now)
	default:
		r, start = request{kind: Periodic}, c.nextIntervalStart(now)
	}
	c.idle.forbidSkip() // until this epoch completes, a probe has no checkpoint to compare with
	r.previousStart, c.intervalStart = c.intervalStart, start
	c.opening, c.pace.round = &r, false
	return []Effect{OpenEpoch{Attempt: c.attempt, Kind: r.kind}}
}

// nextIntervalStart returns the time from which the interval counts after a periodic checkpoint that starts now. If the
// checkpoint is only slightly late, that is the time at which it was due, so that the schedule does not drift.
func (c *Coordinator) nextIntervalStart(now time.Time) time.Time {
	every := c.interval(now)
	late := now.Sub(c.intervalStart) - every
	if late >= 0 && late < min(every/4, maxDrift) {
		return c.intervalStart.Add(every)
	}
	return now
}

// maxDrift is the most by which an epoch may be late without moving the next one.
const maxDrift = 100 * time.Millisecond

const (
	backoffFirst = 100 * time.Millisecond // or the interval, if that is shorter
	backoffMax   = 30 * time.Second
)

// backoff returns the pause after an aborted epoch. It starts with the third abort in a row, and doubles with each
// further one. The files and open transactions of aborted epochs are kept until an epoch completes, so they must not
// pile up during an outage. Requested epochs do not wait for it.
func (c *Coordinator) backoff() time.Duration {
	if c.failures < 3 {
		return 0 // one or two aborts may be bad luck
	}
	first := backoffFirst
	if c.opts.Interval > 0 {
		first = min(first, c.opts.Interval)
	}
	return retry.Policy{First: first, Max: backoffMax}.Pause(1 + min(c.failures-3, 20))
}

// mayOpen reports whether only time keeps the next epoch from being opened.
func (c *Coordinator) mayOpen() bool {
	return c.running && c.opening == nil && c.pending == nil && len(c.unfinished) < c.opts.MaxUnfinished &&
		c.finalEpoch == 0 && !c.stopping
}

// nextDue returns the earliest time for the next periodic epoch.
func (c *Coordinator) nextDue(now time.Time) time.Time {
	every := c.interval(now)
	if every == math.MaxInt64 { // periodic checkpoints are off
		return now.Add(every)
	}
	due := c.intervalStart.Add(every)
	switch {
	case c.idle.changed, c.pace.early: // a probe has found a change, or new input asks for a checkpoint
		due = now
	case len(c.idle.unanswered) > 0:
		due = c.idle.sent.Add(c.opts.RepeatCommit) // by then the probe counts as lost
	case every == c.opts.Interval: // an interval that was shortened for the end of an input is not stretched
		due = c.pace.postpone(due)
	}
	afterPause := c.lastEpochEnd.Add(max(c.opts.MinPause, c.backoff()))
	// These lower bounds hold even for a checkpoint that is due at once.
	for _, later := range [...]time.Time{afterPause, c.postponedUntil, c.earliestWhileLoading()} {
		if later.After(due) {
			due = later
		}
	}
	return due
}

// Wait returns how long the driver may sleep before the next Tick, up to atMost, so that the next periodic epoch is
// opened on time.
func (c *Coordinator) Wait(now time.Time, atMost time.Duration) time.Duration {
	if !c.mayOpen() {
		return atMost
	}
	return max(0, min(atMost, c.nextDue(now).Sub(now)))
}

// interval returns the current gap between two periodic checkpoints, or math.MaxInt64 if there are none.
//
// Sinks publish their last rows only with a checkpoint. So when a subtask's input has ended, the gap is shortened until
// an epoch that was opened afterwards is complete. It also stays short for some seconds while a subtask waits for its
// commit.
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
		return min(want, max(soon, 3*c.lastDuration)) // checkpoints take at most about a third of the time
	case c.opts.Interval < 0:
		return tail // once a subtask has ended, even a job without periodic checkpoints takes them
	}
	return want
}
