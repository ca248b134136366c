package queries

import (
	"context"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// This file supports an apply (the deployment of a project) that changes tables which other jobs read. It finds the
// tables that a submission changes as soon as it starts, so that their readers can be suspended first. It also finds
// the sources that can no longer continue from their checkpointed positions. It changes nothing itself.

// ChangedAtOnce returns the tables that a submission may change as soon as it starts. It omits staged views, which are
// rebuilt in the background and change only when they are published.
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

// OperatorsOf returns the sources and sinks of a graph that read or write one of the named datasets.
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

// A followChecker is a source driver whose table can change in such a way that a reader cannot continue.
type followChecker interface {
	// CanFollow reports whether a reader with some positions can get to the table's newest version.
	CanFollow(ctx context.Context, env spi.Env, read []dataflow.SplitState) (bool, error)
}

// stuckSources returns the function for change.Observer.Stuck, which reports whether a source cannot get from its position
// in a checkpoint to the newest version of its table. It returns nil if there is no checkpoint.
func (q *Planner) stuckSources(
	ctx context.Context, s *jobmanager.Submission, from *checkpoint.Manifest,
) func(source, changes string) (bool, error) {
	if from == nil {
		return nil
	}
	before := &jobmanager.Submission{Request: s.Request, Pipeline: s.Pipeline, Graph: from.Plan.Graph, Places: s.Places}
	return func(source, changes string) (bool, error) {
		op := before.Graph.Operator(dataflow.OperatorID(source))
		if op == nil || op.Connector == nil {
			return false, nil
		}
		driver, ok := q.Datasets.Source(op.Connector.Kind).(followChecker)
		env, err := q.Datasets.Env(before, op.Name)
		if !ok || err != nil {
			return false, err
		}
		if changes != "" {
			env.Connector.Options = maps.Clone(env.Connector.Options)
			env.Connector.Options["changes"] = changes
			delete(env.Connector.Options, spec.NewRowsOption)
		}
		follows, err := driver.CanFollow(ctx, env, Positions(from, op.Name))
		return !follows, q.Secrets.HideError(err)
	}
}

// followsStoppedJob reports whether the rows of a sink come, through any number of tables, from a job that was stopped
// or has failed, and that can resume or is just resuming.
func (q *Planner) followsStoppedJob(g *dataflow.Graph, sink dataflow.OperatorID) bool {
	jobs, seen := map[dataflow.Pipeline]*fsm.Job{}, map[string]bool{}
	for _, job := range q.Jobs.Jobs() {
		jobs[job.Pipeline] = q.Jobs.Last(job.Pipeline)
	}
	tables := followedTables(g, sink)
	for i := 0; i < len(tables); i++ {
		if seen[tables[i]] {
			continue
		}
		seen[tables[i]] = true
		stopped, runs := false, false // a job that runs may have taken the table over
		for name, j := range jobs {
			if j == nil || j.UntilIdle || j.Phase == fsm.Canceled || q.Jobs.Drained(name) ||
				q.Datasets.InputsEnd(&j.Graph) {
				continue
			}
			for _, writer := range q.Datasets.WritersOf(&j.Graph, tables[i]) {
				reports := q.reportsProgress(j)
				stopped, runs = stopped || !reports, runs || reports
				tables = append(tables, followedTables(&j.Graph, writer.Name)...)
			}
		}
		if stopped && !runs {
			return true
		}
	}
	return false
}

// reportsProgress reports whether the readers of a job's tables know that it runs, which they learn from its first
// checkpoint. That is not awaited if it comes only on demand.
func (q *Planner) reportsProgress(j *fsm.Job) bool {
	info, _ := q.Jobs.Job(string(j.ID)) // a job that is gone has no checkpoint
	committed := slices.ContainsFunc(info.Own(), func(e fsm.EpochRecord) bool { return e.Finished })
	return !j.Phase.Terminal() && (committed || j.Options.Checkpoint.Interval < 0)
}

// followedTables returns the tables of the lake whose commits the query of a sink follows.
func followedTables(g *dataflow.Graph, sink dataflow.OperatorID) (tables []string) {
	upstream := g.Upstream(sink)
	for _, op := range g.Operators {
		reads := op.Kind == dataflow.KindSource && op.Connector != nil && op.Connector.Kind == delta.Kind
		if reads && upstream[op.Name] {
			tables = append(tables, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return tables
}
