package operator

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file decides which nodes of a plan may use bulk processing. When the state of a join, an aggregate or a top-n
// is large, random access to it is slow. The operator may then sort its input by key, and process it key by key
// before the next checkpoint barrier (see bulk_sorter.go).
//
// That delays results, and reorders those of different keys. So it is allowed only where nobody can observe either: all
// output of the node must end in materialized views with retractions, on paths where neither the order of rows nor the
// watermark matters. An append-only view does not qualify, because its readers may derive a watermark from the order of
// its rows.

// UnorderedNodes returns the nodes whose rows may reach their readers in any order between two barriers. They may use
// bulk processing.
func UnorderedNodes(p *plan.Plan) map[*plan.Node]bool {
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
	case plan.Contenders: // it only filters candidates for the top-n that follows, which is checked itself
		return true
	case plan.TopN:
		return op.Window == nil && op.Ties == plan.ByValues
	case plan.Aggregate:
		return op.Window == nil && Commutes(op)
	case plan.Materialize:
		return n.Mode == plan.Retract && op.Continued == nil && n.Inputs[0].VolatileColumns() == nil
	}
	return false
}

// Commutes reports whether no call of an aggregate depends on the order of its rows.
func Commutes(op plan.Aggregate) bool {
	return !slices.ContainsFunc(op.Calls, func(c plan.Call) bool { return !slices.Contains(commutative, c.Function) })
}

// commutative lists the aggregate functions for which the order of the values changes nothing but rounding.
var commutative = []string{
	"count", "sum", "avg", "min", "max", "min_by", "max_by", "bit_and", "bit_or", "bit_xor",
	"var_pop", "var_samp", "stddev_pop", "stddev_samp", "covariance",
}

// SorterFor returns the stream.KeyedSpec.NewSorter of a node with at most two inputs. It returns nil if the node must
// not use bulk processing, or has no key columns to sort by.
func SorterFor[T any](
	b *Builder, n *plan.Node, keys []int, codec func() BulkCodec[T],
) func(string) stream.RowSorter[T] {
	if !b.Unordered[n] || len(keys) == 0 {
		return nil
	}
	return func(dir string) stream.RowSorter[T] {
		s := &bulkSorter[T]{codecs: [2]BulkCodec[T]{codec(), codec()}}
		s.Dir = dir
		return s
	}
}
