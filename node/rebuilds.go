package node

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/sqljob"
)

// rebuildsEvery is the time between two looks at the jobs that rebuild views.
const rebuildsEvery = 250 * time.Millisecond

// rebuilds finishes the rebuilds of views. When a checkpoint shows that the new nodes have caught up, it upgrades the job
// to the plan without the old ones. It keeps nothing that matters, so the next leader continues where this one stops.
type rebuilds struct {
	c     *Cluster
	stop  func()   // nil before start
	locks sync.Map // of *sync.Mutex, by pipeline
	// examined has the newest checkpoint of each live job that was examined. Only the goroutine of start uses it.
	examined map[dataflow.JobID]dataflow.Epoch
}

// planning returns the lock that is held from where the next plan of an SQL job is derived from its current one until
// it is submitted.
func (r *rebuilds) planning(p dataflow.Pipeline) *sync.Mutex {
	lock, _ := r.locks.LoadOrStore(p, new(sync.Mutex))
	return lock.(*sync.Mutex)
}

// start looks at the jobs of a cluster until stop is called.
func (r *rebuilds) start(c *Cluster) {
	r.c = c
	r.stop = periodically(rebuildsEvery, func(ctx context.Context, _ int) {
		before := r.examined
		r.examined = map[dataflow.JobID]dataflow.Epoch{}
		for _, s := range r.c.Jobs.Statuses() {
			if r.examined[s.ID] = before[s.ID]; s.Phase != fsm.Running || s.Checkpoint <= before[s.ID] {
				continue
			}
			r.examined[s.ID] = s.Checkpoint
			if err := r.finish(ctx, s); err != nil && ctx.Err() == nil {
				r.c.opts.Log.Warn("the rebuilt views do not replace the old ones yet; the next checkpoint tries again", "job", s.ID, "err", err)
			}
		}
	})
}

// finish lets the rebuilt views of a job replace the old ones, if its newest checkpoint says that they have caught up.
func (r *rebuilds) finish(ctx context.Context, status jobmanager.Status) error {
	live := r.c.Jobs.Live(status.Pipeline)
	if live == nil || sqljob.Rebuilding(&live.Graph) == nil {
		return nil
	}
	planning := r.planning(live.Pipeline)
	if !planning.TryLock() { // a user is upgrading the job
		return nil
	}
	defer planning.Unlock()
	if now := r.c.Jobs.Live(live.Pipeline); now == nil || now.PackHash != live.PackHash {
		return nil
	}
	at, err := r.c.Jobs.Source(ctx, live.Pipeline, status.Checkpoint)
	if err != nil || at.Manifest.Pack != live.PackHash {
		return err
	}
	if caughtUp, err := sqljob.CaughtUp(&live.Graph, at.Manifest.Parts); err != nil || !caughtUp {
		return err
	}
	r.c.sharing.RLock()
	defer r.c.sharing.RUnlock()
	s, err := r.published(ctx, live)
	if err == nil {
		_, err = r.c.Jobs.Submit(ctx, s)
	}
	if err != nil {
		return err
	}
	r.c.opts.Log.Info("the rebuilt views have caught up, and replace the old ones", "job", live.ID, "views", sqljob.Rebuilding(&live.Graph))
	_, err = r.c.Jobs.Checkpoint(ctx, live.ID, false) // the old views are no longer updated
	return err
}

// published returns the submission that replaces a job by the same one without its old views.
func (r *rebuilds) published(ctx context.Context, live *fsm.Job) (s jobmanager.Submission, err error) {
	job, err := sqlJobs{r.c}.open(ctx, live.PackHash)
	if err == nil {
		job, err = job.Published()
	}
	if err != nil {
		return s, err
	}
	s.Pipeline, s.SkipState = live.Pipeline, true
	if err := succeed(&s, live); err != nil {
		return s, err
	}
	if err := (sqlJobs{r.c}).keep(ctx, &s, job); err != nil {
		return s, err
	}
	if err := r.c.describe(ctx, &s); err != nil {
		return s, err
	}
	if err := r.c.check(&s, s.Options.Checkpoint.Interval, false); err != nil {
		return s, err
	}
	r.c.dropLayouts(ctx, &s.Graph)
	return s, nil
}
