package queries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
)

// This file handles a keyed INSERT into a Delta table that moves to another job. That job does not know which keys the
// old one has written, so it cannot delete those that are gone by now. It replaces the rows of the table instead, if
// its request asks for a rebuild and it can compute again all that the old job has read.

// ReplaceMoved makes those INSERTs rebuilds in s.Changes. A preview leaves the others as they are, whereas for a real
// submission they are an error, because its user has confirmed a rebuild.
func (q *Planner) ReplaceMoved(ctx context.Context, s *jobmanager.Submission, preview bool) error {
	for _, op := range s.Graph.Operators {
		name, table := optimize.BaseName(string(op.Name)), datasets.TableOf(&op)
		if s.Ways[name] != model.WayRebuild || table == "" || op.Connector.Kind != delta.Kind {
			continue
		}
		writer := q.Datasets.ValueFor(s.Moved, table)
		i := slices.IndexFunc(s.Changes, func(c model.OutputChange) bool { return c.Name == name })
		if writer == "" || i >= 0 && s.Changes[i].Way != model.WayCreate {
			continue
		}
		err := q.Secrets.HideError(q.checkTakeOver(ctx, s, &op, preview))
		if err != nil && !preview {
			return fmt.Errorf("%s was to be rebuilt, but %w: run the command again for a new plan", table, err)
		}
		if i < 0 {
			i, s.Changes = len(s.Changes), append(s.Changes, model.OutputChange{Name: name, Way: model.WayCreate})
		}
		c := &s.Changes[i]
		switch {
		case err == nil:
			c.Way, c.Why, c.ReplacesRows = model.WayRebuild, "it moves here from the job "+writer, true
		case errors.As(err, new(spec.HistoryGap)) && q.summarizes(ctx, s, op.Name):
			c.Way, c.Why = model.WayLoseHistory, err.Error()
		default:
			c.Why = err.Error()
		}
	}
	return nil
}

// summarizes reports whether a sink gets rows that combine several records. Without the older records, it would
// overwrite complete totals with partial ones.
func (q *Planner) summarizes(ctx context.Context, s *jobmanager.Submission, sink dataflow.OperatorID) bool {
	p, _ := q.planOf(ctx, s.PackHash, s.Params)
	n := nodeOf(p, sink)
	return n != nil && change.Summarizes(n)
}

// checkTakeOver returns why a sink cannot replace the rows that the former writer of its table has written.
func (q *Planner) checkTakeOver(
	ctx context.Context, s *jobmanager.Submission, sink *dataflow.Operator, preview bool,
) error {
	table := datasets.TableOf(sink)
	former := q.formerWriter(s, table)
	for _, j := range q.Jobs.Jobs() {
		stopsFirst := preview && former != nil && j.Pipeline == former.Pipeline
		if !j.Phase.Terminal() && !stopsFirst && q.Datasets.WritersOf(&j.Plan.Graph, table) != nil {
			return fmt.Errorf("the job %s writes it too", j.Pipeline)
		}
	}
	if appendsToTable(*sink) || len(q.Datasets.WritersOf(&s.Graph, table)) > 1 {
		return errors.New("it is not written by one sink with a key")
	}
	env, err := q.Datasets.Env(s, sink.Name)
	if err == nil {
		err = driver.CheckReplacing(ctx, urlstore.Open, env)
	}
	if err != nil {
		return err
	}
	var from *checkpoint.Manifest
	if former != nil {
		from, _ = q.LastCheckpoint(ctx, former.ID) // it may have been deleted
	}
	if from != nil && q.Datasets.WritersOf(&from.Plan.Graph, table) == nil {
		from = nil
	}
	switch {
	case from == nil && preview:
		return errors.New("no checkpoint says what its former job has read")
	case from == nil: // the step of that job has come first, and the plan was checked before it
		return nil
	}
	err = q.checkSameInputs(ctx, s, sink, from)
	readers := q.appendReaders([]string{table})
	if err == nil && preview && len(readers) > 0 {
		return fmt.Errorf("the job %s reads only its appends", readers[0].Pipeline)
	}
	return err
}

// checkSameInputs returns an error unless a sink gets all the input that the rows of its table had at a checkpoint.
func (q *Planner) checkSameInputs(
	ctx context.Context, s *jobmanager.Submission, sink *dataflow.Operator, from *checkpoint.Manifest,
) error {
	job, err := q.Open(ctx, s.PackHash)
	writers := q.Datasets.WritersOf(&from.Plan.Graph, datasets.TableOf(sink))
	mixed := errors.New("its rows are not known to be those of one query")
	if job == nil || len(writers) != 1 {
		return cmp.Or(err, mixed)
	}
	sources := upstreamSources(&s.Graph, sink.Name)
	for _, was := range upstreamSources(&from.Plan.Graph, writers[0].Name) {
		input := optimize.BaseName(string(was.Name))
		i := slices.IndexFunc(sources, func(op dataflow.Operator) bool { return q.readsSame(op, was) })
		if i < 0 {
			return fmt.Errorf("it no longer reads %s", input)
		}
		name, twin := string(sources[i].Name), string(was.Name)
		scan := change.Reread{Scan: name, Table: input, Twin: twin, Replaces: twin, ByKey: !job.NeedsHistory(name)}
		found, err := (&Rereads{q: q, from: from}).examineForOutput(ctx, s, scan)
		if found.Missing != "" || err != nil {
			return cmp.Or[error](err, spec.HistoryGap{Cause: input + " cannot be replayed: " + found.Missing})
		}
	}
	if coverage.Parse(writers[0].Connector.Options[coverage.Option]).Exceptions != nil {
		return mixed
	}
	return nil
}

// upstreamSources returns the sources of a sink.
func upstreamSources(g *dataflow.Graph, sink dataflow.OperatorID) []dataflow.Operator {
	upstream := g.Upstream(sink)
	return slices.DeleteFunc(slices.Clone(g.Operators), func(op dataflow.Operator) bool {
		return op.Kind != dataflow.KindSource || !upstream[op.Name]
	})
}

// formerWriter returns the newest job that has written a table which a submission takes over, or nil.
func (q *Planner) formerWriter(s *jobmanager.Submission, table string) (newest *jobmanager.Info) {
	writer := dataflow.Pipeline(q.Datasets.ValueFor(s.Moved, table))
	for _, j := range q.Jobs.Jobs() {
		if j.Pipeline == writer && q.Datasets.WritersOf(&j.Plan.Graph, table) != nil {
			newest = &j
		}
	}
	return newest
}
