package queries

import (
	"context"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/sqljob"
)

// This file handles a job that is carrying state over from the old query of a view to the new one.
//
// A view that continues takes over from its old query in the first checkpoint of the new plan. Until then the job's
// state is that of the plan before, so a further change, such as the fix of a failing query, is planned against that.

func isCarrying(j *fsm.Job) bool {
	return j != nil && slices.ContainsFunc(j.Graph.Operators, func(op dataflow.Operator) bool {
		return sqljob.IsCarrying(&op)
	})
}

// HoldCarrying suspends a pipeline's job if it is carrying, so that it takes no checkpoint between the planning
// of its next version and the upgrade. The caller lets it go on with release.
func (q *Planner) HoldCarrying(ctx context.Context, p dataflow.Pipeline) (release func(), err error) {
	live := q.Jobs.Live(p)
	if !isCarrying(live) || live.Phase == fsm.Suspended {
		return func() {}, nil
	}
	if err = q.Jobs.Hold(context.WithoutCancel(ctx), live.ID); q.Jobs.Live(p) == nil { // it has failed meanwhile
		err = nil
	}
	return func() { q.Jobs.Continue(live.ID) }, err
}

// jobOfState returns the job and the graph whose state a checkpoint, which may be nil, has for a carrying job.
func (q *Planner) jobOfState(
	ctx context.Context, carrying *sqljob.Job, graph dataflow.Graph, from *checkpoint.Manifest,
) (*sqljob.Job, dataflow.Graph, error) {
	job := carrying
	if from != nil {
		var err error
		if job, err = q.Open(ctx, from.Pack); job == nil {
			return carrying, graph, err
		}
		graph = from.Plan.Graph
		if at, err := q.Jobs.Source(ctx, from.Pipeline, from.Epoch); err != nil || !at.Committed {
			return job, graph, nil // its views still need to know how to convert their rows
		}
	}
	job, err := job.Carried()
	return job, graph, err
}

// finishCarry removes the nodes that have handed over their state, once the views have taken over.
func (s *rebuilder) finishCarry(ctx context.Context) (stepResult, error) {
	waits := slices.ContainsFunc(s.job.Graph.Operators, func(op dataflow.Operator) bool {
		return sqljob.IsCarrying(&op) && progress.IsStaged(s.info.Sinks[op.Name])
	})
	if s.latest == nil || waits {
		return s.waitOrCheckpoint(), nil
	}
	return needsCheckpoint, s.upgrade(ctx, func(sub *jobmanager.Submission) error {
		return s.q.replan(ctx, sub, (*sqljob.Job).Carried)
	})
}

// withoutContinuations gives a submission that starts from scratch the plan of its text, if some view has continued.
func (q *Planner) withoutContinuations(ctx context.Context, s *jobmanager.Submission) error {
	if !slices.ContainsFunc(s.Graph.Operators, func(op dataflow.Operator) bool { return sqljob.IsContinued(&op) }) {
		return nil
	}
	return q.replan(ctx, s, (*sqljob.Job).Alone)
}
