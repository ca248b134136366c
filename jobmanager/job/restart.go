package job

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/jobmanager/fsm"
)

// Resting says until when the whole job waits for its restart, if that is long; else "".
func (d *Driver) Resting() string {
	if d.stage != idle || d.retryAt.Sub(d.now) <= 2*d.opts.Times.BackoffMin {
		return ""
	}
	return "it waits until " + d.retryAt.UTC().Format(time.RFC3339) + " by its restart strategy"
}

// restarts decides when a job that failed comes back.
type restarts struct {
	how     fsm.Restart
	backoff time.Duration
	failed  []time.Time // FailureRate: within its interval
}

func newRestarts(how fsm.Restart, t Times) restarts {
	how.Delay, how.MaxDelay = cmp.Or(how.Delay, t.BackoffMin), cmp.Or(how.MaxDelay, t.BackoffMax)
	if how.Strategy == "" || how.Strategy == fsm.ExponentialDelay {
		how.Interval = cmp.Or(how.Interval, t.BackoffReset)
	}
	how = how.WithDefaults()
	return restarts{how: how, backoff: how.Delay}
}

// refuse notes a failure and says why no restart follows, "" if one does. before counts the
// restarts of the job; max is Options.MaxRestarts.
func (r *restarts) refuse(now time.Time, before, most int) string {
	switch {
	case r.how.Strategy == fsm.NoRestart:
		return "its restart strategy is none"
	case most != 0 && before >= max(most, 0):
		if before == 1 {
			return "restarted once, max_restarts allows no more"
		}
		return fmt.Sprintf("restarted %d times, max_restarts allows no more", before)
	case r.how.Strategy == fsm.FailureRate:
		r.failed = slices.DeleteFunc(append(r.failed, now), func(t time.Time) bool { return now.Sub(t) > r.how.Interval })
		if len(r.failed) > r.how.Failures {
			return fmt.Sprintf("failed %d times within %v, its restart strategy allows %d", len(r.failed), r.how.Interval, r.how.Failures)
		}
	}
	return ""
}

// ran hears how long an attempt did.
func (r *restarts) ran(d time.Duration) {
	if d > r.how.Interval {
		r.backoff = r.how.Delay
	}
}

// wait returns the time until the next attempt.
func (r *restarts) wait() time.Duration {
	w := r.backoff
	if r.how.Strategy == fsm.ExponentialDelay {
		r.backoff = min(r.backoff*2, r.how.MaxDelay)
	}
	return w
}
