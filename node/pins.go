package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// A historyKeeper is the sink driver of views.
type historyKeeper interface {
	IsOnlyCopy(context.Context, spi.Env) (bool, error)
	Pin(context.Context, spi.Env, []dataflow.CommitHandle) error
}

func (c *Cluster) mayLoseHistory(s *jobmanager.Submission, table string) bool {
	return slices.ContainsFunc(s.LoseHistory, func(named string) bool { return c.datasets.SameTable(named, table) })
}

// eachView calls f concurrently for some sinks of a submission, as far as they are those of views.
func (c *Cluster) eachView(
	s *jobmanager.Submission, sinks []dataflow.Operator, f func(historyKeeper, spi.Env) error,
) error {
	keeper, ok := c.opts.connectors().SinkDrivers()[view.Kind].(historyKeeper)
	var views datasets.Checks
	for _, op := range sinks {
		if !ok || op.Connector == nil || op.Connector.Kind != view.Kind {
			continue
		}
		views.Add(func() error {
			env, err := c.datasets.Env(s, op.Name)
			if err != nil {
				return err
			}
			return f(keeper, env)
		})
	}
	return c.opts.Secrets.HideError(views.Run())
}

// newBuilds returns the sinks of a submission that start to replace their tables, by whether it names these.
func (c *Cluster) newBuilds(s *jobmanager.Submission) (named, others []dataflow.Operator) {
	last := c.Jobs.Last(s.Pipeline)
	resumes := last != nil && !s.Fresh && !c.Jobs.LostCheckpoints(s.Pipeline)
	for _, op := range s.Graph.Operators {
		switch table := datasets.TableOf(&op); {
		case table == "", s.Restore != "", s.TakeOver && !s.Fresh:
		case resumes && last.Graph.Operator(op.Name) != nil, !s.Fresh && sqljob.IsContinued(&op):
		case c.mayLoseHistory(s, table):
			named = append(named, op)
		default:
			others = append(others, op)
		}
	}
	return named, others
}

// checkOnlyCopies refuses to replace the rows of a view that has continued, unless the submission names it. The table
// itself says so, because its job and its sources may no longer know.
func (c *Cluster) checkOnlyCopies(ctx context.Context, s *jobmanager.Submission) error {
	_, others := c.newBuilds(s)
	return c.eachView(s, others, func(keeper historyKeeper, env spi.Env) error {
		if only, err := keeper.IsOnlyCopy(ctx, env); !only {
			return err
		}
		return fmt.Errorf("%s is the only copy of its rows from before an earlier change, and they would be lost: "+
			"write the new result under another name, or accept the loss with --lose-history %[1]s",
			datasets.TableOf(s.Graph.Operator(env.Operator)))
	})
}

// pinHistory keeps what a submission gives up: the newest committed checkpoint, and the versions that all
// views of that checkpoint had then. A job that restores the checkpoint brings these back.
func (c *Cluster) pinHistory(ctx context.Context, s *jobmanager.Submission) error {
	named, _ := c.newBuilds(s)
	if named == nil && !slices.ContainsFunc(s.Changes, func(change jobmanager.OutputChange) bool {
		return change.Pinned || change.View && change.Before != nil && change.Carries != "" && change.Loses != nil
	}) {
		return nil
	}
	var handles map[dataflow.OperatorID][]dataflow.CommitHandle
	pin := func(keeper historyKeeper, env spi.Env) error { return keeper.Pin(ctx, env, handles[env.Operator]) }
	if err := c.eachView(s, named, pin); err != nil || !c.versions.Allows(ctx, control.Changes) {
		return err
	}
	at, err := c.Jobs.Pin(ctx, s.Pipeline, api.PinLasts)
	if at == nil {
		return err
	}
	old := *s
	old.Graph, handles = at.Manifest.Plan.Graph, checkpoint.HandlesOf(at.Manifest.Parts)
	return c.eachView(&old, old.Graph.Operators, pin)
}
