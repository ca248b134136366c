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

// restartPolicy decides when a job that failed comes back.
type restartPolicy struct {
	config   fsm.Restart
	backoff  time.Duration
	failures []time.Time // FailureRate: within its interval
}

func newRestartPolicy(config fsm.Restart, t Times) restartPolicy {
	config.Delay, config.MaxDelay = cmp.Or(config.Delay, t.BackoffMin), cmp.Or(config.MaxDelay, t.BackoffMax)
	if config.Strategy == "" || config.Strategy == fsm.ExponentialDelay {
		config.Interval = cmp.Or(config.Interval, t.BackoffReset)
	}
	config = config.WithDefaults()
	return restartPolicy{config: config, backoff: config.Delay}
}

// recordFailure notes a failure and says why no restart follows, "" if one does. before counts the
// restarts of the job; max is Options.MaxRestarts.
func (r *restartPolicy) recordFailure(now time.Time, restarts, limit int) string {
	switch {
	case r.config.Strategy == fsm.NoRestart:
		return "its restart strategy is none"
	case limit != 0 && restarts >= max(limit, 0):
		if restarts == 1 {
			return "restarted once, max_restarts allows no more"
		}
		return fmt.Sprintf("restarted %d times, max_restarts allows no more", restarts)
	case r.config.Strategy == fsm.FailureRate:
		r.failures = slices.DeleteFunc(append(r.failures, now), func(t time.Time) bool { return now.Sub(t) > r.config.Interval })
		if len(r.failures) > r.config.Failures {
			return fmt.Sprintf("failed %d times within %v, its restart strategy allows %d", len(r.failures), r.config.Interval, r.config.Failures)
		}
	}
	return ""
}

// recordUptime hears how long an attempt did.
func (r *restartPolicy) recordUptime(d time.Duration) {
	if d > r.config.Interval {
		r.backoff = r.config.Delay
	}
}

// nextDelay returns the time until the next attempt.
func (r *restartPolicy) nextDelay() time.Duration {
	w := r.backoff
	if r.config.Strategy == fsm.ExponentialDelay {
		r.backoff = min(r.backoff*2, r.config.MaxDelay)
	}
	return w
}
