package aggregate

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the two stages of DISTINCT in windows that emit their results once. The first is the window aggregate
// itself, for each bucket. It decides which rows are late. When the watermark closes a window, the second merges the
// accumulators of its buckets, before that watermark passes on:
//
//	bucket 3: count(DISTINCT) 2 {5, 9}, bucket 8: count(DISTINCT) 1 {4}  =>  count 2, count 1  =>  3
//
// No value of the argument that decides the bucket is in two buckets, so those values stay behind. The values of any
// other DISTINCT argument go along, and are merged as those of two slices of a sliding window are.

type slotsPane = window.Pane[string, slots]

// twoStageWindows adds the operators of a balanced window aggregate.
func (b *Builder) twoStageWindows(n *plan.Node, op plan.Aggregate, w windowing[string]) Rows {
	name, divided, keys := n.BalancingOperators()[0], op.DistinctStages()[0], len(w.keys)
	perBucket := w
	perBucket.values, _ = b.addBuckets(w.aggregation, w.values, w.late.Schema(w.aggregation.values), name, divided)
	perBucket.key = rowkey.BinaryOf(rowkey.FirstColumns(keys + 1))
	bucket := column.NewVector(bucketType)
	bucket.AppendInt(0)
	bucketBytes := len(bucket.AppendSortKey(nil, 0, column.Order{}))
	partials := stream.Map(slotPanes(perBucket, name, keys+1), name+" partials", func(p slotsPane) slotsPane {
		p.Key = p.Key[:len(p.Key)-bucketBytes]
		p.Acc.Results = slices.Clone(p.Acc.Results) // a checkpoint may be reading them
		p.Acc.alignToCalls(w.aggregation)
		for _, k := range divided {
			p.Acc.Results[k].Tail = expr.Tail{Text: p.Acc.Results[k].Text}
		}
		return p
	})

	total := *w.aggregation
	total.calls = slices.Clone(total.calls)
	for _, k := range divided {
		plain := total.calls[k].AggregateCall
		plain.Distinct = false
		f, err := expr.NewAggregate(plain)
		operator.Must(err) // it needs less of its argument than with DISTINCT
		total.calls[k].Aggregate = f
	}
	merge := func(sum *slotsPane, p slotsPane) {
		sum.Key, sum.Start, sum.End = p.Key, p.Start, p.End
		operator.Must(sum.Acc.merge(&total, &p.Acc))
	}
	// The event time of a pane is the last microsecond of its window.
	panes := stream.Windowed(stream.KeyBy(partials, func(p slotsPane) string { return p.Key }), w.name, window.Assigned,
		merge, merge, func(_ stream.Pane[string], sum slotsPane) slotsPane { return sum })
	results := func(s *slots, to []*column.Vector) error { return s.appendResults(&total, to) }
	return paneRows(w, panes.Keeps(w.signature+", of buckets"), results)
}
