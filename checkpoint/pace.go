package checkpoint

import "time"

// InputRead says that the job has read a commit of a table. The next periodic checkpoint is then taken at once, if the
// job can afford it. Later ones may be late by Slack each, until the average is one for each interval again.
type InputRead struct {
	Slack time.Duration
	// Round says that sources wait for the targets of the next epoch. A probe would find them unchanged.
	Round bool
}

func (InputRead) event() {}

// Loading says that a checkpoint would publish nothing for so long, and would write state that is about to change again.
// Periodic ones then come less often. It replaces the one before.
type Loading struct{ For time.Duration }

func (Loading) event() {}

// A failure while a job is Loading repeats at most so many intervals of work, and at most that time.
const (
	loadingIntervals = 10
	maxLoadingGap    = 2 * time.Minute
)

// earliestWhileLoading returns the earliest time for a periodic checkpoint that Loading allows.
func (c *Coordinator) earliestWhileLoading() time.Time {
	latest := c.intervalStart.Add(loadingIntervals * min(c.opts.Interval, maxLoadingGap/loadingIntervals))
	if c.pace.loadingUntil.Before(latest) {
		return c.pace.loadingUntil
	}
	return latest
}

// A pacer is a token bucket for periodic checkpoints. Each adds one interval to a debt that time pays off.
//
// An early checkpoint is allowed up to a debt of one and a half intervals. That covers a checkpoint of the timer just
// before the input's commit, and jitter besides. After a refusal, the debt must fall to one interval first. Otherwise a
// job with the same interval as its input would stay at the limit, and be refused every time. The debt falls because
// the timer runs late while there is one.
type pacer struct {
	debtPaidAt   time.Time     // when the debt is paid off
	slack        time.Duration // of the last InputRead, so a job without one is never late
	loadingUntil time.Time     // until when the job is Loading
	refused      bool
	early        bool // a checkpoint is due now
	round        bool // the next one must not be skipped
}

func maxDebt(interval time.Duration) time.Duration { return interval + interval/2 }

func (c *Coordinator) handleInputRead(now time.Time, ev InputRead) []Effect {
	p, every := &c.pace, c.opts.Interval
	if ev.Round {
		p.round, p.slack = true, ev.Slack
	}
	if every < 0 || c.opening != nil { // the barrier of that epoch is yet to come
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

// charge notes an epoch. Those that users ask for are free.
func (p *pacer) charge(at time.Time, kind Kind, every time.Duration) {
	p.early = false
	if kind == Periodic && every > 0 {
		p.debtPaidAt = at.Add(min(max(0, p.debtPaidAt.Sub(at)), maxDebt(every)) + every)
	}
}

// postpone returns when a checkpoint is due that the timer wants at some time.
func (p *pacer) postpone(due time.Time) time.Time {
	return due.Add(min(max(0, p.debtPaidAt.Sub(due)), p.slack))
}
