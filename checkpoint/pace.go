package checkpoint

import "time"

// This file adapts the timing of periodic checkpoints to a job's input.
//
// Output becomes visible only at a checkpoint. In a chain of jobs that read each other's tables, each job would add up
// to one interval of latency. So a job takes its checkpoint early when it has read a commit of its input table
// (InputRead).
//
// The invariant is that early checkpoints do not raise the average above one checkpoint per interval. A token
// bucket (pacer) ensures that. Each periodic checkpoint adds one interval to a debt, which time pays off. An early
// checkpoint is refused while the debt is too high, and the timer runs slightly late while there is any debt.
//
// In the other direction, a job takes fewer checkpoints during an initial load that publishes nothing (Loading).

// InputRead says that the job has read a commit of an input table. The next periodic checkpoint is then taken at once,
// if the debt allows it.
type InputRead struct {
	// Slack is how much each later checkpoint may be delayed to pay off the debt.
	Slack time.Duration
	// Round says that the sources wait for the next epoch to name the table versions that they may read. A probe would
	// find them unchanged, so that epoch must not be skipped.
	Round bool
}

func (InputRead) event() {}

// Loading says that, for the given time, a checkpoint would publish nothing and would write state that is about to
// change again. Periodic checkpoints then come less often. It replaces any earlier Loading.
type Loading struct{ For time.Duration }

func (Loading) event() {}

// While a job is Loading, the gap between checkpoints is at most loadingIntervals intervals, and is not stretched
// beyond maxLoadingGap. That bounds the work that a failure repeats.
const (
	loadingIntervals = 10
	maxLoadingGap    = 2 * time.Minute
)

// earliestWhileLoading returns the earliest time for a periodic checkpoint that Loading allows.
func (c *Coordinator) earliestWhileLoading() time.Time {
	gap := maxLoadingGap // for a job without an interval, which takes checkpoints once a subtask has ended
	if c.opts.Interval >= 0 {
		gap = loadingIntervals * min(c.opts.Interval, maxLoadingGap/loadingIntervals)
	}
	latest := c.intervalStart.Add(gap)
	if c.pace.loadingUntil.Before(latest) {
		return c.pace.loadingUntil
	}
	return latest
}

// A pacer is the token bucket for periodic checkpoints.
//
// An early checkpoint is allowed up to a debt of one and a half intervals. That covers a checkpoint of the timer just
// before the input's commit, plus jitter. After a refusal, the debt must fall to one interval first. Otherwise a job
// with the same interval as its input would stay at the limit, and be refused every time.
type pacer struct {
	debtPaidAt   time.Time     // the debt is the time that remains until then
	slack        time.Duration // from the last InputRead, so a job without one is never delayed
	loadingUntil time.Time     // the end of the last Loading
	refused      bool          // the last early checkpoint was refused
	early        bool          // an early checkpoint is due now
	round        bool          // the next checkpoint must not be skipped: see InputRead.Round
}

func maxDebt(interval time.Duration) time.Duration { return interval + interval/2 }

func (c *Coordinator) handleInputRead(now time.Time, ev InputRead) []Effect {
	p, every := &c.pace, c.opts.Interval
	if ev.Round {
		p.round, p.slack = true, ev.Slack
	}
	// Either periodic checkpoints are off, or an epoch is being opened whose barrier will follow the rows that were
	// just read.
	if every < 0 || c.opening != nil {
		return nil
	}
	p.slack = ev.Slack
	p.requestEarly(now, every)
	return c.openIfDue(now)
}

// requestEarly makes a checkpoint due now, if the debt allows it.
func (p *pacer) requestEarly(now time.Time, every time.Duration) {
	limit := maxDebt(every)
	if p.refused {
		limit = every
	}
	p.refused = p.debtPaidAt.Sub(now) > limit
	p.early = !p.refused && every > 0
}

// charge adds an epoch that was opened to the debt. Only periodic epochs cost anything.
func (p *pacer) charge(at time.Time, kind Kind, every time.Duration) {
	p.early = false
	if kind == Periodic && every > 0 {
		// The old debt is capped, because checkpoints of the timer are never refused and could otherwise let it grow
		// forever.
		p.debtPaidAt = at.Add(min(max(0, p.debtPaidAt.Sub(at)), maxDebt(every)) + every)
	}
}

// postpone delays a checkpoint of the timer by the debt that remains at its due time, but at most by the slack.
func (p *pacer) postpone(due time.Time) time.Time {
	return due.Add(min(max(0, p.debtPaidAt.Sub(due)), p.slack))
}
