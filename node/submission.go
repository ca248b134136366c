package node

import (
	"cmp"
	"context"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// submission opens the pack of a request, which takes the place of old where that is given.
func (c *Cluster) submission(ctx context.Context, r RunRequest, old *fsm.Job) (s jobmanager.Submission, err error) {
	kind, restore, interval := "", r.Restore, r.Options.Checkpoint.Interval
	s = jobmanager.Submission{Request: jobmanager.Request(r), Pipeline: dataflow.Pipeline(cmp.Or(r.Name, r.Pack))}
	s.Restore, _ = c.restoreKey(r.Restore)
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
		if s.Pack, err = c.keepPack(r.Pack, m.Sum); err != nil {
			return s, err
		}
		kind = m.Kind
		s.PackHash, s.Pipeline = m.Sum, c.pipelineOf(cmp.Or(r.Name, m.Name))
		if old == nil {
			old = c.older(ctx, &s)
		}
	}
	s.Consumes = c.consumes
	given, settings := r.Params, r.Settings
	if old != nil {
		if err := succeed(&s, old); err != nil {
			return s, err
		}
		r = RunRequest(s.Request)
	}
	if err := c.settleConnections(ctx, &s, settings); err != nil {
		return s, err
	}
	s.Options.Checkpoint.Interval = cmp.Or(s.Options.Checkpoint.Interval, c.opts.CheckpointInterval)
	if (kind == pack.KindFlow || kind == pack.KindSQL) && s.Options.Checkpoint.CommitTimeout == 0 {
		s.Options.Checkpoint.CommitTimeout = -1 // nobody watches over it: it waits until its sinks are back
	}
	if s.Places, err = c.placesOf(ctx, s.Renamed); err != nil {
		return s, err
	}
	var again *rereads
	if kind == pack.KindSQL {
		before := s.Options.Checkpoint.Interval
		if again, err = (sqlJobs{c}).succeed(ctx, &s, restore, interval); err != nil {
			return s, err
		}
		now := s.Options.Checkpoint.Interval
		if now != before { // by a freshness goal
			r.Options.Checkpoint.Interval = now
		}
	}
	if err := c.describe(ctx, &s); err != nil {
		return s, inherited(err, old, given)
	}
	if err := c.check(&s, cmp.Or(r.Options.Checkpoint.Interval, checkpoint.DefaultInterval), r.Bounded); err != nil {
		return s, err
	}
	if err := c.prepareDatabases(ctx, &s); err != nil {
		return s, err
	}
	if err := c.mayTouch(ctx, &s); err != nil {
		return s, err
	}
	if err := c.checkMoved(ctx, &s); err != nil {
		return s, err
	}
	if err := c.mayResume(ctx, &s, restore); err != nil {
		return s, err
	}
	return s, again.check(ctx, &s)
}

// describe builds the job of a submission, and notes its graph.
func (c *Cluster) describe(ctx context.Context, s *jobmanager.Submission) error {
	apart, err := c.loader.command(s.Pack)
	if err != nil {
		return err
	}
	params := s.Params
	if apart != nil {
		a, err := pack.DescribeApart(ctx, apart, params)
		if err != nil {
			return err
		}
		s.Graph, s.Together = a.Graph, !a.Spreads
		s.CheckStates = func(old []dataflow.StateInfo) error { return pack.CheckApart(context.Background(), apart, params, old) }
		return nil
	}
	job, err := c.loader.Load(s.Pack, params)
	if err != nil {
		return err
	}
	s.Graph, err = pack.Describe(job)
	s.CheckStates = func(old []dataflow.StateInfo) error { return pack.CheckStates(job, old) }
	return err
}
