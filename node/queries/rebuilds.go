package queries

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// This file has Rebuilds, which watches the cluster's jobs and runs one rebuilder for each job that has a step left. It
// also has the lock that orders all changes of one pipeline's plan.

// watchInterval is the usual time from a change of the log to a look at the jobs that rebuild views.
const watchInterval = 250 * time.Millisecond

// Rebuilds gives each job that rebuilds tables, or has sources to merge, a rebuilder.
type Rebuilds struct {
	q     *Planner
	locks sync.Map // of *sync.Mutex, by pipeline
	// checkFree returns an error if an erasure holds the job of a pipeline.
	checkFree func(context.Context, dataflow.Pipeline) error
}

// NewRebuilds returns the Rebuilds of a leader. It finishes none before Start.
func NewRebuilds(q *Planner, checkFree func(context.Context, dataflow.Pipeline) error) *Rebuilds {
	return &Rebuilds{q: q, checkFree: checkFree}
}

// Lock returns the lock that is held from where the next plan of an SQL job is derived from its current one until
// it is submitted. So it is for any job that rebuilds tables.
func (b *Rebuilds) Lock(p dataflow.Pipeline) *sync.Mutex {
	lock, _ := b.locks.LoadOrStore(p, new(sync.Mutex))
	return lock.(*sync.Mutex)
}

// Start watches the jobs until stop is called.
func (b *Rebuilds) Start() (stop func()) {
	q := b.q
	var revision uint64
	var rebuilders sync.WaitGroup
	var supervised sync.Map // by job
	var examined map[jobmanager.Status]bool
	stopWatching := background.Every(watchInterval, func(ctx context.Context, _ int) {
		before := examined
		revision, examined = q.Jobs.Revision(), map[jobmanager.Status]bool{}
		for _, s := range q.Jobs.Statuses() {
			s.Checkpoint, s.Committed = 0, 0 // a new plan comes with a new attempt
			_, busy := supervised.Load(s.ID)
			if busy {
				examined[s] = before[s]
				if !before[s] {
					revision = 0 // its rebuilder may be about to return
				}
				continue
			}
			examined[s] = true
			if before[s] || !HasStepsLeft(b.job(s.Pipeline, s.ID)) {
				continue
			}
			supervised.Store(s.ID, true)
			rebuilders.Go(func() {
				defer supervised.Delete(s.ID)
				b.supervise(ctx, s.Pipeline, s.ID)
			})
		}
		q.Jobs.AwaitRevision(ctx, revision)
	})
	return func() {
		stopWatching()
		rebuilders.Wait()
	}
}

// job returns the newest job of a pipeline if that has an id, and otherwise nil.
func (b *Rebuilds) job(p dataflow.Pipeline, id dataflow.JobID) *fsm.Job {
	j := b.q.Jobs.Live(p)
	if j == nil {
		j = b.q.Jobs.Last(p)
	}
	if j == nil || j.ID != id {
		return nil
	}
	return j
}

// Rebuilding reports whether a job, which may be nil, has sinks that replace the rows of tables, and returns its staged
// views.
func Rebuilding(j *fsm.Job) (tables bool, views []string) {
	if j == nil {
		return false, nil
	}
	return driver.Replaces(&j.Graph), sqljob.Rebuilding(&j.Graph)
}

// ChangeViews calls change, which may rename views and hand them to other jobs, while no other such call runs.
// liveWriter returns the live job that writes a table, or "".
func (b *Rebuilds) ChangeViews(ctx context.Context, change func(liveWriter func(string) string) error) error {
	if err := b.q.Versions.Require(ctx, control.Changes, "rename or move views and jobs"); err != nil {
		return err
	}
	lock := b.Lock("") // no pipeline has that name
	lock.Lock()
	defer lock.Unlock()
	return change(func(table string) string {
		for _, j := range b.q.Jobs.Jobs() {
			if !j.Phase.Terminal() && b.q.Datasets.WritersOf(&j.Plan.Graph, table) != nil {
				return string(j.Pipeline)
			}
		}
		return ""
	})
}
