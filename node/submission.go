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
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file takes a request to run a job to the job manager, like Flink's Dispatcher.submitJob. The code of the job is
// in a pack, which corresponds to a JAR. There are two phases:
//
//  1. buildSubmission opens the pack, builds the job's graph, and checks signatures, connectors and the user's rights.
//     It changes nothing but the stored packs, so previews use it too.
//  2. run publishes the pack and submits the job, which records it in the Raft log.
//
// A pack that other nodes need is in the checkpoint store before the log refers to it, and garbage collection is
// blocked in between.

// A RunRequest asks for a job.
type RunRequest jobmanager.Request

// Run submits a job. The pack is copied, so the caller may delete its file. Unless the request is Fresh, the job keeps
// the parameters that the last job of its pipeline was given.
func (c *Cluster) Run(ctx context.Context, r RunRequest) (dataflow.JobID, error) {
	return c.run(ctx, r, nil)
}

// run submits a job. If old is not nil, the job replaces it.
func (c *Cluster) run(ctx context.Context, r RunRequest, old *fsm.Job) (_ dataflow.JobID, err error) {
	planning := c.lockFor(r)
	if planning != nil {
		planning.Lock()
		defer planning.Unlock()
	}
	if old != nil {
		// Some upgrades are planned from the last checkpoint, so the old job must not take another in between.
		release, err := c.Queries.HoldCarrying(ctx, old.Pipeline)
		defer release()
		if err != nil {
			return "", err
		}
	}
	var s jobmanager.Submission
	if old == nil {
		r, s, err = c.atExportedCheckpoint(ctx, r)
	} else {
		s, err = c.buildSubmission(ctx, r, old)
	}
	if r.Fresh && s.Replaces != "" { // an upgrade always keeps the state
		err = fmt.Errorf("job %s is still running: cancel it before you use --fresh, or leave that flag out to upgrade it", s.Replaces)
	}
	if err == nil {
		err = c.erasures.CheckFree(context.WithoutCancel(ctx), s.Pipeline) // ctx limits only the wait for slots
	}
	if err == nil {
		err = c.Queries.ReplaceMoved(ctx, &s, false)
	}
	if err == nil {
		err = c.Queries.KeepReplacing(ctx, &s, r.Restore)
	}
	if err == nil {
		err = c.Queries.Cover(ctx, &s, r.Restore)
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

// atExportedCheckpoint is firstSubmission, for the checkpoint that the request's tables of state were exported from.
func (c *Cluster) atExportedCheckpoint(ctx context.Context, r RunRequest) (RunRequest, jobmanager.Submission, error) {
	s, err := c.firstSubmission(ctx, r)
	if err != nil || c.Jobs.Live(s.Pipeline) != nil { // a live job takes no tables
		return r, s, err
	}
	key, err := c.State().ExportedCheckpoint(ctx, s)
	if key != "" {
		r.Restore = key
		s, err = c.firstSubmission(ctx, r)
	}
	return r, s, err
}

// Preview reports what would happen to the state of a job if it were upgraded to the pack of a request. It starts
// nothing. against is the id or the pipeline of the job. If the request has the same name, the pipeline needs neither a
// job nor a checkpoint.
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
	// If the plans were compared, the refusal is part of the preview and not an error.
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
	compared := s.Changes != nil // the planner does not compare the plans of a flow or a new job
	if err := c.Queries.ReplaceMoved(ctx, &s, true); err != nil {
		return nil, err
	}
	if !compared {
		if err := c.Queries.Cover(ctx, &s, r.Restore); err != nil {
			return nil, err
		}
	}
	p, err := c.Queries.PreviewUpgrade(ctx, s, old.ID)
	if p != nil {
		p.Exceptions = s.Exceptions
	}
	return p, err
}

// checkConnectors asks the drivers whether they accept the connectors of a submission. every is the checkpoint interval
// of the job.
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
		if !op.Connector.Own { // a connector in the job's own code is checked by the worker that loads it
			d := jobfile.Deployment{Settings: settings, CheckpointInterval: every, Bounded: bounded}
			if err := drivers.Admit(op, d); err != nil {
				errs = append(errs, fmt.Errorf("operator %q: %w", op.Name, err))
			}
		}
		op.Connector.AwaitedBy = "" // the log does not need it
	}
	return c.opts.Secrets.HideError(errors.Join(errs...))
}

// buildSubmission opens the pack of a request, and plans and checks its job. old is the job to replace. If it is nil
// and the pipeline runs another version of the same code, that job is replaced. After an error, the submission has what
// was known up to then.
func (c *Cluster) buildSubmission(
	ctx context.Context, r RunRequest, old *fsm.Job,
) (s jobmanager.Submission, err error) {
	kind, restore, interval := "", r.Restore, r.Options.Checkpoint.Interval
	s = jobmanager.Submission{Request: jobmanager.Request(r), Pipeline: dataflow.Pipeline(cmp.Or(r.Name, r.Pack))}
	s.Restore, _ = c.Savepoints.RestoreKey(r.Restore)
	if c.opts.Jobs[r.Pack] == nil { // not linked into this program
		m, err := pack.Open(r.Pack)
		if err != nil {
			return s, err
		}
		if err := pack.CheckSigned(r.Pack, m.Name, c.opts.Signers); err != nil {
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
	// Inherit merges the old job's values in, so the request's own are saved first.
	given := r
	if old != nil {
		if err := queries.Inherit(&s, old); err != nil {
			return s, err
		}
		r = RunRequest(s.Request)
	}
	if err := c.ProjectService.SettleConnections(ctx, &s, given.Settings); err != nil {
		return s, err
	}
	s.Access = jobAccess{c}.of(ctx, &s, given)
	s.Options.Checkpoint.Interval = cmp.Or(s.Options.Checkpoint.Interval, c.opts.CheckpointInterval)
	if (kind == pack.KindFlow || kind == pack.KindSQL) && s.Options.Checkpoint.CommitTimeout == 0 {
		// Flows and SQL jobs run unattended, so they wait for an unavailable sink without a limit.
		s.Options.Checkpoint.CommitTimeout = -1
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
		if now != before { // the planner has derived an interval from a freshness goal
			r.Options.Checkpoint.Interval = now
		}
	}
	if err := c.packs.Describe(ctx, &s); err != nil {
		return s, explainInheritedParameter(err, old, given.Params)
	}
	every := cmp.Or(r.Options.Checkpoint.Interval, checkpoint.DefaultInterval)
	if err := c.checkConnectors(&s, every, r.Bounded); err != nil {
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

// submit records the job of a request in the Raft log. It first imports a savepoint from outside the cluster's store,
// or state from tables, if the request names any.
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

// submitFrom implements submit. from is the savepoint from outside the store, or nil.
func (c *Cluster) submitFrom(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Source,
) (dataflow.JobID, error) {
	// A restore must not bring back the data of people who were erased after the savepoint. If it would, erased is a
	// copy without them.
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

// lockFor returns the pipeline lock that a request must hold, or nil. The next plan of an SQL job is derived from its
// current one, which must not change before the submission. The same holds for any job that is rebuilding tables.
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

// pipelineOf returns the pipeline of a job that a project has renamed. It returns any other name as it is.
func (c *Cluster) pipelineOf(name string) dataflow.Pipeline {
	if j, err := c.Jobs.Job(name); err == nil && j.Alias == name {
		return j.Pipeline
	}
	return dataflow.Pipeline(name)
}
