package queries

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/protocol"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// This file has the tuner, which chooses the checkpoint interval of an SQL job, the order of its joins and the layout
// of its aggregates. None of these choices changes the job's rows. Nodes that already have state are left as they are.

// plans is what a tuner needs of the Planner.
type plans interface {
	Open(ctx context.Context, sum string) (*sqljob.Job, error)
	authorizePlan(context.Context, *jobmanager.Submission, *sqljob.Job) error
}

// A tuner chooses how an SQL job runs.
type tuner struct {
	plans           plans
	live            func(dataflow.Pipeline) *fsm.Job
	versions        protocol.Gate
	datasets        *datasets.Resolver
	defaultInterval time.Duration // between the checkpoints of a job without goals
}

// applyFreshnessGoals sets the checkpoint interval of an SQL job, whose request names none, from the freshness goals of its
// views. An upgrade that leaves the goals alone keeps the interval, which a project or a user may have chosen.
func (t tuner) applyFreshnessGoals(ctx context.Context, s *jobmanager.Submission, next *sqljob.Job) error {
	interval := &s.Options.Checkpoint.Interval
	live := t.live(s.Pipeline)
	if live != nil {
		previous, err := t.plans.Open(ctx, live.PackHash) // PlanUpgrade decides whether the job can do without it
		if err != nil || previous != nil && maps.Equal(previous.Freshness, next.Freshness) {
			return nil
		}
		if previous != nil {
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

// optimizeNew chooses how the nodes run that start without state. The job has the same rows without that.
func (t tuner) optimizeNew(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	if len(s.State) > 0 { // it is for the operators of the submitted plan
		return job
	}
	job = t.orderJoins(ctx, s, job, previous)
	grouped, err := job.WithGroupIDs(previous)
	if err == nil && grouped != job {
		err = t.versions.Require(ctx, control.GroupIDs, "keep row ids in aggregates")
	}
	if err != nil {
		t.datasets.Log.Warn("new views keep their row ids apart from their groups", "pipeline", s.Pipeline, "error", err)
		return job
	}
	return grouped
}

// orderJoins is Job.OrderJoins with the statistics of the lake, which are read only if the submitter may run the job.
// The written order has the same rows, so an error is only logged.
func (t tuner) orderJoins(ctx context.Context, s jobmanager.Submission, job, previous *sqljob.Job) *sqljob.Job {
	root := sync.OnceValues(func() (string, error) {
		if err := t.versions.Require(ctx, control.JoinOrders, "reorder joins"); err != nil {
			return "", err
		}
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
