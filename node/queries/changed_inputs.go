package queries

import (
	"context"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// This file helps a job whose input tables change in a project's apply. It finds the tables that a submission changes
// at once, and the sources that can no longer follow their tables.

// ChangedAtOnce returns the tables that a submission may change when it starts. A staged view changes later.
func ChangedAtOnce(s *jobmanager.Submission) (tables []string) {
	staged := map[string]bool{}
	for _, op := range s.Graph.Operators {
		table := datasets.TableOf(&op)
		if table != "" {
			tables, staged[table] = append(tables, table), staged[table] || sqljob.IsStaged(&op)
		}
	}
	return slices.DeleteFunc(tables, func(table string) bool { return staged[table] })
}

// OperatorsOf returns the sources and sinks of some datasets.
func (q *Planner) OperatorsOf(g *dataflow.Graph, names []string) (all []dataflow.OperatorID) {
	for _, op := range g.Operators {
		for _, d := range lineage.OfOperator(op, q.Datasets.Connectors()) {
			if slices.Contains(names, d.String()) {
				all = append(all, op.Name)
			}
		}
	}
	return all
}

// A followChecker is a source driver whose table can change so that a reader cannot continue.
type followChecker interface {
	// CanFollow reports whether a reader with some positions can get to the table's newest version.
	CanFollow(ctx context.Context, env spi.Env, read []dataflow.SplitState) (bool, error)
}

// stuckSources returns sqljob.Facts.Stuck for a checkpoint, which may be nil.
func (q *Planner) stuckSources(
	ctx context.Context, s *jobmanager.Submission, from *checkpoint.Manifest,
) func(source string) (bool, error) {
	if from == nil {
		return nil
	}
	before := &jobmanager.Submission{Request: s.Request, Pipeline: s.Pipeline, Graph: from.Plan.Graph, Places: s.Places}
	return func(source string) (bool, error) {
		op := before.Graph.Operator(dataflow.OperatorID(source))
		if op == nil || op.Connector == nil {
			return false, nil
		}
		driver, ok := q.Datasets.Source(op.Connector.Kind).(followChecker)
		env, err := q.Datasets.Env(before, op.Name)
		if !ok || err != nil {
			return false, err
		}
		follows, err := driver.CanFollow(ctx, env, Positions(from, op.Name))
		return !follows, q.Secrets.HideError(err)
	}
}
