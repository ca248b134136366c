package node

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/taskmanager/pack"
)

// rebuildsEvery is the usual time from a change of the log to a look at the jobs that rebuild views.
const rebuildsEvery = 250 * time.Millisecond

// rebuilds gives each job that rebuilds tables, or has sources to merge, a rebuilder. It keeps nothing that matters, so
// the next leader continues where this one stops.
type rebuilds struct {
	c     *Cluster
	stop  func()   // nil before start
	locks sync.Map // of *sync.Mutex, by pipeline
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
		pipeline, isSQL = r.c.pipelineOf(cmp.Or(req.Name, m.Name)), m.Kind == pack.KindSQL
	}
	tables, _ := rebuilding(r.c.Jobs.Live(pipeline))
	if !tables && !isSQL {
		return nil
	}
	return r.planning(pipeline)
}

// start looks at the jobs of a cluster until stop is called.
func (r *rebuilds) start(c *Cluster) {
	r.c = c
	var revision uint64
	var rebuilders sync.WaitGroup
	var supervised sync.Map // by job
	var examined map[jobmanager.Status]bool
	stop := background.Every(rebuildsEvery, func(ctx context.Context, _ int) {
		before := examined
		revision, examined = c.Jobs.Revision(), map[jobmanager.Status]bool{}
		for _, s := range c.Jobs.Statuses() {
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
			if before[s] || !needsRebuilder(r.job(s.Pipeline, s.ID)) {
				continue
			}
			supervised.Store(s.ID, true)
			rebuilders.Go(func() {
				defer supervised.Delete(s.ID)
				r.supervise(ctx, s.Pipeline, s.ID)
			})
		}
		c.Jobs.AwaitRevision(ctx, revision)
	})
	r.stop = func() {
		stop()
		rebuilders.Wait()
	}
}

// job returns the newest job of a pipeline if that has an id, and otherwise nil.
func (r *rebuilds) job(p dataflow.Pipeline, id dataflow.JobID) *fsm.Job {
	j := r.c.Jobs.Live(p)
	if j == nil {
		j = r.c.Jobs.Last(p)
	}
	if j == nil || j.ID != id {
		return nil
	}
	return j
}

// rebuilding reports whether a job, which may be nil, has sinks that replace the rows of tables, and returns its staged
// views.
func rebuilding(j *fsm.Job) (tables bool, views []string) {
	if j == nil {
		return false, nil
	}
	return driver.Replaces(&j.Graph), sqljob.Rebuilding(&j.Graph)
}

// continuation returns the submission that replaces a job by the same one, whose Delta sinks only add to their tables,
// and whose sources are not held.
func (c *Cluster) continuation(ctx context.Context, j *fsm.Job) (s jobmanager.Submission, err error) {
	s.Pipeline, s.Pack, s.PackHash, s.Settings, s.Together = j.Pipeline, j.Pack, j.PackHash, j.Settings, j.Together
	if j.PackHash != "" {
		if s.Pack, err = c.packs.PathOf(ctx, j); err != nil {
			return s, err
		}
	}
	s.Graph, s.Abandoned, s.MergesSources = j.Graph, j.Abandoned, j.MergesSources
	s.Graph.Operators = slices.Clone(j.Graph.Operators)
	for i, op := range s.Graph.Operators {
		s.Graph.Operators[i].AlignWith = nil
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
	if err := c.packs.Describe(ctx, s); err != nil {
		return err
	}
	if err := c.check(s, s.Options.Checkpoint.Interval, false); err != nil {
		return err
	}
	c.versions.DropLayouts(ctx, &s.Graph)
	return nil
}

// keepReplacing lets the Delta sinks of a submission continue the rebuild that the state which it takes over is in.
// Otherwise they would add the rest of their input to the old rows.
func (c *Cluster) keepReplacing(ctx context.Context, s *jobmanager.Submission, restore string) error {
	if err := c.replaceInserted(ctx, s); err != nil {
		return err
	}
	before, err := c.graphBefore(ctx, s, restore)
	if before == nil {
		return err
	}
	for i, op := range s.Graph.Operators {
		was := before.Operator(op.Name)
		if after, ok := driver.Replacing(was); ok && datasets.TableOf(&op) == datasets.TableOf(was) && op.Connector.Kind == was.Connector.Kind {
			s.Graph.Operators[i].Connector = driver.StartReplacing(*op.Connector, after)
			watermark, known := driver.OldWatermark(was.Connector)
			if known {
				driver.SetOldWatermark(s.Graph.Operators[i].Connector, watermark)
			}
		}
	}
	return nil
}

// graphBefore returns the graph of the job whose state a submission takes over, or nil.
func (c *Cluster) graphBefore(ctx context.Context, s *jobmanager.Submission, restore string) (*dataflow.Graph, error) {
	if s.Fresh {
		return nil, nil
	}
	live := c.Jobs.Live(s.Pipeline)
	if live != nil {
		return &live.Graph, nil
	}
	if s.TakeOver && restore == "" { // the submission fails too if the journal cannot be read
		h, _ := c.Jobs.Journals().Pipeline(s.Pipeline).History(ctx)
		if h != nil && !h.Own && h.Job != nil {
			return &h.Job.Graph, nil
		}
	}
	from, err := c.Savepoints.StartOf(ctx, s, restore)
	if from == nil {
		return nil, err
	}
	return &from.Plan.Graph, nil
}
