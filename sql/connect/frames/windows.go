package frames

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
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

// numbersInput reports whether a window function numbers the rows as they arrive, as monotonically_increasing_id does.
func numbersInput(window *resolve.Column) bool {
	return window.Def.(*resolve.WindowCall).Syntax.Over == nil
}

// number is define for an output with such a function.
func (d *dataset) number(o output) {
	if settled := d.settledOrder(); settled != nil {
		order := d.order
		d.order = settled
		d.wrapSorted()
		if order == nil {
			d.order = nil
		}
	}
	d.define(o)
	d.wrap() // before another window can change the order of the rows
}

// arrival returns a sort key for the order in which the rows arrive.
func (d *dataset) arrival() *syntax.Order {
	o := d.scope().output(as(call("monotonically_increasing_id"), "arrival"), nil)
	d.define(o)
	d.wrap()
	return &syntax.Order{X: o.columns[0].ref()}
}

// settledOrder returns an order in which the rows get the same numbers in each action, or nil if they arrive in one.
// Scripts write a table with generated keys, and then join it to look them up.
func (d *dataset) settledOrder() []*syntax.Order {
	isWindowed := func(c named) bool { return c.value != nil && shuffles(c.value) }
	if d.streaming || d.order == nil && !shuffles(d.block.Select) && !slices.ContainsFunc(d.columns, isWindowed) {
		return nil
	}
	order := slices.Clone(d.order)
	for _, c := range d.columns {
		if c.Type.Ordered() && !c.Type.IsVoid() {
			order = append(order, &syntax.Order{X: c.ref()})
		}
	}
	return order
}

// shuffles reports whether SQL loses the order of its input, and gives the rows no other.
func shuffles(root syntax.Node) (found bool) {
	syntax.Walk(root, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			return n.OrderBy == nil
		case *syntax.SetOp: // The inputs of a union follow each other.
			found = found || n.Op != "UNION" || !n.All
			return false
		case *syntax.Select:
			found = found || n.Distinct || n.GroupBy != nil
		case *syntax.Join, *syntax.Window:
			found = true
		}
		return !found
	})
	return found
}

var (
	positionalWindows = []string{"row_number", "ntile", "lag", "lead"}
	rankingWindows    = []string{"rank", "dense_rank", "percent_rank", "cume_dist", "nth_value"}
)

// needsOrder reports whether Spark refuses a function over a window without an order.
func needsOrder(c *syntax.Call) bool {
	return column.ContainsFold(positionalWindows, c.Name.String()) || column.ContainsFold(rankingWindows, c.Name.String())
}

// breakTies gives the order of the rows to a window function that depends on it, because DuckDB's sort is not stable.
//
//	sort("t"), then last(v) OVER (PARTITION BY k) => last(v) OVER (PARTITION BY k ORDER BY t ROWS BETWEEN ..)
func (d *dataset) breakTies(x syntax.Expr) syntax.Expr {
	c := *x.(*syntax.Call)
	if c.Over == nil || d.streaming {
		return x
	}
	w := *c.Over
	switch {
	case w.OrderBy == nil && w.Unit == "" && d.dependsOnOrder(&c):
		w.Unit = "ROWS"
		w.Start, w.End = &syntax.Bound{Kind: "UNBOUNDED PRECEDING"}, &syntax.Bound{Kind: "UNBOUNDED FOLLOWING"}
	case w.Unit != "ROWS" && !column.ContainsFold(positionalWindows, c.Name.String()):
		return x
	}
	known := map[string]bool{}
	isNew := func(key syntax.Expr) bool {
		written := syntax.Print(key, syntax.Spark)
		seen := known[written]
		known[written] = true
		return !seen
	}
	for _, key := range w.PartitionBy {
		isNew(key)
	}
	sorts := false
	for _, o := range w.OrderBy {
		sorts = isNew(o.X) && d.reads(o.X) != nil || sorts
	}
	if sorts && !d.isSorted() {
		return x
	}
	ties := d.order
	if !sorts && w.PartitionBy == nil {
		ties = d.settledOrder()
	}
	if ties == nil {
		ties = []*syntax.Order{d.arrival()}
	}
	for _, o := range ties {
		if isNew(o.X) {
			w.OrderBy = append(slices.Clip(w.OrderBy), o)
		}
	}
	c.Over = &w
	return &c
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
