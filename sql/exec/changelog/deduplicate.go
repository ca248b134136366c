package changelog

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file adds the operator of a plan.Deduplicate, such as the dedupe step of a flow. It emits the first row of each
// key, and drops the rows that follow within a span of event time. With a span of 10:
//
//	(a, time 1), (a, time 5), (a, time 20)  =>  (a, time 1), (a, time 20)
//
// In an upsert stream, deletes always pass, and the next row of the key counts as new. Package stream keeps the state.

// AddDeduplicate adds the operator. changeLog says that a source reads the change log of a database table.
func AddDeduplicate(b *operator.Builder, n *plan.Node, op plan.Deduplicate, rows Rows, changeLog bool) (Rows, error) {
	keys, err := n.Indexes(op.Keys)
	if err != nil {
		return rows, err
	}
	rows, keeps := b.ExcludeRejected(rows, false), fmt.Sprint(op.Within, " by ", op.Keys)
	if op.TextKeys {
		first := firstOfKey(b, n, op, stream.KeyBy(rows, rowkey.TextOf(keys)), changeLog)
		return first.Keeps(keeps).KeyColumns(rowkey.TextColumns(n.Schema, keys)...), nil
	}
	first := firstOfKey(b, n, op, stream.KeyBy(rows, rowkey.BinaryOf(keys)), changeLog)
	return first.Keeps(keeps + " " + rowkey.TypesOf(n.Schema, keys)), nil
}

// firstOfKey is stream.First for the rows of a node. The change log of a table is one ordered sequence, and only a
// single subtask can keep that order. With partitioned sources, the operator stays parallel.
func firstOfKey[K comparable](
	b *operator.Builder, n *plan.Node, op plan.Deduplicate, rows stream.Keyed[K, Row], changeLog bool,
) Rows {
	if n.Mode != plan.Upsert {
		return stream.First(rows, n.Name, op.Within)
	}
	first := stream.FirstChanges(rows, n.Name, op.Within, func(r Row) stream.ChangeKind {
		// An update that a filter has excluded deletes its row at the sink.
		if r.Excluded && r.Change == dataflow.UpdateAfter {
			return dataflow.Delete
		}
		return r.Change
	})
	if changeLog {
		return b.KeepOrder(n, first.Parallelism(1))
	}
	return first
}
