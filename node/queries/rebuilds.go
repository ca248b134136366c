package queries

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// This file defines Rebuilds, which watches the cluster's jobs on the leader. It runs a rebuilder goroutine for each
// job that is computing tables again or has duplicate sources to merge, and at most one per job. It keeps no durable
// state, so a new leader finds the unfinished rebuilds from the jobs' graphs.
//
// Rebuilds also owns the lock of each pipeline, which serializes the changes of an SQL job, and of any job that is
// rebuilding tables. Without it, a step of a rebuild could overwrite a user's concurrent upgrade.

// watchInterval is the shortest time between two scans of the cluster's jobs.
const watchInterval = 250 * time.Millisecond

// Rebuilds gives each job that rebuilds tables, or has sources to merge, a rebuilder.
type Rebuilds struct {
	q     *Planner
	locks sync.Map // of *sync.Mutex, by pipeline
	// checkFree returns an error if an erasure holds the job of a pipeline.
	checkFree func(context.Context, dataflow.Pipeline) error
}

// NewRebuilds returns the Rebuilds of a leader. No rebuilder runs before Start.
func NewRebuilds(q *Planner, checkFree func(context.Context, dataflow.Pipeline) error) *Rebuilds {
	return &Rebuilds{q: q, checkFree: checkFree}
}

// Lock returns the lock of a pipeline. A caller that derives the next plan of an SQL job, or of any job that rebuilds
// tables, holds it from reading the current plan until the next one is submitted.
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
	// examined holds the statuses that were already checked for steps, so that a job is checked again only after a
	// change.
	var examined map[jobmanager.Status]bool
	stopWatching := background.Every(watchInterval, func(ctx context.Context, _ int) {
		before := examined
		revision, examined = q.Jobs.Revision(), map[jobmanager.Status]bool{}
		for _, s := range q.Jobs.Statuses() {
			// Checkpoints do not count as a change, because a new plan always comes with a new attempt.
			s.Checkpoint, s.Committed = 0, 0
			_, busy := supervised.Load(s.ID)
			if busy {
				examined[s] = before[s]
				if !before[s] {
					// The job has changed, and its rebuilder may return without having seen that. Revision 0 makes the
					// next scan come without waiting for another change.
					revision = 0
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

// job returns the newest job of a pipeline if it has the given id, and otherwise nil.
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

// Rebuilding describes the rebuild that a job, which may be nil, is doing. tables reports whether it has sinks that
// replace the rows of their tables by themselves. views are its staged views.
func Rebuilding(j *fsm.Job) (tables bool, views []string) {
	if j == nil {
		return false, nil
	}
	tables = slices.ContainsFunc(j.Graph.Operators, func(op dataflow.Operator) bool { return publishesItself(&op) })
	return tables, sqljob.Rebuilding(&j.Graph)
}

// ChangeViews calls change, which may rename views and move them to other jobs. Such calls run one at a time. change
// gets a function that returns the pipeline of the live job that writes a table, or "".
func (b *Rebuilds) ChangeViews(ctx context.Context, change func(liveWriter func(string) string) error) error {
	lock := b.Lock("") // no pipeline has the empty name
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
