package source

import (
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// prefilter returns the condition by which a source may drop records early, or nil. The filter's operator stays and
// decides, so the graph is the same with and without it.
//
// The steps of a flow count, sample and show every record, so only SQL jobs have one.
func (b *Builder) prefilter(s source) *scan.Prefilter {
	_, tapped := b.Taps[s.node]
	_, scans := s.node.Op.(plan.Scan)
	if !scans || !b.SQL || b.Test || tapped || b.Samples {
		return nil
	}
	consumers := operator.ReadersOf(b.Plan, s.node)
	if len(consumers) != 1 || s.node.Mode != plan.Append || s.Time != nil && s.Time.Value != nil {
		return nil
	}
	filter, ok := consumers[0].Op.(plan.Filter)
	if !ok || filter.Condition.Volatile() || len(filter.Condition.Externals()) > 0 {
		return nil
	}
	t, err := operator.Compile(filter.Condition, s.Columns)
	if err != nil {
		return nil // lowering the filter reports it
	}
	for i, f := range s.Columns.Fields {
		if t.Reads[i] && s.isMetadata(f.Name) {
			return nil
		}
	}
	return &scan.Prefilter{Reads: t.Reads, Keep: func(in *column.Batch) ([]int32, error) {
		return t.Program.Rows(&column.Batch{Schema: s.Columns, Len: in.Len, Columns: in.Columns[:len(t.Reads)]})
	}}
}
