package aggregate

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has what the two stages of DISTINCT have in common with and without windows. Flink calls them split
// distinct aggregation. A hash of the value divides each group into buckets, and the first stage is keyed by group and
// bucket. Equal values meet there, so the second stage only adds up, and a hot group keeps all subtasks busy.
//
// updating_distinct.go and window_distinct.go add the stages, for the aggregates that plan.Plan.Balanced names.

// distinctBuckets is the number of buckets of a group. More would be dealt more evenly, but a bucket with a single
// value takes as much state as a small group. Stored keys depend on it and on the hash, so neither may change.
const distinctBuckets = 128

var bucketType = column.Of(column.KindInteger)

// HasTwoStages reports whether a node is an aggregate with DISTINCT that can be balanced, and gains from it.
func HasTwoStages(n *plan.Node) bool {
	op, _ := n.Op.(plan.Aggregate)
	volatile := slices.ContainsFunc(plan.Exprs(op), (*expr.Expr).Volatile)
	// Inherited values arrive by group, and so cannot enter a first stage.
	if op.DistinctStages() == nil || op.TextKeys || volatile || n.Inputs[0].Predecessor() != nil {
		return false
	}
	if w := op.Window; w != nil {
		// The second stage finds a window by its end. A bucket does not know the end of its group's session, and sliding
		// windows in local time may share one.
		return !w.Changes() && w.Gap == 0 && (w.Zone == "" || w.Slide == 0) && operator.Commutes(op)
	}
	// Without pre-aggregation, the second stage would still get every row.
	u, err := newUpdating(n, true)
	return err == nil && u.preAggregates()
}

// addBuckets adds the operator that inserts each row's bucket after its keys, and returns the schema with that column.
// stage is the operator that is keyed by both, and calls are those whose argument decides the bucket.
func (b *Builder) addBuckets(a *aggregation, values Rows, in *column.Schema, stage string, calls []int) (
	Rows, *column.Schema,
) {
	keys := len(a.keys)
	bucket := column.Col(plan.NewName("bucket", (&plan.Node{Schema: in}).Names()), bucketType)
	schema := &column.Schema{Fields: slices.Insert(slices.Clone(in.Fields), keys, bucket)}
	rowkey.Describe(b.Graph, stage, schema.Fields[:keys+1])
	return stream.ProcessMany(values, stage+" buckets", func(out stream.Emitter[Row], rows []Row) error {
		batch, buckets := record.Gather(rows), column.NewVector(bucket.Type)
		buckets.Reserve(batch.Len)
		var value []byte
		for i := range batch.Len {
			hash := uint64(i) // a row without a value may go anywhere, and there may be many
			for _, k := range calls {
				if v := batch.Columns[keys+k]; !v.Null(i) { // or else the call's filter has removed it
					value = v.AppendSortKey(value[:0], i, column.Order{})
					hash = xxhash.Sum64(value)
					break
				}
			}
			buckets.AppendInt(int32(hash % distinctBuckets))
		}
		columns := slices.Insert(slices.Clone(batch.Columns), keys, buckets)
		operator.EmitAll(out, rows, 0, &column.Batch{Schema: schema, Len: batch.Len, Columns: columns})
		return nil
	}), schema
}
