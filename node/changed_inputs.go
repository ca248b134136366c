package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// waitsForApply reports whether a project's record says that the job of a pipeline waits for its step.
func (c *Cluster) waitsForApply(ctx context.Context, p dataflow.Pipeline) bool {
	all, _ := c.Projects().All(ctx) // if they cannot be read, the job runs
	for _, project := range all {
		if project.Waits(string(p)) {
			return true
		}
	}
	return false
}

// WhileChanging suspends the jobs whose projects say that they cannot follow the change of some tables, and then calls
// change. If that fails, they resume. Otherwise they wait until the apply upgrades them.
func (c *Cluster) WhileChanging(ctx context.Context, tables []string, change func() error) (err error) {
	if len(tables) == 0 {
		return change()
	}
	all, err := c.Projects().All(context.WithoutCancel(ctx))
	if err != nil && !errors.Is(err, api.Internal) { // a damaged record must not keep jobs from starting
		return err
	}
	var held []dataflow.JobID
	defer func() {
		for _, id := range held {
			if err != nil {
				c.Jobs.Continue(id)
			}
		}
	}()
	for _, project := range all {
		for _, w := range project.Waiting {
			live := c.Jobs.Live(dataflow.Pipeline(w.Job))
			changes := slices.ContainsFunc(tables, func(table string) bool { return c.datasets.SameTable(table, w.Table) })
			if !changes || live == nil || live.Phase == fsm.Suspended {
				continue
			}
			held = append(held, live.ID)
			err := c.Jobs.Hold(context.WithoutCancel(ctx), live.ID)
			if err != nil && !errors.Is(err, jobmanager.ErrNoJob) {
				return fmt.Errorf("the job %s cannot be suspended while %s changes: %w", w.Job, w.Table, err)
			}
		}
	}
	return change()
}

// changedAtOnce returns the tables that a submission may change when it starts. A staged view changes later.
func (c *Cluster) changedAtOnce(s *jobmanager.Submission) (tables []string) {
	staged := map[string]bool{}
	for _, op := range s.Graph.Operators {
		table := datasets.TableOf(&op)
		if table != "" {
			tables, staged[table] = append(tables, table), staged[table] || sqljob.IsStaged(&op)
		}
	}
	return slices.DeleteFunc(tables, func(table string) bool { return staged[table] })
}

// operatorsOf returns the sources and sinks of some datasets.
func (c *Cluster) operatorsOf(g *dataflow.Graph, names []string) (all []dataflow.OperatorID) {
	for _, op := range g.Operators {
		for _, d := range lineage.OfOperator(op, c.opts.connectors()) {
			if slices.Contains(names, d.String()) {
				all = append(all, op.Name)
			}
		}
	}
	return all
}

// A follower is a source driver whose table can change so that a reader cannot continue.
type follower interface {
	// CanFollow reports whether a reader with some positions can get to the table's newest version.
	CanFollow(ctx context.Context, env spi.Env, read []dataflow.SplitState) (bool, error)
}

// stuckSources returns sqljob.Facts.Stuck for a checkpoint, which may be nil.
func (j sqlJobs) stuckSources(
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
		driver, ok := j.c.datasets.Source(op.Connector.Kind).(follower)
		env, err := j.c.datasets.Env(before, op.Name)
		if !ok || err != nil {
			return false, err
		}
		read, err := (&rereads{c: j.c, from: from}).positions(ctx, env, source)
		if err != nil {
			return false, err
		}
		follows, err := driver.CanFollow(ctx, env, read)
		return !follows, j.c.opts.Secrets.HideError(err)
	}
}
