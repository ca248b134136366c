package frames

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// unnestWindows computes the window functions within another one as columns, because SQL takes none there.
//
//	sum(lag(a) OVER w) OVER w => sum(b) OVER w FROM (SELECT lag(a) OVER w AS b)
func (d *dataset) unnestWindows(x syntax.Expr) syntax.Expr {
	return replaceWindows(x, nil, func(outer syntax.Expr) syntax.Expr {
		return replaceWindows(outer, outer, func(inner syntax.Expr) syntax.Expr {
			if slices.ContainsFunc(d.reads(inner), named.isAlias) {
				return inner // Spark refuses that too.
			}
			return d.compute(item{x: inner}).ref()
		})
	})
}

// replaceWindows replaces the outermost window functions of an expression, other than one.
func replaceWindows(x, except syntax.Expr, by func(syntax.Expr) syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			return n
		case *syntax.Call:
			if n != except && (n.Over != nil || strings.EqualFold(n.Name.String(), "monotonically_increasing_id")) {
				return by(n)
			}
		}
		return nil
	})
}

// followsInput reports whether a window function takes the rows in the order in which they arrive.
func followsInput(window *resolve.Column) bool {
	sorts := func(k resolve.SortKey) bool { return k.Value.Reads != nil }
	return !slices.ContainsFunc(window.Def.(*resolve.WindowCall).OrderBy, sorts)
}

// numbersInput is followsInput for the functions that number the rows.
func numbersInput(window *resolve.Column) bool {
	return window.Def.(*resolve.WindowCall).Function == "row_number" && followsInput(window)
}

// followWindows gives unsorted rows the order of the last window that sorts by columns. Spark leaves them in that
// order, on which scripts rely in a later limit, dropDuplicates or last.
func (d *dataset) followWindows(outputs []output) {
	if d.streaming || d.order != nil && d.sortedBy == nil {
		return
	}
	isComputed := func(o *syntax.Order) bool { return d.lastName(o.X) == "" }
	for _, o := range outputs {
		syntax.Walk(o.x, func(n syntax.Node) bool {
			if w, ok := n.(*syntax.Window); ok && w.OrderBy != nil {
				var order []*syntax.Order
				for _, key := range w.PartitionBy {
					order = append(order, &syntax.Order{X: key})
				}
				order = append(order, w.OrderBy...)
				if !slices.ContainsFunc(order, isComputed) {
					d.order, d.sortedBy = order, w
				}
			}
			_, isQuery := n.(*syntax.Query)
			return !isQuery
		})
	}
}

// isSorted reports whether all rows have an order. After a window with partitions, only those of each have one.
func (d *dataset) isSorted() bool {
	return d.order != nil && (d.sortedBy == nil || d.sortedBy.PartitionBy == nil)
}
