package source

import (
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// This file pushes a filter down into a source, so that the source can drop JSON records before it copies the strings
// that the filter does not read. The source still checks every field:
//
//	SELECT * FROM events WHERE kind = 'click'
//
// This is only an optimization. The filter's operator stays and checks the remaining rows again, so the graph and the
// results are the same with and without it.

// prefilter returns the condition by which a source may drop records early, or nil.
func (b *Builder) prefilter(s source) *scan.Prefilter {
	// Flows, tests and samples count or show every record of the source, so only plain SQL jobs qualify.
	_, tapped := b.Taps[s.node]
	_, scans := s.node.Op.(plan.Scan)
	if !scans || !b.SQL || b.Test || tapped || b.Samples {
		return nil
	}
	consumers := operator.ReadersOf(b.Plan, s.node)
	// Nothing else may need the dropped records: no other consumer, no changelog, and no computed time column.
	if len(consumers) != 1 || s.node.Mode != plan.Append || s.Time != nil && s.Time.Value != nil {
		return nil
	}
	filter, ok := consumers[0].Op.(plan.Filter)
	// The condition is evaluated twice, so it must be deterministic and call no external function.
	if !ok || filter.Condition.Volatile() || len(filter.Condition.Externals()) > 0 {
		return nil
	}
	t, err := operator.Compile(filter.Condition, s.Columns)
	if err != nil {
		return nil // lowering the filter reports it
	}
	// Metadata columns are not fields of the record that is being decoded.
	for i, f := range s.Columns.Fields {
		if t.Reads[i] && s.isMetadata(f.Name) {
			return nil
		}
	}
	return &scan.Prefilter{Reads: t.Reads, Keep: func(in *column.Batch) ([]int32, error) {
		return t.Program.Rows(&column.Batch{Schema: s.Columns, Len: in.Len, Columns: in.Columns[:len(t.Reads)]})
	}}
}
