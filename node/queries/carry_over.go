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

// This file handles an SQL job that is carrying state over: the query of a materialized view has changed, and the new
// query continues from the converted state of the old one instead of replaying its inputs. The conversion happens in
// the first checkpoint of the new plan. After that is committed, finishCarry removes the old operators.
//
// Invariant: a further upgrade, such as the fix of a failing query, is planned against the plan whose state the
// restored checkpoint really has. Until that first checkpoint, this is the previous plan and not the running one.

// isCarrying reports whether a job, which may be nil, has a view that has yet to take over from its old query.
func isCarrying(j *fsm.Job) bool {
	return j != nil && slices.ContainsFunc(j.Graph.Operators, func(op dataflow.Operator) bool {
		return sqljob.IsCarrying(&op)
	})
}

// HoldCarrying suspends the job of a pipeline if it is carrying state over, so that it takes no checkpoint between the
// planning of its next version and the upgrade. The caller resumes it with release.
func (q *Planner) HoldCarrying(ctx context.Context, p dataflow.Pipeline) (release func(), err error) {
	live := q.Jobs.Live(p)
	if !isCarrying(live) || live.Phase == fsm.Suspended {
		return func() {}, nil
	}
	if err = q.Jobs.Hold(context.WithoutCancel(ctx), live.ID); q.Jobs.Live(p) == nil { // the job has failed meanwhile
		err = nil
	}
	return func() { q.Jobs.Continue(live.ID) }, err
}

// jobOfState returns the plan and the graph that match the state in a checkpoint of a carrying job. from may be nil.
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
			// The checkpoint is not known to be committed, so the views still need the instructions to convert their
			// rows.
			return job, graph, nil
		}
	}
	job, err := job.Carried()
	return job, graph, err
}

// finishCarry removes the operators that have handed over their state, once all views have taken over.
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

// withoutContinuations resets a submission to the plain plan of its SQL text, if one of its views has continued from an
// earlier query. A job that starts from scratch has no state to continue from.
func (q *Planner) withoutContinuations(ctx context.Context, s *jobmanager.Submission) error {
	if !slices.ContainsFunc(s.Graph.Operators, func(op dataflow.Operator) bool { return sqljob.IsContinued(&op) }) {
		return nil
	}
	return q.replan(ctx, s, (*sqljob.Job).Alone)
}
