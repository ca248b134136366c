package queries

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
)

// This file makes a replay prove that it gets all records that the old reader has had. The checks of replay.go ask an
// input beforehand, and miss what it has lost without a trace.
//
// Invariant: the source of a rebuild has the spec.ExpectOption until its outputs are published, unless the user has
// named them all in --lose-history or only the newest record of each key matters. It fails before it has caught up, so
// nothing is published.

// expectCounts gives a scan of a submission the counts of the scan that it replaces, which is in the graph before.
func (r *Rereads) expectCounts(
	s *jobmanager.Submission, before *dataflow.Graph, scan change.Reread, tables ...string,
) error {
	source := s.Graph.Operator(dataflow.OperatorID(scan.Scan))
	counter, counts := r.q.Datasets.Source(source.Connector.Kind).(spec.Counter)
	was := before.Operator(dataflow.OperatorID(scan.Replaces))
	guarded := slices.ContainsFunc(tables, func(table string) bool { return !r.q.History.mayLoseHistory(s, table) })
	if !counts || !guarded || scan.ByKey || was == nil || was.Connector.Kind != source.Connector.Kind {
		return nil
	}
	// If that scan is of a rebuild that has not finished, the tables still have the rows of the one before it.
	text := expectedOf(was)
	if text == "" && r.from != nil {
		read, err := counter.Counts(Positions(r.from, was.Name))
		if err != nil || len(read) == 0 {
			return err
		}
		encoded, _ := json.Marshal(read) // numbers cannot fail
		text = string(encoded)
	}
	s.Graph.Operators = slices.Clone(s.Graph.Operators)
	setExpected(s.Graph.Operator(source.Name), text)
	return nil
}

// expectedOf returns the spec.ExpectOption of an operator, which may be nil.
func expectedOf(op *dataflow.Operator) string {
	if op == nil || op.Connector == nil {
		return ""
	}
	return op.Connector.Options[spec.ExpectOption]
}

// setExpected sets the spec.ExpectOption of an operator, or removes it if text is empty.
func setExpected(op *dataflow.Operator, text string) {
	if expectedOf(op) == text {
		return
	}
	op.Connector = new(*op.Connector)
	op.Connector.Options = maps.Clone(op.Connector.Options)
	if op.Connector.Options[spec.ExpectOption] = text; text == "" {
		delete(op.Connector.Options, spec.ExpectOption)
	}
}
