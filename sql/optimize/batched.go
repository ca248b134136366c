package optimize

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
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

// towardsWatermark returns a condition on the computed columns of a projection as one on its input, if that brings it
// nearer to a watermark with Spark's rules. Otherwise it returns nil.
func towardsWatermark(n *plan.Node, condition *expr.Expr) *expr.Expr {
	op, ok := n.Op.(plan.Project)
	if !ok || !projectsBatchedWatermark(n) {
		return nil
	}
	moved := plan.Substitute(condition, func(name string) *expr.Expr {
		value, t := op.Value(name), n.Schema.Fields[n.Schema.Index(name)].Type
		if value.Op == "lit" || t.Kind == column.KindDecimal { // the type of a result depends on whether this is a column
			return expr.CastTo(value, t)
		}
		return value
	})
	if moved == nil || moved.Volatile() || len(moved.Externals()) > 0 || len(moved.Format()) > longestInlined {
		return nil
	}
	return moved
}

func projectsBatchedWatermark(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Project, plan.Filter:
		return projectsBatchedWatermark(n.Inputs[0])
	case plan.Watermark:
		return op.Batched
	}
	return false
}
