package queries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
)

// This file handles materialized views that are renamed, or that move from one SQL job to another. A renamed view keeps
// its state. A moved view has no state in its new job, which must rebuild it from its inputs.
//
// Invariant: a move loses no rows unless the user agrees with --lose-history. The old job's checkpoints are not needed
// to check that: the view's table stores the source positions that its rows reflect, and these show whether the inputs
// can still be replayed.

// alignNames returns the next and the previous version of a job, changed so that both use the same name for each
// renamed table. If a stopped job resumes, it also drops the state of the views that another job has written since.
func (q *Planner) alignNames(
	ctx context.Context, s *jobmanager.Submission, next, previous *sqljob.Job,
) (_, _ *sqljob.Job, err error) {
	previous = previous.WithTables(func(table string) string {
		now := q.Datasets.ValueFor(s.Renamed, table)
		if now != "" {
			return now
		}
		return table
	}, func(view string) bool {
		writer := dataflow.Pipeline(q.Datasets.ValueFor(s.Moved, view))
		stale := writer != "" && writer != s.Pipeline && q.Jobs.Live(s.Pipeline) == nil
		s.DropsStale = s.DropsStale || stale
		return stale
	})
	next, err = next.Following(previous)
	return next, previous, err
}

// CheckMoved examines the views of a submission that replace the rows of another job, or those of a removed view. It
// corrects their entries in s.Changes, and refuses to lose history without consent.
func (q *Planner) CheckMoved(ctx context.Context, s *jobmanager.Submission) error {
	writers := map[string]string{}
	maps.Copy(writers, s.Moved)
	// A view that looks new may find a table that a removed view has left.
	for _, c := range s.Changes {
		if !c.View || c.Way != model.WayCreate || q.Datasets.ValueFor(s.Moved, c.Name) != "" {
			continue
		}
		if inputs, err := q.storedInputs(ctx, s, c.Name); inputs != nil || err != nil {
			writers[c.Name] = string(s.Pipeline)
		}
	}
	if len(writers) == 0 {
		return nil
	}
	before, err := q.graphBefore(ctx, s, "")
	errs := []error{err}
	for _, name := range slices.Sorted(maps.Keys(writers)) {
		sinks := q.Datasets.WritersOf(&s.Graph, name)
		if len(sinks) != 1 || sinks[0].Connector.Kind != view.Kind ||
			before != nil && before.Operator(sinks[0].Name) != nil {
			continue
		}
		i := slices.IndexFunc(s.Changes, func(c model.OutputChange) bool { return q.Datasets.SameTable(c.Name, name) })
		if i < 0 {
			i, s.Readers = len(s.Changes), append(s.Readers, q.appendReaders([]string{name})...)
			s.Changes = append(s.Changes, model.OutputChange{Name: name, View: true, After: new(model.OutputVersion)})
		}
		c := &s.Changes[i]
		if c.Before == nil {
			errs = append(errs, q.checkReplacement(ctx, s, sinks[0].Name, writers[name], c))
		}
	}
	return q.Secrets.HideError(errors.Join(errs...))
}

// checkReplacement classifies the change of one moved view as a rebuild or as a loss of history. It returns an error
// for a loss that the user has not agreed to. writer is the pipeline that wrote the view before.
func (q *Planner) checkReplacement(
	ctx context.Context, s *jobmanager.Submission, sink dataflow.OperatorID, writer string, c *model.OutputChange,
) error {
	c.ReplacesRows = true
	only, err := q.History.isOnlyCopy(ctx, s, sink)
	if err != nil || c.Way == model.WayDerive && !only {
		return err
	}
	c.Way, c.Why, c.Notes = model.WayRebuild, "it moves here from the job "+writer, nil
	if writer == string(s.Pipeline) {
		c.Why = "the job no longer has its state"
	}
	gap, err := q.findHistoryGap(ctx, s, sink, c.Name, map[string]bool{})
	switch {
	case err != nil || gap == "" && !only:
		return err
	case gap == "": // its present inputs are complete, so the new rows are exact
		gap = "it has rows from before an earlier change, whose records cannot be replayed"
	default:
		c.Exceptions = []coverage.Exception{{Cause: coverage.MissingInput, Reason: gap}}
		c.Coverage = new(coverage.Record{Exceptions: c.Exceptions}.Coverage())
	}
	c.Way = model.WayLoseHistory
	c.Loses = append(c.Loses, "the rows of the records that are gone, because "+gap)
	// The user has confirmed a plan in which this view lost nothing.
	if planned, ok := s.Ways[c.Name]; ok && c.Way.Worse(planned) {
		return fmt.Errorf("%s would now lose history, because %s: run the command again", c.Name, gap)
	}
	if q.History.mayLoseHistory(s, c.Name) {
		return nil
	}
	return fmt.Errorf("%s must be rebuilt because %s, and would lose rows for good because %s: "+
		"leave it as it is and give the new result another name, or accept the loss with --lose-history %[1]s",
		c.Name, c.Why, gap)
}

// findHistoryGap describes the records that a stored view reflects and that the sources of a sink could not read again.
// It returns "" if there are none. It recurses into the views that the stored view has read, because the new query may
// read their inputs directly.
func (q *Planner) findHistoryGap(
	ctx context.Context, s *jobmanager.Submission, sink dataflow.OperatorID, table string, seen map[string]bool,
) (gap string, err error) {
	seen[table] = true
	inputs, err := q.storedInputs(ctx, s, table)
	for _, in := range inputs {
		sources := sqljob.SourcesReading(s.Graph.Operator(sink), in.Connector, in.Datasets)
		if sources == nil && in.Connector == delta.Kind && len(in.Datasets) == 1 && !seen[in.Datasets[0]] {
			if gap, err = q.findHistoryGap(ctx, s, sink, in.Datasets[0], seen); gap != "" || err != nil {
				return gap, err
			}
		}
		for _, source := range sources {
			scan := change.Reread{Scan: source, Table: optimize.BaseName(source), Twin: in.Name, Replaces: in.Name}
			found, err := (&Rereads{q: q, from: manifestOf(in)}).examine(ctx, s, scan)
			if found.Missing != "" || err != nil {
				return scan.Table + " cannot be replayed: " + found.Missing, err
			}
		}
	}
	return "", err
}

// manifestOf wraps the stored positions of an input in a synthetic checkpoint, which is the form that Rereads needs.
func manifestOf(in stored.Input) *checkpoint.Manifest {
	var state dataflow.OpState
	for _, split := range in.Splits {
		position := append(split.Bytes, split.Position...)
		state.Splits = append(state.Splits, dataflow.SplitState{Split: split.Name, Position: position})
	}
	operators := map[dataflow.OperatorID]dataflow.OpState{dataflow.OperatorID(in.Name): state}
	return &checkpoint.Manifest{Parts: []dataflow.Part{{Operators: operators}}}
}

// hasOwnHistory implements change.Observer.HasOwnHistory. It reports whether a view that moves into the job with the graph
// g may reflect records that the job's state has not seen. A view that reads only that job's own outputs cannot.
func (q *Planner) hasOwnHistory(ctx context.Context, s *jobmanager.Submission, g *dataflow.Graph, table string) bool {
	writer := q.Datasets.ValueFor(s.Moved, table)
	if writer == "" || writer == string(s.Pipeline) {
		return false
	}
	inputs, err := q.storedInputs(ctx, s, table)
	return err != nil || slices.ContainsFunc(inputs, func(in stored.Input) bool {
		return in.Connector != delta.Kind || len(in.Datasets) != 1 || q.Datasets.WritersOf(g, in.Datasets[0]) == nil
	})
}

// storedInputs returns the positions that a view reflects, or nil if it has no rows of a job.
func (q *Planner) storedInputs(ctx context.Context, s *jobmanager.Submission, table string) ([]stored.Input, error) {
	store, err := q.Datasets.StoreOfTable(ctx, cmp.Or(q.Datasets.ValueFor(s.Places, table), table))
	if store == nil {
		return nil, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true})
	if err != nil {
		return nil, err
	}
	record, err := stored.RecordOf(t.Latest())
	if record == nil {
		return nil, err
	}
	return record.ReadInputs(ctx, store)
}
