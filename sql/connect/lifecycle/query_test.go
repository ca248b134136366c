package lifecycle

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
)

// A fakeCluster has one job without sources, which takes checkpoints only on demand.
type fakeCluster struct {
	Cluster
	mu             sync.Mutex
	job            model.Info
	deferred, down bool
}

func (c *fakeCluster) do(f func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return ErrUnavailable
	}
	f()
	return nil
}

func (c *fakeCluster) Submit(_ context.Context, _ string, r model.Request) (string, error) {
	return "job", c.do(func() { c.job = model.Info{Pipeline: dataflow.Pipeline(r.Name), Phase: model.Running} })
}

func (c *fakeCluster) Job(context.Context, string) (job model.Info, err error) {
	err = c.do(func() { job = c.job })
	return job, err
}

func (c *fakeCluster) Checkpoint(context.Context, string) (epoch dataflow.Epoch, err error) {
	err = c.do(func() {
		epoch = dataflow.Epoch(len(c.job.Epochs) + 1)
		c.job.Epochs = append(c.job.Epochs, model.EpochRecord{Ref: model.Ref{Epoch: epoch}, Finished: true})
	})
	return epoch, err
}

func (c *fakeCluster) RenewLease(_ context.Context, _ string, deferCheckpoints bool) error {
	return c.do(func() { c.deferred = deferCheckpoints })
}

func (c *fakeCluster) ChangeLease(_ context.Context, _ string, action model.LeaseAction) error {
	return c.do(func() {
		c.job.Phase = map[model.LeaseAction]model.Phase{
			model.LeasePause: model.Suspended, model.LeaseResume: model.Running, model.LeaseRelease: model.Finished,
		}[action]
	})
}

// startStaged starts a query for which some batches are waiting.
func startStaged(t *testing.T, batches int64) (*Query, *fakeCluster) {
	c, l := new(fakeCluster), locationIn(t, storeOf(t, nil))
	for i := range batches {
		stage(t, l, i)
	}
	q, err := Start(t.Context(), Options{
		Cluster: c, Location: l, Log: slog.New(slog.DiscardHandler), Output: Output{Mode: "append"},
		Prepare: func(context.Context) error { return nil },
	})
	check(t, err)
	t.Cleanup(func() { q.Stop(nil) })
	return q, c
}

func TestWaitingBatchesHoldTheJobBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, c := startStaged(t, queueLength)
		expect := func(after time.Duration, phase model.Phase, deferred bool) {
			check(t, clock.Sleep(t.Context(), clock.Wall(), after))
			check(t, c.do(func() {
				if c.job.Phase != phase || c.deferred != deferred {
					t.Errorf("got %s and deferred %v, want %s and %v", c.job.Phase, c.deferred, phase, deferred)
				}
			}))
		}
		expect(3*pollEvery, model.Running, true)
		expect(pauseAfter, model.Suspended, true)
		_, err := q.Next(t.Context())
		check(t, err)
		expect(pauseAfter, model.Suspended, true)
		q.Return(1)
		expect(3*pollEvery, model.Running, false)
		q.Stop(nil)
		expect(0, model.Finished, false)
		check(t, q.Err())
	})
}

func TestQueryOutlastsOnlyAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, c := startStaged(t, 0)
		check(t, c.do(func() { c.down = true }))
		check(t, clock.Sleep(t.Context(), clock.Wall(), outagePatience/2))
		if got := q.Status(); !got.IsActive || got.StatusMessage != ErrUnavailable.Error() {
			t.Errorf("got %+v, want an active query that names the outage", got)
		}
		if err := q.CatchUp(t.Context()); err == nil || !strings.Contains(err.Error(), "does not answer") {
			t.Errorf("got %v, want a failure", err)
		}
	})
}
