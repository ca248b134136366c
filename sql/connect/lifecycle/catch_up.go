package lifecycle

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// A catchUp is the goal of processing all input that existed at some moment. Every query begins with one, which gives
// its first batch without waiting for the trigger, and ends a finite query.
//
// A source knows exactly when it has read what its input had at the start of the attempt. Its lag is only as fresh as
// its last poll. So processAllAvailable starts a new attempt.
type catchUp struct {
	waiters []chan struct{}
	stale   *dataflow.Attempt // the last that may have started before that moment; nil without waiters

	attempt     dataflow.Attempt // with restarts, the execution that the checkpoints are of
	restarts    int
	checkpoints int            // that were taken after the sources had caught up
	epoch       dataflow.Epoch // of the last one
	end         *int64         // of the staging table, once all output is committed
}

// again returns a goal for this moment, which replaces g. That may be nil.
func (g *catchUp) again(reached chan struct{}) *catchUp {
	next := &catchUp{waiters: []chan struct{}{reached}}
	if g != nil {
		next.waiters = append(next.waiters, g.waiters...)
	}
	return next
}

// predates reports whether the job's attempt is too old for a goal, which may be nil.
func (g *catchUp) predates(job *model.Info) bool {
	return g != nil && g.stale != nil && job.Attempt <= *g.stale
}

// sourcesOf returns the figures of a job's sources, and whether all have reported.
func sourcesOf(job *model.Info) (sources []model.OperatorInfo, all bool) {
	all = true
	for _, op := range job.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		i := slices.IndexFunc(job.Operators, func(o model.OperatorInfo) bool { return o.Operator == op.Name })
		if i < 0 {
			all = false
		} else {
			sources = append(sources, job.Operators[i])
		}
	}
	return sources, all
}

// pursue takes the next step towards the goal.
func (s *supervisor) pursue() error {
	g := s.goal
	if g == nil {
		return nil
	}
	if g.end == nil {
		if done, err := s.commitBacklog(g); !done {
			return err
		}
		g.end = new(s.queue.end())
	}
	if s.Finite {
		if err := s.Cluster.ChangeLease(s.ctx, s.job, model.LeaseRelease); err != nil {
			return err
		}
		s.released = true
		if err := s.collect(); err != nil { // the last checkpoint may have added a batch
			return err
		}
	} else if !s.queue.passed(*g.end) {
		return nil
	}
	s.goal = nil
	s.reportInput(true)
	s.reportStatus(nil)
	for _, reached := range g.waiters {
		close(reached)
	}
	return nil
}

// commitBacklog reports whether the job has committed all output for the goal.
func (s *supervisor) commitBacklog(g *catchUp) (done bool, _ error) {
	job := &s.info
	if g.stale == nil && len(g.waiters) > 0 {
		g.stale = new(job.Attempt)
	}
	if g.attempt != job.Attempt || g.restarts != job.Restarts { // a checkpoint may be from after a rewind
		g.attempt, g.restarts, g.checkpoints, g.epoch = job.Attempt, job.Restarts, 0, 0
	}
	sources, reported := sourcesOf(job)
	if job.Phase != model.Running || g.predates(job) || !reported || s.committed < g.epoch {
		return false, nil
	}
	if slices.ContainsFunc(sources, func(o model.OperatorInfo) bool { return o.Backlog }) {
		if !slices.ContainsFunc(sources, func(o model.OperatorInfo) bool { return o.Backlog && o.Out == 0 }) {
			s.setPosition() // the first checkpoint may be far away
		}
		return false, nil
	}
	if g.checkpoints > 1 || g.checkpoints == 1 && !s.Watermarked {
		return true, nil
	}
	taken, err := s.Cluster.Checkpoint(s.ctx, s.job)
	if err == nil {
		g.checkpoints, g.epoch = g.checkpoints+1, taken
	}
	return false, asConflict(err)
}
