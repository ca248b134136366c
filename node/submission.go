package node

import (
	"cmp"
	"context"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/taskmanager/pack"
)

// submission opens the pack of a request, which takes the place of old where that is given.
func (c *Cluster) submission(ctx context.Context, r RunRequest, old *fsm.Job) (s jobmanager.Submission, err error) {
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
			old = c.older(ctx, &s)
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
	var again *queries.Rereads
	if kind == pack.KindSQL {
		before := s.Options.Checkpoint.Interval
		if again, err = c.Queries.PlanUpgrade(ctx, &s, restore, interval); err != nil {
			return s, err
		}
		now := s.Options.Checkpoint.Interval
		if now != before { // by a freshness goal
			r.Options.Checkpoint.Interval = now
		}
	}
	if err := c.packs.Describe(ctx, &s); err != nil {
		return s, inherited(err, old, given)
	}
	if err := c.check(&s, cmp.Or(r.Options.Checkpoint.Interval, checkpoint.DefaultInterval), r.Bounded); err != nil {
		return s, err
	}
	if err := c.prepareDatabases(ctx, &s); err != nil {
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
	return s, again.Check(ctx, &s)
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
func (c *Cluster) submitFrom(ctx context.Context, s jobmanager.Submission, from *checkpoint.Source) (dataflow.JobID, error) {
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
