package order

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// This file implements plan.Contenders, a stateless filter before an operator that needs only the rows with the
// greatest or the least value of each group. It drops a row if an earlier row of the same group in the same batch has a
// better value.
//
//	greatest value, one group:   5 3 9 7 9  =>  5 9 9
//
// The filter never drops a row that could be the best or tie with it. It may let others pass, so it only reduces the
// work of the operator behind it.

// AddContenders adds the filter.
func AddContenders(b *operator.Builder, n *plan.Node, op plan.Contenders, rows Rows) (Rows, error) {
	keys, err := n.Indexes(op.Keys)
	values, order := n.Schema.Index(op.Column), column.Order{Descending: !op.Least, NullsLast: true}
	times := -1
	var cutter plan.Cutter
	if op.Window != nil {
		times, cutter = n.Schema.Index(op.Window.Time), op.Window.Cutter()
	}
	need := make([]bool, len(n.Schema.Fields))
	for c := range need {
		need[c] = c == values || c == times || slices.Contains(keys, c)
	}
	return b.Filter(rows, n.Name, nil, func(run record.Run) ([]int32, error) {
		in := run.Pick(need)
		g := rowkey.GroupRows(in, keys)
		defer g.Release()
		// Each tumbling window has its own best rows. Rows within Margin of a window's edge all pass.
		if times >= 0 {
			g.SplitByWindow(in.Columns[times], cutter, op.Margin.Microseconds())
		}
		return g.Unbeaten(in.Columns[values], order), nil
	}), err
}
