package queries

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// This file defines the tuner, which makes the performance choices for a submitted SQL job: its checkpoint interval,
// the order of its joins, the state layout of its aggregates, and the nodes that are balanced.
//
// Invariants: the order of joins and the state layout do not change the job's results, so a failure to optimize them is
// only logged. Operators that already have state are left as they are, so that their state can still be restored.

// plans is what a tuner needs of the Planner.
type plans interface {
	Open(ctx context.Context, sum string) (*sqljob.Job, error)
	authorizePlan(context.Context, *jobmanager.Submission, *sqljob.Job) error
}

// A tuner chooses how an SQL job runs.
type tuner struct {
	plans           plans
	live            func(dataflow.Pipeline) *fsm.Job
	datasets        *datasets.Resolver
	defaultInterval time.Duration // between the checkpoints of a job without goals
}

// applyFreshnessGoals derives the checkpoint interval of an SQL job from the freshness goals of its views. It is called
// if the request sets no interval. An upgrade that does not change the goals keeps the interval, which a project or a
// user may have chosen.
func (t tuner) applyFreshnessGoals(ctx context.Context, s *jobmanager.Submission, next *sqljob.Job) error {
	interval := &s.Options.Checkpoint.Interval
	live := t.live(s.Pipeline)
	if live != nil {
		// If the previous pack cannot be opened, PlanUpgrade decides whether that is an error.
		previous, err := t.plans.Open(ctx, live.PackHash)
		if err != nil || previous != nil && maps.Equal(previous.Freshness, next.Freshness) {
			return nil
		}
		if previous != nil {
			// The goals have changed, so the old interval must not be inherited, even if no goal is left.
			*interval = t.defaultInterval
		}
	}
	if next.Freshness == nil {
		return nil
	}
	outputs, err := lineage.OfJob(next, nil)
	choices, _ := freshness.Solve([]freshness.Job{{Outputs: outputs}})
	if choices != nil {
		*interval = choices[0].Interval
	}
	return err
}

// optimizeNew optimizes the operators of a job that previous does not have, which start without state.
func (t tuner) optimizeNew(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	if len(s.State) > 0 { // bootstrapped state is meant for the operators of the submitted plan
		return job
	}
	job = t.balance(ctx, s, t.orderJoins(ctx, s, job, previous), previous)
	grouped, err := job.WithGroupIDs(previous)
	if err != nil {
		t.datasets.Log.Warn("new views keep their row ids apart from their groups", "pipeline", s.Pipeline, "error", err)
		return job
	}
	return grouped
}

// balance is sqljob.Balance for a job that has several subtasks, or may get them by autoscaling.
func (t tuner) balance(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	if scales := s.Options.Autoscale; s.Parallelism <= 1 && (scales == nil || scales.Max == 1) {
		return job
	}
	balanced, err := sqljob.Balance(job, previous)
	if err != nil {
		t.datasets.Log.Warn("one subtask may get most of the work", "pipeline", s.Pipeline, "error", err)
		return job
	}
	return balanced
}

// orderJoins is Job.OrderJoins with the table statistics of the lake, which are read only if the submitter may run the
// job. After an error, the joins keep the order of the SQL text.
func (t tuner) orderJoins(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	root := sync.OnceValues(func() (string, error) {
		if err := t.plans.authorizePlan(ctx, &s, job); err != nil {
			return "", err
		}
		return t.datasets.Lake()
	})
	lake := func(context.Context) (string, error) { return root() }
	warn := func(err error) { t.datasets.Log.Warn("joins are not reordered", "pipeline", s.Pipeline, "error", err) }
	ordered, err := job.OrderJoins(previous, sqljob.StatisticsOf(ctx, t.datasets.Connectors().LakeStores(), lake, warn))
	if err != nil {
		warn(err)
		return job
	}
	return ordered
}
