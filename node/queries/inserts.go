package queries

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
)

// This file handles the INSERT statements of an SQL job whose tables have to be computed again, for example because a
// query has changed. It switches their Delta sinks to replacing the table's rows instead of appending, so that no row
// is duplicated. A sink may do so only if it is the table's only writer.
//
// The file also decides how to rebuild such a table. A job that also writes outside the lake cannot start from scratch,
// because those sinks would get every row twice. It rebuilds in place: the new query runs beside the other outputs.

// versionsRead returns the function for change.Facts.VersionRead, which gives the table version that a source had
// reached at a checkpoint. It returns nil if there is no checkpoint.
func versionsRead(from *checkpoint.Manifest) func(source string) *int64 {
	if from == nil {
		return nil
	}
	return func(source string) *int64 {
		return driver.VersionRead(Positions(from, dataflow.OperatorID(source)))
	}
}

// mayReplace implements change.Observer.MayReplace. It reports whether a sink of the previous graph could replace all rows
// of its table.
func (q *Planner) mayReplace(ctx context.Context, s jobmanager.Submission, before *dataflow.Graph, sink string) bool {
	s.Graph = *before
	op := s.Graph.Operator(dataflow.OperatorID(sink))
	if op == nil || len(q.Datasets.WritersOf(before, datasets.TableOf(op))) != 1 {
		return false
	}
	r := rebuild{q: q, last: &fsm.Job{Pipeline: s.Pipeline}}
	r.Tables = []string{datasets.TableOf(op)}
	return r.checkOutput(ctx, &s, op) == nil
}

// replaceInserted switches a Delta sink to replacing its table's rows if the submission's Changes call for that.
func (q *Planner) replaceInserted(ctx context.Context, s *jobmanager.Submission) error {
	for i, op := range s.Graph.Operators {
		replaces := slices.ContainsFunc(s.Changes, func(c model.OutputChange) bool {
			return c.ReplacesRows && !c.View && c.Name == optimize.BaseName(string(op.Name))
		})
		if !replaces || op.Kind != dataflow.KindSink {
			continue
		}
		if op.Connector.Kind != delta.Kind {
			return fmt.Errorf("the sink %q must replace its rows, which it cannot do with retries: add them afterwards", op.Name)
		}
		s.Graph.Operators[i].Connector = driver.StartReplacing(*op.Connector, q.Jobs.Numbering(s.Pipeline).Epoch)
		last, former := q.Jobs.Last(s.Pipeline), q.formerWriter(s, datasets.TableOf(&op))
		if former != nil {
			last = &fsm.Job{ID: former.ID, Phase: former.Phase}
		}
		if last != nil {
			rebuild{q: q, last: last}.setOldWatermarks(ctx, s)
		}
	}
	return nil
}

// watermarkResult is driver.WatermarkResult for the new query of an INSERT and the sink of its old one. It returns ""
// for any other sink. Publishing the query too early would remove windows that the table already shows.
func (s *rebuilder) watermarkResult(op *dataflow.Operator, handles []dataflow.CommitHandle) string {
	sink, old := dataflow.OperatorID(op.Connector.Options[spec.WatermarkOfOption]), dataflow.MaxTime
	if sink == "" {
		return ""
	}
	// The comparison is with the previous checkpoint, because at the same one the old query might always be ahead.
	if s.previous != nil {
		for _, part := range s.previous.Parts {
			if st, ok := part.Operators[sink]; ok {
				old = min(old, st.Watermark)
			}
		}
	}
	return driver.WatermarkResult(handles, old)
}

// inPlaceOutputs returns the views and INSERTs that write the requested tables, if the job is an SQL job that has to
// rebuild them in place because it also writes outside the lake. Otherwise it returns nil.
func (r rebuild) inPlaceOutputs(ctx context.Context, s *jobmanager.Submission) (names []string, err error) {
	outside := slices.ContainsFunc(s.Graph.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSink && op.Connector != nil && datasets.TableOf(&op) == "" && !model.IsQueue(&op)
	})
	if !outside || r.mustRestart(s) {
		return nil, nil
	}
	job, err := r.q.Open(ctx, s.PackHash)
	if job == nil {
		return nil, err
	}
	stored, _ := job.Plan(nil) // this cannot fail for an SQL job
	ends, err := lineage.OfEndpoints(stored, job.Connectors())
	for _, table := range r.Tables {
		found := false
		for _, op := range s.Graph.Operators {
			name := optimize.BaseName(string(op.Name))
			writes := datasets.TableOf(&op) != "" && r.q.Datasets.SameTable(datasets.TableOf(&op), table) ||
				op.Kind == dataflow.KindSink && slices.Contains(ends[op.Name], lineage.Parse(table))
			if writes && op.Connector.Kind == view.Kind {
				name = op.Connector.Options[view.TableOption]
			}
			if writes && !model.IsQueue(&op) {
				names = append(names, name)
			}
			found = found || writes
		}
		if !found {
			return nil, err
		}
	}
	return names, err
}

// mustRestart reports whether the job cannot rebuild in place, because its inputs are bounded or it was drained.
func (r rebuild) mustRestart(s *jobmanager.Submission) bool {
	return r.q.Datasets.InputsEnd(&s.Graph) || !r.isLive() && r.q.Jobs.Drained(s.Pipeline)
}

// facts returns the change.Facts for a rebuild in place. It marks every input table as possibly changed, because an
// earlier step of the apply may have replaced any of them.
func (r rebuild) facts(
	ctx context.Context, s *jobmanager.Submission, next, previous *sqljob.Job, from *checkpoint.Manifest,
) change.Facts {
	facts := r.q.facts(ctx, s, next, &r.last.Graph, from)
	facts.Erases, facts.Personal = strings.HasPrefix(r.ID, ErasureID), r.Personal
	for _, read := range previous.TableReads() {
		facts.Tables = append(slices.Clip(facts.Tables), model.InputChange{Table: read.Table})
	}
	return facts
}
