package apply

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

const (
	// Patience is how long an apply waits for a lost node, and for a job that does not advance.
	Patience   = 2 * time.Minute
	retryEvery = 500 * time.Millisecond
)

// An unsettledError is the refusal of a request during which its job restarted or was about to end.
type unsettledError struct{ error }

func (e unsettledError) Unwrap() error { return e.error }

// A clusterWatch tells the failures that may follow from the loss of a node from the others.
type clusterWatch struct {
	client    *api.Client
	say       func(format string, args ...any)
	impatient bool // nothing is repeated

	mu        sync.Mutex // guards all below
	slots     int        // of the cluster when the apply began
	nodes     []string   // its task managers then
	disturbed bool       // a node has been lost since
}

// begin notes the task managers, and returns the slots that the apply began with.
func (w *clusterWatch) begin(ctx context.Context) int {
	nodes, slots, _ := w.taskManagers(ctx) // the next request reports an error
	w.disturbed = w.slots > 0              // an earlier leader began it
	w.nodes, w.slots = nodes, max(w.slots, slots, 1)
	return w.slots
}

// retry repeats a step while there is no leader. Any other failure may follow from the loss of a node too, so after
// such a loss the step gets two more tries: one at once, and one when the cluster has its slots again.
func (w *clusterWatch) retry(ctx context.Context, step func() error) error {
	wall := clock.Wall()
	for deadline, refusals := time.Duration(0), 0; ; {
		began := wall.Monotonic()
		err := step()
		if err == nil || ctx.Err() != nil || w.impatient || errors.Is(err, api.Unauthenticated) {
			return err
		}
		leaderless := isLeaderless(err)
		lacks, disturbed := w.look(ctx, leaderless)
		if !leaderless {
			refusals++
			if !lacks && !disturbed && !errors.As(err, new(unsettledError)) || refusals > 2 {
				return err
			}
		}
		if now := wall.Monotonic(); deadline == 0 || now-began > Patience {
			deadline = now + Patience
			w.say("waiting up to %v for the cluster: %v", Patience, err)
		} else if now > deadline {
			return err
		}
		for again := true; again; again = lacks && refusals == 2 {
			if clock.Sleep(ctx, wall, retryEvery) != nil {
				return err
			}
			if !leaderless && wall.Monotonic() > deadline {
				w.mu.Lock()
				w.slots = 0 // later steps do not wait for the same task manager
				w.mu.Unlock()
			}
			lacks, _ = w.look(ctx, leaderless)
		}
		if leaderless {
			_ = w.client.Connect(ctx) // it chooses a job manager that responds
		}
	}
}

func isLeaderless(err error) bool {
	return errors.Is(err, api.Unavailable) || errors.Is(err, api.Unreachable) || errors.Is(err, api.NoResponse)
}

// taskManagers returns the names of those that respond, and their slots.
func (w *clusterWatch) taskManagers(ctx context.Context) (names []string, slots int, err error) {
	all, err := w.client.TaskManagers(ctx)
	for _, m := range all.TaskManagers {
		if !m.Silent {
			names, slots = append(names, m.ID), slots+m.Slots
		}
	}
	slices.Sort(names)
	return names, slots, err
}

// look reports whether the cluster has fewer slots than when the apply began, and whether it has lost any node since.
func (w *clusterWatch) look(ctx context.Context, leaderless bool) (lacksSlots, disturbed bool) {
	names, slots, err := []string(nil), 0, error(api.Unavailable)
	if !leaderless {
		names, slots, err = w.taskManagers(ctx)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.disturbed = w.disturbed || err != nil || !slices.Equal(names, w.nodes)
	return err == nil && slots < w.slots, w.disturbed
}
