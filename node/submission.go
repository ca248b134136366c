package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file takes a request for a job to the job manager. submission opens the pack, has the parts of the leader plan
// and check the job, and changes nothing but the stored packs. run then submits it. A pack is in the checkpoint store
// before the log names it, and the cleanup is blocked in between.

// A RunRequest asks for a job.
type RunRequest jobmanager.Request

// Run submits a job. The pack is copied, so its file may go. Unless the request is Fresh, the job keeps
// the parameters that the last job of its pipeline was given.
func (c *Cluster) Run(ctx context.Context, r RunRequest) (dataflow.JobID, error) {
	return c.run(ctx, r, nil)
}

// run submits a job, in place of old where that is given.
func (c *Cluster) run(ctx context.Context, r RunRequest, old *fsm.Job) (_ dataflow.JobID, err error) {
	planning := c.lockFor(r)
	if planning != nil {
		planning.Lock()
		defer planning.Unlock()
	}
	if old != nil {
		release, err := c.Queries.HoldCarrying(ctx, old.Pipeline)
		defer release()
		if err != nil {
			return "", err
		}
	}
	var s jobmanager.Submission
	if old == nil {
		s, err = c.firstSubmission(ctx, r)
	} else {
		s, err = c.buildSubmission(ctx, r, old)
	}
	if err == nil {
		err = c.erasures.CheckFree(context.WithoutCancel(ctx), s.Pipeline) // ctx limits only the wait for slots
	}
	if err == nil {
		err = c.Queries.KeepReplacing(ctx, &s, r.Restore)
	}
	if err == nil {
		err = c.Queries.History.CheckOnlyCopies(ctx, &s)
	}
	if err == nil {
		err = c.Queries.History.Pin(ctx, &s)
	}
	if err != nil {
		return "", err
	}
	c.versions.DropLayouts(ctx, &s.Graph)
	defer c.packs.BlockCleanup()()
	if s.PackHash != "" {
		if err := c.packs.Publish(ctx, s.Pack); err != nil {
			return "", err
		}
	}
	var id dataflow.JobID
	err = c.ProjectService.WhileChanging(ctx, queries.ChangedAtOnce(&s), func() (err error) {
		id, err = c.submit(ctx, r, s)
		return err
	})
	if err == nil && r.Anchor != "" {
		if err := c.cleanup.Anchors.Note(ctx, s.Pipeline, r.Anchor); err != nil {
			c.opts.Log.Warn("the job's checkpoints may outlive its anchor", "job", id, "err", err)
		}
	}
	return id, err
}

// Preview says what would become of the state of a job, named by its id or pipeline, if it
// went on with the pack of a request. It starts nothing. If the request has the same name, the pipeline needs neither
// a job nor a checkpoint.
func (c *Cluster) Preview(ctx context.Context, r RunRequest, against string) (*jobmanager.Preview, error) {
	old, err := c.Jobs.Job(against)
	named := r.Name == against
	if err != nil && named {
		old.Pipeline = dataflow.Pipeline(against)
	} else if err != nil {
		return nil, err
	}
	_, external := c.Savepoints.RestoreKey(r.Restore)
	if external || len(r.State) > 0 {
		return nil, errors.New("a plan compares only with the cluster's own checkpoints: leave out the savepoint and the tables")
	}
	r.Name = string(old.Pipeline)
	why := c.Queries.WhyStateless(old.Pipeline)
	if named && why != "" && !r.Fresh && r.Restore == "" {
		return c.Queries.PreviewFreshStart(ctx, jobmanager.Request(r), why)
	}
	s, err := c.plannedSubmission(ctx, r)
	if err != nil && (s.Nodes != nil || s.Changes != nil) {
		return &jobmanager.Preview{
			Job: old.ID, Refused: err.Error(), Changes: s.Changes, Nodes: s.Nodes, Readers: s.Readers,
		}, nil
	}
	defer c.packs.BlockCleanup()()
	if err == nil && s.PackHash != "" {
		err = c.packs.Share(ctx, s.Pack)
	}
	if err != nil {
		return nil, err
	}
	s.Unprobed = c.Queries.OperatorsOf(&s.Graph, r.Pending)
	return c.Queries.PreviewUpgrade(ctx, s, old.ID)
}

// checkConnectors asks the drivers whether they take the connectors of a submission, in a job with a
// checkpoint every so often.
func (c *Cluster) checkConnectors(s *jobmanager.Submission, every time.Duration, bounded bool) error {
	drivers := jobfile.DriversOf(c.opts.connectors())
	settings, err := c.settings.Revealed(s.Settings)
	if err != nil {
		return err
	}
	var errs []error
	for _, op := range s.Graph.Operators {
		if op.Connector == nil {
			continue
		}
		if !op.Connector.Own { // a connector of the job is asked by the worker that loads the job
			d := jobfile.Deployment{Settings: settings, CheckpointInterval: every, Bounded: bounded}
			if err := drivers.Admit(op, d); err != nil {
				errs = append(errs, fmt.Errorf("operator %q: %w", op.Name, err))
			}
		}
		op.Connector.AwaitedBy = "" // the log does not need it, and an older job manager would not know it
	}
	return c.opts.Secrets.HideError(errors.Join(errs...))
}

// buildSubmission opens the pack of a request, which takes the place of old where that is given.
func (c *Cluster) buildSubmission(ctx context.Context, r RunRequest, old *fsm.Job) (s jobmanager.Submission, err error) {
	kind, restore, interval := "", r.Restore, r.Options.Checkpoint.Interval
	s = jobmanager.Submission{Request: jobmanager.Request(r), Pipeline: dataflow.Pipeline(cmp.Or(r.Name, r.Pack))}
	s.Restore, _ = c.Savepoints.RestoreKey(r.Restore)
	if c.opts.Jobs[r.Pack] == nil {
		m, err := pack.Open(r.Pack)
		if err != nil {
			return s, err
		}
		if err := pack.CheckSigned(r.Pack, m.Name, c.opts.Signers); err != nil {
			return s, err
		}
		if err := c.checkPython(ctx, r.Pack); err != nil {
			return s, err
		}
		if s.Pack, err = c.packs.Keep(r.Pack, m.Sum); err != nil {
			return s, err
		}
		kind = m.Kind
		s.PackHash, s.Pipeline = m.Sum, c.pipelineOf(cmp.Or(r.Name, m.Name))
		if old == nil {
			old = c.replacedJob(ctx, &s)
		}
	}
	s.Consumes = c.datasets.Consumes
	given, settings := r.Params, r.Settings
	if old != nil {
		if err := queries.Inherit(&s, old); err != nil {
			return s, err
		}
		r = RunRequest(s.Request)
	}
	if err := c.ProjectService.SettleConnections(ctx, &s, settings); err != nil {
		return s, err
	}
	s.Options.Checkpoint.Interval = cmp.Or(s.Options.Checkpoint.Interval, c.opts.CheckpointInterval)
	if (kind == pack.KindFlow || kind == pack.KindSQL) && s.Options.Checkpoint.CommitTimeout == 0 {
		s.Options.Checkpoint.CommitTimeout = -1 // nobody watches over it: it waits until its sinks are back
	}
	if s.Places, err = c.datasets.PlacesOf(ctx, s.Renamed); err != nil {
		return s, err
	}
	var rereads *queries.Rereads
	if kind == pack.KindSQL {
		before := s.Options.Checkpoint.Interval
		if rereads, err = c.Queries.PlanUpgrade(ctx, &s, restore, interval); err != nil {
			return s, err
		}
		now := s.Options.Checkpoint.Interval
		if now != before { // by a freshness goal
			r.Options.Checkpoint.Interval = now
		}
	}
	if err := c.packs.Describe(ctx, &s); err != nil {
		return s, explainInheritedParameter(err, old, given)
	}
	if err := c.checkConnectors(&s, cmp.Or(r.Options.Checkpoint.Interval, checkpoint.DefaultInterval), r.Bounded); err != nil {
		return s, err
	}
	if err := c.systems.prepareDatabases(ctx, &s); err != nil {
		return s, err
	}
	if err := c.Access.MayTouch(ctx, &s); err != nil {
		return s, err
	}
	if err := c.Queries.CheckMoved(ctx, &s); err != nil {
		return s, err
	}
	startOf := func() (*checkpoint.Manifest, error) { return c.Savepoints.StartOf(ctx, &s, restore) }
	if err := c.Access.MayResume(ctx, &s, restore, startOf); err != nil {
		return s, err
	}
	return s, rereads.Check(ctx, &s)
}

// submit records the job of a request, after it has copied in a savepoint from outside the cluster's store, or state
// from tables.
func (c *Cluster) submit(ctx context.Context, r RunRequest, s jobmanager.Submission) (id dataflow.JobID, err error) {
	_, external := c.Savepoints.RestoreKey(r.Restore)
	if !external {
		return c.submitFrom(ctx, s, nil)
	}
	err = c.Savepoints.WithSavepoint(ctx, r.Restore, func(from *checkpoint.Source) (err error) {
		id, err = c.submitFrom(ctx, s, from)
		return err
	})
	return id, err
}

// submitFrom is submit with the savepoint from outside the store, which may be nil.
func (c *Cluster) submitFrom(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Source,
) (dataflow.JobID, error) {
	erased, err := c.erasures.Restorable(ctx, s, from)
	if err == nil && from == nil && len(s.State) > 0 {
		from, err = c.Jobs.StartOf(ctx, s)
	}
	switch {
	case err != nil:
		return "", err
	case erased != nil:
		return c.Jobs.SubmitFrom(ctx, s, *erased)
	case len(s.State) > 0:
		return c.State().Submit(ctx, s, from)
	case from == nil:
		return c.Queries.SubmitUpgrade(ctx, s)
	}
	return c.Jobs.SubmitFrom(ctx, s, jobmanager.Import{Manifest: from.Manifest, Committed: from.Committed, Copy: from.CopyFiles})
}

// lockFor returns the pipeline lock that a request must hold, or nil.
func (c *Cluster) lockFor(req RunRequest) *sync.Mutex {
	pipeline, isSQL := dataflow.Pipeline(cmp.Or(req.Name, req.Pack)), false
	if m, err := pack.Peek(req.Pack); err == nil {
		pipeline, isSQL = c.pipelineOf(cmp.Or(req.Name, m.Name)), m.Kind == pack.KindSQL
	}
	tables, _ := queries.Rebuilding(c.Jobs.Live(pipeline))
	if !tables && !isSQL {
		return nil
	}
	return c.Rebuilds.Lock(pipeline)
}

// pipelineOf returns the pipeline of a job that a project has renamed, and any other name as it is.
func (c *Cluster) pipelineOf(name string) dataflow.Pipeline {
	if j, err := c.Jobs.Job(name); err == nil && j.Alias == name {
		return j.Pipeline
	}
	return dataflow.Pipeline(name)
}

// checkPython refuses a pack with Python functions in a cluster with a node that could not run it.
func (c *Cluster) checkPython(ctx context.Context, path string) error {
	const do = "run Python functions"
	if c.versions.Level() >= control.Projects && c.versions.Require(ctx, control.Projects, do) == nil {
		return nil // a large job takes long to open
	}
	d, _ := jobfile.OpenPackToRun(c.opts.connectors(), path) // describing the job reports a pack that cannot be opened
	if d == nil || len(d.Functions()) == 0 {
		return nil
	}
	return c.versions.Require(ctx, control.Projects, do)
}
