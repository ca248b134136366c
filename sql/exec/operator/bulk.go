package operator

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A join, an aggregate or a top-n whose state spills may sort its input by key, and process it in bulk before the next
// barrier. That delays its results, and reorders those of different keys. It is allowed only where neither can be seen:
// all its rows end in views that retract, on paths where neither their order nor the watermark matters.
//
// A view that only appends is left out, because its readers may derive a watermark from the order of its rows.

// bulkNodes returns the nodes for which that holds.
func bulkNodes(p *plan.Plan) map[*plan.Node]bool {
	return allowedByReaders(p, func(n *plan.Node, bulk bool) bool {
		_, isView := n.Op.(plan.Materialize)
		return (isView || bulk) && ignoresOrder(n)
	})
}

// ignoresOrder reports whether a node has the same result at a barrier for any order of the rows before it.
func ignoresOrder(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Project, plan.Filter, plan.Expect, plan.Union, plan.Explode, plan.Unnest, plan.Join, plan.Seed:
		return true
	case plan.Contenders: // the top-n behind it decides
		return true
	case plan.TopN:
		return op.Window == nil && op.Ties == plan.ByValues
	case plan.Aggregate:
		needsOrder := func(c plan.Call) bool { return !slices.Contains(commutative, c.Function) }
		return op.Window == nil && !slices.ContainsFunc(op.Calls, needsOrder)
	case plan.Materialize:
		return n.Mode == plan.Retract && op.Continued == nil && n.Inputs[0].VolatileColumns() == nil
	}
	return false
}

// commutative are aggregate functions for which the order of the values changes nothing but rounding.
var commutative = []string{
	"count", "sum", "avg", "min", "max", "min_by", "max_by", "bit_and", "bit_or", "bit_xor",
	"var_pop", "var_samp", "stddev_pop", "stddev_samp", "covariance",
}

// SorterFor returns stream.KeyedSpec.NewSorter for a node with some key columns and at most two inputs.
func SorterFor[T any](
	b *Builder, n *plan.Node, keys []int, codec func() BulkCodec[T],
) func(string) stream.RowSorter[T] {
	if !b.bulk[n] || len(keys) == 0 {
		return nil
	}
	return func(dir string) stream.RowSorter[T] {
		s := &bulkSorter[T]{codecs: [2]BulkCodec[T]{codec(), codec()}}
		s.Dir = dir
		return s
	}
}
