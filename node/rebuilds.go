package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// rebuildsEvery is the time between two looks at the jobs that rebuild views.
const (
	rebuildsEvery = 250 * time.Millisecond
	// rebuildsAgain is after how many looks a failed one is repeated. An idle job has no next checkpoint to wait for.
	rebuildsAgain = 20
)

var errUpgrading = errors.New("a user is upgrading the job")

// rebuilds finishes the rebuilds of views and tables. When a checkpoint shows that the new nodes of views have caught up,
// it upgrades the job to the plan without the old ones. When Delta sinks have replaced the rows of their tables, it
// upgrades the job to ordinary sinks. It keeps nothing that matters, so the next leader continues where this one stops.
type rebuilds struct {
	c     *Cluster
	stop  func()   // nil before start
	locks sync.Map // of *sync.Mutex, by pipeline
	// examined has the newest committed checkpoint of each live job that was examined. Only the goroutine of start uses it.
	examined map[dataflow.JobID]dataflow.Epoch
}

// planning returns the lock that is held from where the next plan of an SQL job is derived from its current one until
// it is submitted. So it is for any job that rebuilds tables.
func (r *rebuilds) planning(p dataflow.Pipeline) *sync.Mutex {
	lock, _ := r.locks.LoadOrStore(p, new(sync.Mutex))
	return lock.(*sync.Mutex)
}

// planningOf returns the lock that a request must hold, or nil.
func (r *rebuilds) planningOf(req RunRequest) *sync.Mutex {
	pipeline, isSQL := dataflow.Pipeline(cmp.Or(req.Name, req.Pack)), false
	if m, err := pack.Peek(req.Pack); err == nil {
		pipeline, isSQL = dataflow.Pipeline(cmp.Or(req.Name, m.Name)), m.Kind == pack.KindSQL
	}
	if tables, _ := rebuilding(r.c.Jobs.Live(pipeline)); !tables && !isSQL {
		return nil
	}
	return r.planning(pipeline)
}

// start looks at the jobs of a cluster until stop is called.
func (r *rebuilds) start(c *Cluster) {
	r.c = c
	var revision uint64
	var failed []dataflow.JobID
	r.stop = background.Every(rebuildsEvery, func(ctx context.Context, n int) {
		before := r.examined
		if n%rebuildsAgain == 0 && failed != nil {
			for _, id := range failed {
				delete(before, id)
			}
			failed = nil
		} else if revision == c.Jobs.Revision() {
			return
		}
		revision = c.Jobs.Revision()
		r.examined = map[dataflow.JobID]dataflow.Epoch{}
		for _, s := range r.c.Jobs.Statuses() {
			if r.examined[s.ID] = before[s.ID]; s.Phase != fsm.Running || s.Committed <= before[s.ID] {
				continue
			}
			r.examined[s.ID] = s.Committed
			err := r.finish(ctx, s)
			if err != nil {
				failed = append(failed, s.ID)
			}
			if err != nil && !errors.Is(err, errUpgrading) && ctx.Err() == nil {
				r.c.opts.Log.Warn("a rebuild was not finished; this is retried", "job", s.ID, "err", err)
			}
		}
	})
}

// rebuilding reports whether a job, which may be nil, has sinks that replace the rows of tables, and returns its staged views.
func rebuilding(j *fsm.Job) (tables bool, views []string) {
	if j == nil {
		return false, nil
	}
	return driver.Replaces(&j.Graph), sqljob.Rebuilding(&j.Graph)
}

// finish ends the rebuild of a job, if its newest committed checkpoint says that the sources have caught up. Tables come
// first, because their sinks have replaced the rows at that checkpoint already.
func (r *rebuilds) finish(ctx context.Context, status jobmanager.Status) error {
	if tables, views := rebuilding(r.c.Jobs.Live(status.Pipeline)); !tables && views == nil {
		return nil
	}
	planning := r.planning(status.Pipeline)
	if !planning.TryLock() {
		return errUpgrading
	}
	defer planning.Unlock()
	live := r.c.Jobs.Live(status.Pipeline)
	tables, views := rebuilding(live)
	if !tables && views == nil || live.ID != status.ID {
		return nil
	}
	at, err := r.c.Jobs.Source(ctx, live.Pipeline, status.Committed)
	if err != nil || at.Manifest.Pack != live.PackHash {
		return err
	}
	var handles []dataflow.CommitHandle
	for _, part := range at.Manifest.Parts {
		handles = append(handles, part.Commits...)
	}
	handles = slices.DeleteFunc(handles, func(h dataflow.CommitHandle) bool { return !tables && !sqljob.IsStaged(live.Graph.Operator(h.Sink)) })
	if caughtUp, err := driver.CaughtUp(handles); err != nil || !caughtUp {
		return err
	}
	r.c.sharing.RLock()
	defer r.c.sharing.RUnlock()
	s, err := r.c.continuation(ctx, live)
	if err == nil && !tables {
		err = r.c.withoutOldViews(ctx, &s)
	}
	if err == nil {
		_, err = r.c.Jobs.Submit(ctx, s)
	}
	if err != nil || tables {
		return err
	}
	r.c.opts.Log.Info("the rebuilt views have caught up, and replace the old ones", "job", live.ID, "views", views)
	_, err = r.c.Jobs.Checkpoint(ctx, live.ID, false) // the old views are no longer updated
	return err
}

// continuation returns the submission that replaces a job by the same one, whose Delta sinks only add to their tables.
func (c *Cluster) continuation(ctx context.Context, j *fsm.Job) (s jobmanager.Submission, err error) {
	s.Pipeline, s.Pack, s.PackHash, s.Settings, s.Together = j.Pipeline, j.Pack, j.PackHash, j.Settings, j.Together
	if j.PackHash != "" {
		if s.Pack, err = (jobRuntime{c}).packOf(ctx, j); err != nil {
			return s, err
		}
	}
	s.Graph = j.Graph
	s.Graph.Operators = slices.Clone(j.Graph.Operators)
	for i, op := range s.Graph.Operators {
		if _, ok := driver.Replacing(&op); ok {
			s.Graph.Operators[i].Connector = driver.EndReplacing(*op.Connector)
		}
	}
	return s, succeed(&s, j)
}

// withoutOldViews gives the submission of an SQL job the plan in which its rebuilt views have replaced the old ones.
func (c *Cluster) withoutOldViews(ctx context.Context, s *jobmanager.Submission) error {
	job, err := sqlJobs{c}.open(ctx, s.PackHash)
	if err == nil {
		job, err = job.Published()
	}
	if err != nil {
		return err
	}
	s.SkipState = true
	return c.withPlan(ctx, s, job)
}

// withPlan gives the submission of an SQL job another plan.
func (c *Cluster) withPlan(ctx context.Context, s *jobmanager.Submission, job *sqljob.Job) error {
	if err := (sqlJobs{c}).keep(ctx, s, job); err != nil {
		return err
	}
	if err := c.describe(ctx, s); err != nil {
		return err
	}
	if err := c.check(s, s.Options.Checkpoint.Interval, false); err != nil {
		return err
	}
	c.dropLayouts(ctx, &s.Graph)
	return nil
}

// keepReplacing lets the Delta sinks of a submission continue the rebuild that the state which it takes over is in.
// Otherwise they would add the rest of their input to the old rows.
func (c *Cluster) keepReplacing(ctx context.Context, s *jobmanager.Submission, restore string) error {
	before, err := c.graphBefore(ctx, s, restore)
	if before == nil {
		return err
	}
	for i, op := range s.Graph.Operators {
		was := before.Operator(op.Name)
		if after, ok := driver.Replacing(was); ok && c.tableOf(&op) == c.tableOf(was) && op.Connector.Kind == was.Connector.Kind {
			s.Graph.Operators[i].Connector = driver.StartReplacing(*op.Connector, after)
		}
	}
	return nil
}

// graphBefore returns the graph of the job whose state a submission takes over, or nil.
func (c *Cluster) graphBefore(ctx context.Context, s *jobmanager.Submission, restore string) (*dataflow.Graph, error) {
	if s.Fresh {
		return nil, nil
	}
	if live := c.Jobs.Live(s.Pipeline); live != nil {
		return &live.Graph, nil
	}
	if s.TakeOver && restore == "" { // the submission fails too if the journal cannot be read
		if h, _ := c.Jobs.Journals().Pipeline(s.Pipeline).History(ctx); h != nil && !h.Own && h.Job != nil {
			return &h.Job.Graph, nil
		}
	}
	from, err := sqlJobs{c}.startOf(ctx, s, restore)
	if from == nil {
		return nil, err
	}
	return &from.Plan.Graph, nil
}
