package queries

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// This file protects rows that cannot be computed again. A materialized view can keep its rows across a change of its
// query (it has "continued"), and may then be the only copy of the older rows.
//
// Invariant: a submission builds such a view again only if the user names it with --lose-history. A restore of earlier
// state is not checked here. The old rows are pinned first. So is the last committed
// checkpoint, for api.PinLasts, so that the user can roll back.

// checkpointPinner is what a HistoryGuard needs of the job manager.
type checkpointPinner interface {
	Last(dataflow.Pipeline) *fsm.Job
	LostCheckpoints(dataflow.Pipeline) bool
	Pin(ctx context.Context, p dataflow.Pipeline, lasts time.Duration) (*checkpoint.Source, error)
}

// A HistoryGuard keeps a submission from destroying rows that cannot be computed again.
type HistoryGuard struct {
	jobs     checkpointPinner
	datasets *datasets.Resolver
}

// A historyKeeper is the sink driver of materialized views.
type historyKeeper interface {
	IsOnlyCopy(context.Context, spi.Env) (bool, error)
	Pin(context.Context, spi.Env, []dataflow.CommitHandle) error
}

// mayLoseHistory reports whether the user has agreed to lose rows of a table.
func (h HistoryGuard) mayLoseHistory(s *jobmanager.Submission, table string) bool {
	return slices.ContainsFunc(s.LoseHistory, func(named string) bool { return h.datasets.SameTable(named, table) })
}

// eachView calls f concurrently for each of the given operators that is the sink of a view.
func (h HistoryGuard) eachView(
	s *jobmanager.Submission, sinks []dataflow.Operator, f func(historyKeeper, spi.Env) error,
) error {
	keeper, ok := h.datasets.Connectors().SinkDrivers()[view.Kind].(historyKeeper)
	var views datasets.Checks
	for _, op := range sinks {
		if !ok || op.Connector == nil || op.Connector.Kind != view.Kind {
			continue
		}
		views.Add(func() error {
			env, err := h.datasets.Env(s, op.Name)
			if err != nil {
				return err
			}
			return f(keeper, env)
		})
	}
	return h.datasets.Secrets.HideError(views.Run())
}

// newBuilds returns the sinks of a submission that start to replace their tables. named are those whose tables the user
// has listed in --lose-history.
func (h HistoryGuard) newBuilds(s *jobmanager.Submission) (named, others []dataflow.Operator) {
	last := h.jobs.Last(s.Pipeline)
	resumes := last != nil && !s.Fresh && !h.jobs.LostCheckpoints(s.Pipeline)
	for _, op := range s.Graph.Operators {
		switch table := datasets.TableOf(&op); {
		case table == "", s.Restore != "", s.TakeOver && !s.Fresh:
			// The operator writes no table, or the job restores earlier state.
		case resumes && last.Graph.Operator(op.Name) != nil, !s.Fresh && sqljob.IsContinued(&op):
			// The sink resumes with its state, or continues from an earlier query.
		case h.mayLoseHistory(s, table):
			named = append(named, op)
		default:
			others = append(others, op)
		}
	}
	return named, others
}

// CheckOnlyCopies refuses to replace the rows of a view that has continued, unless the user has agreed. It asks the
// table itself, because the job and its sources may no longer know.
func (h HistoryGuard) CheckOnlyCopies(ctx context.Context, s *jobmanager.Submission) error {
	_, others := h.newBuilds(s)
	return h.eachView(s, others, func(keeper historyKeeper, env spi.Env) error {
		if only, err := keeper.IsOnlyCopy(ctx, env); !only {
			return err
		}
		return fmt.Errorf("%s is the only copy of its rows from before an earlier change, and they would be lost: "+
			"write the new result under another name, or accept the loss with --lose-history %[1]s",
			datasets.TableOf(s.Graph.Operator(env.Operator)))
	})
}

// isOnlyCopy reports whether the view of a sink has continued.
func (h HistoryGuard) isOnlyCopy(
	ctx context.Context, s *jobmanager.Submission, sink dataflow.OperatorID,
) (only bool, err error) {
	err = h.eachView(s, []dataflow.Operator{*s.Graph.Operator(sink)}, func(k historyKeeper, env spi.Env) (err error) {
		only, err = k.IsOnlyCopy(ctx, env)
		return err
	})
	return only, err
}

// Pin retains what a submission gives up, if it loses any history: the newest committed checkpoint, and the versions
// that all views had at that checkpoint. Restoring the checkpoint then brings those versions back.
func (h HistoryGuard) Pin(ctx context.Context, s *jobmanager.Submission) error {
	named, _ := h.newBuilds(s)
	if named == nil && !slices.ContainsFunc(s.Changes, func(change jobmanager.OutputChange) bool {
		return change.Pinned || change.View && change.Before != nil && change.Carries != "" && change.Loses != nil
	}) {
		return nil
	}
	var handles map[dataflow.OperatorID][]dataflow.CommitHandle
	pin := func(keeper historyKeeper, env spi.Env) error { return keeper.Pin(ctx, env, handles[env.Operator]) }
	// Without handles, this pins the newest version of each view that is replaced. It is the only pin if there is no
	// committed checkpoint.
	if err := h.eachView(s, named, pin); err != nil {
		return err
	}
	at, err := h.jobs.Pin(ctx, s.Pipeline, api.PinLasts)
	if at == nil {
		return err
	}
	// With handles, the second pass pins the version that matches the checkpoint, in every view of that checkpoint.
	old := *s
	old.Graph, handles = at.Manifest.Plan.Graph, checkpoint.HandlesOf(at.Manifest.Parts)
	return h.eachView(&old, old.Graph.Operators, pin)
}
