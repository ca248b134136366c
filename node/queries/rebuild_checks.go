package queries

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
)

// This file checks whether a job may start from scratch to rebuild its tables. Such a job reads all its input again, so
// it must neither duplicate nor lose rows:
//
//   - Each sink must be able to replace the rows of its table, and must be that table's only writer. Dead-letter queues
//     are exempt.
//   - Each source must still have the records that the job has read, unless the user accepts the loss.

// otherWriter returns another pipeline whose job writes a table, or "". If ended is set, terminated jobs count too,
// apart from replays of dead letters, which write for another job.
func (r rebuild) otherWriter(table string, ended bool) dataflow.Pipeline {
	for _, j := range r.q.Jobs.Jobs() {
		include := j.Pipeline != r.last.Pipeline && (ended && !api.IsReplay(j.Pipeline) || !j.Phase.Terminal())
		if include && r.q.Datasets.WritersOf(&j.Plan.Graph, table) != nil {
			return j.Pipeline
		}
	}
	return ""
}

// keepsDeadLetters reports whether a sink is a dead-letter queue whose rows are not replaced, because it is not a Delta
// table or is shared with other jobs, or because the rebuild is partial.
// It gets the job's dead letters a second time, as when a view is rebuilt.
func (r rebuild) keepsDeadLetters(op *dataflow.Operator) bool {
	table := datasets.TableOf(op)
	return model.IsQueue(op) && (table == "" || r.isPartial() || r.otherWriter(table, true) != "")
}

// checkOutputs calls checkOutput for each sink of a submission.
func (r rebuild) checkOutputs(ctx context.Context, s *jobmanager.Submission) error {
	var outputs datasets.Checks
	for _, op := range sinksOf(&s.Graph) {
		outputs.Add(func() error { return r.checkOutput(ctx, s, op) })
	}
	return outputs.Run()
}

// checkOutput returns an error if a sink prevents its job from starting from scratch.
func (r rebuild) checkOutput(ctx context.Context, s *jobmanager.Submission, op *dataflow.Operator) error {
	q, table := r.q, datasets.TableOf(op)
	isNamed := func(named string) bool { return q.Datasets.SameTable(named, table) }
	switch {
	case r.keepsDeadLetters(op), r.forced && table == "":
		return nil
	case table == "":
		return fmt.Errorf("its %s sink %q is not a Delta table, and would get all rows twice: move that output to a job of its own", op.Connector.Kind, op.Name)
	case !model.IsQueue(op) && !slices.ContainsFunc(r.Tables, isNamed):
		return fmt.Errorf("it also writes %s: rebuild that table too", table)
	case op.Connector.Kind == view.Kind:
		return nil
	}
	writers := q.Datasets.WritersOf(&s.Graph, table)
	if writers[0] != op {
		return fmt.Errorf("its sinks %q and %q both write %s, and each would replace the rows of the other: write the table with one sink", writers[0].Name, op.Name, table)
	}
	other := r.otherWriter(table, false)
	if other != "" {
		return fmt.Errorf("the job %s writes %s too, and its rows would be lost: give each job a table of its own", other, table)
	}
	env, err := q.Datasets.Env(s, op.Name)
	if err != nil {
		return err
	}
	return driver.CheckReplacing(ctx, urlstore.Open, env)
}

// checkInputs refuses a submission if one of its sources cannot give it all the rows that the pipeline has read.
// from is the last checkpoint, or nil.
func (r rebuild) checkInputs(ctx context.Context, s *jobmanager.Submission, from *checkpoint.Manifest) error {
	before := &r.last.Graph
	if from != nil {
		before = &from.Plan.Graph
	}
	rereads := &Rereads{q: r.q, from: from}
	results := slices.DeleteFunc(slices.Clone(r.Tables), func(table string) bool {
		return slices.ContainsFunc(r.q.Datasets.WritersOf(&s.Graph, table), model.IsQueue)
	})
	job, _ := r.q.Open(ctx, s.PackHash) // nil for another kind of job
	var scans []change.Reread
	for _, op := range s.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		twin := r.q.previousSourceOf(op, before)
		scan := change.Reread{Scan: string(op.Name), Table: optimize.BaseName(string(op.Name)), Twin: twin, Replaces: twin}
		// A snapshot is as good as a replay if only the newest record of each key matters. An SQL job knows that for
		// each scan. For other jobs it holds if all sinks upsert.
		scan.ByKey = !slices.ContainsFunc(s.Graph.Operators, appendsToTable)
		if job != nil {
			scan.ByKey = !job.NeedsHistory(scan.Scan)
		}
		if err := rereads.expectCounts(s, before, scan, results...); err != nil {
			return err
		}
		scans = append(scans, scan)
	}
	var inputs datasets.Checks
	for _, scan := range scans {
		inputs.Add(func() error {
			err := rereads.checkReplay(ctx, s, scan, results...)
			if err != nil && (!isUnread(err) || !r.hasOnlyRowsOfRun(results)) {
				return fmt.Errorf("the job %s needs all rows of its source %q again, which cannot be replayed: %w",
					s.Pipeline, scan.Table, err)
			}
			return rereads.checkConsent(ctx, s, scan, results...)
		})
	}
	return inputs.Run()
}

// hasOnlyRowsOfRun reports whether all rows that jobs have written to some tables come from records that the positions
// of the last job account for. The tables then lack the records that were gone before it began.
func (r rebuild) hasOnlyRowsOfRun(tables []string) bool {
	records := coverageBySink(&r.last.Graph)
	return !slices.ContainsFunc(tables, func(table string) bool {
		writers := r.q.Datasets.WritersOf(&r.last.Graph, table)
		return len(writers) != 1 || records[string(writers[0].Name)].Origin == nil || r.otherWriter(table, true) != ""
	})
}

// appendsToTable reports whether an operator is a sink that may keep several records of one key.
func appendsToTable(op dataflow.Operator) bool {
	isResult := op.Kind == dataflow.KindSink && op.Connector != nil && !model.IsQueue(&op)
	return isResult && op.Connector.Options["upsert_key"] == ""
}

// LastCheckpoint returns a job's newest checkpoint, or nil if none is kept.
func (q *Planner) LastCheckpoint(ctx context.Context, id dataflow.JobID) (*checkpoint.Manifest, error) {
	info, err := q.Jobs.Job(string(id))
	if err != nil || len(info.Epochs) == 0 {
		return nil, err
	}
	at, err := q.Jobs.Source(ctx, info.Pipeline, info.Epochs[len(info.Epochs)-1].Epoch)
	if err != nil {
		return nil, err
	}
	return at.Manifest, nil
}

// previousSourceOf returns the source of an earlier graph that has read the same input as source, or "" if the input is
// new. It prefers a source of the same name.
func (q *Planner) previousSourceOf(source dataflow.Operator, before *dataflow.Graph) string {
	twin := ""
	for _, was := range before.Operators {
		if was.Kind != dataflow.KindSource || !q.readsSame(was, source) {
			continue
		}
		if twin == "" || was.Name == source.Name {
			twin = string(was.Name)
		}
	}
	if twin == "" && before.Operator(source.Name) != nil { // the same source, with other topics or paths
		twin = string(source.Name)
	}
	return twin
}

// readsSame reports whether two sources have the same input.
func (q *Planner) readsSame(a, b dataflow.Operator) bool {
	connectors := q.Datasets.Connectors()
	return a.Connector.Kind == b.Connector.Kind && slices.Equal(connectors.Datasets(a), connectors.Datasets(b))
}
