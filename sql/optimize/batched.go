package optimize

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// batchedWatermark returns the last watermark below a node that has Spark's rules, or the zero value.
func batchedWatermark(n *plan.Node) plan.Watermark {
	for _, below := range slices.Backward(newGraph([]*plan.Node{n}).nodes) {
		if op, ok := below.Op.(plan.Watermark); ok && op.Batched {
			return op
		}
	}
	return plan.Watermark{}
}

// batchedFirstRow returns Spark's deduplication under a watermark in place of a top-n, or nil.
func batchedFirstRow(n *plan.Node, op plan.TopN) *plan.Node {
	in, first := n.Inputs[0], plan.FirstRow{Partition: op.Partition, Order: op.Order}
	if op.N != 1 || op.Rank || !first.Fits(in) {
		return nil
	}
	w := batchedWatermark(in)
	if !w.Batched || in.TimeOf(op.Order[0].Column) != plan.ProcessingTime || op.Order[0].Descending {
		return nil
	}
	first.Time = in.EventTime()
	key := slices.IndexFunc(op.Partition, func(name string) bool { return in.TimeOf(name) == plan.EventTimeKind })
	switch {
	case w.ExpiresKeys && first.Time == "":
		refuse(n, "a deduplication within the watermark needs the column that has the watermark: select it too")
	case w.ExpiresKeys:
		first.Expires, first.Within = true, in.WatermarkDelay()
	case key >= 0:
		first.Expires, first.Time = true, op.Partition[key]
	}
	return numbered(with(n, first, in), op)
}
