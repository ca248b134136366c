package job

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/jobmanager/fsm"
)

// A restartPolicy decides whether a failed job restarts, and after what delay. It implements the strategies that Flink
// has too: none, fixed delay, exponential delay (the default) and failure rate.
//
// Its state is in memory only, so a new leader starts with the shortest delay. The number of restarts, which
// max_restarts limits, comes from the Raft log.
type restartPolicy struct {
	config   fsm.Restart
	backoff  time.Duration // the delay of the next restart
	failures []time.Time   // for the strategy FailureRate: those within its interval
}

func newRestartPolicy(config fsm.Restart, t Times) restartPolicy {
	config.Delay, config.MaxDelay = cmp.Or(config.Delay, t.BackoffMin), cmp.Or(config.MaxDelay, t.BackoffMax)
	if config.Strategy == "" || config.Strategy == fsm.ExponentialDelay {
		config.Interval = cmp.Or(config.Interval, t.BackoffReset)
	}
	config = config.WithDefaults()
	return restartPolicy{config: config, backoff: config.Delay}
}

// recordFailure notes a failure, and says why no restart may follow, or returns "". restarts is the job's count so far.
// limit is fsm.Options.MaxRestarts: 0 means no limit, and a negative number means no restart.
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
		isOld := func(t time.Time) bool { return now.Sub(t) > r.config.Interval }
		r.failures = slices.DeleteFunc(append(r.failures, now), isOld)
		if len(r.failures) > r.config.Failures {
			return fmt.Sprintf("failed %d times within %v, its restart strategy allows %d",
				len(r.failures), r.config.Interval, r.config.Failures)
		}
	}
	return ""
}

// recordUptime resets the delay after an attempt that ran for longer than the strategy's interval.
func (r *restartPolicy) recordUptime(uptime time.Duration) {
	if uptime > r.config.Interval {
		r.backoff = r.config.Delay
	}
}

// nextDelay returns the delay of a restart. An exponential strategy doubles it for the one after.
func (r *restartPolicy) nextDelay() time.Duration {
	delay := r.backoff
	if r.config.Strategy == fsm.ExponentialDelay {
		r.backoff = min(r.backoff*2, r.config.MaxDelay)
	}
	return delay
}
