package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/taskmanager/process"
)

// clientOf returns a client with the rights of the user who submitted a task's DAG.
func (s *Supervisor) clientOf(l *process.Launch) (*api.Client, error) {
	return api.NewClient(api.Options{Addresses: []string{l.Env["WEIR_JOB_MANAGER"]}, Token: l.Env["WEIR_TOKEN"], Transport: s.transport, Timeout: time.Minute})
}

// leaderPatience is how long a task waits for a job manager before its request fails.
const leaderPatience = 2 * time.Minute

// patiently repeats a request while the cluster has no leader, so that an election fails no task.
func patiently[T any](ctx context.Context, request func() (T, error)) (answer T, err error) {
	const pause = 500 * time.Millisecond
	transient := func(err error) bool {
		return errors.Is(err, api.Unavailable) || errors.Is(err, api.Unreachable) ||
			errors.Is(err, api.NoResponse) || errors.Is(err, api.NotJobManager)
	}
	policy := retry.Policy{First: pause, Max: pause, Within: leaderPatience}
	err = policy.Do(ctx, clock.Wall(), transient, func() (err error) {
		answer, err = request()
		return err
	})
	return answer, err
}
