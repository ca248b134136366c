package source

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the watermark operators that are not part of a source. AddWatermark assigns event times and generates a
// watermark in the middle of a query, like Flink's WatermarkAssigner. The watermark trails the newest time in a column
// by a delay. AddCurrentWatermark implements the SQL function CURRENT_WATERMARK.

// AddWatermark adds the operators of a plan.Watermark, if it needs any.
func (b *Builder) AddWatermark(n *plan.Node, op plan.Watermark, rows Rows) Rows {
	if !op.Assigns(n.Inputs[0]) {
		return rows
	}
	if op.Batched {
		return b.addBatchedWatermark(n, op, rows)
	}
	rule := stream.RecordTime[Row](op.Delay).Idle(op.Idle).KeepLag()
	rows = stream.AssignTime(b.SetEventTime(rows, n.Name, n.Inputs[0], op.Column, 0), n.Name, rule)
	// Only one subtask reads a table's commits. The others would get no rows and hold the watermark back forever.
	if b.Endpoints.ReadsTable(n) {
		return rows.Parallelism(1)
	}
	return rows
}

// addBatchedWatermark adds a watermark with the rules of Spark's withWatermark: it advances only at checkpoints, which
// stand for the ends of micro-batches, and a row may lack its time.
func (b *Builder) addBatchedWatermark(n *plan.Node, op plan.Watermark, rows Rows) Rows {
	times := operator.TimeColumn{Index: n.Schema.Index(op.Column)}
	timeOf := func(r Row) time.Time {
		if at, ok := times.Of(r); ok {
			return time.UnixMilli(at / 1000) // as precise as Spark's watermark
		}
		return operator.NoTime
	}
	if b.Test { // a test job has no checkpoints, so its watermark advances with the rows
		return stream.AssignTime(rows, n.Name, stream.EventTime(timeOf, op.Delay).Ahead(plan.MaxDuration)).Parallelism(1)
	}
	return stream.AssignTimeInBatches(rows, n.Name, timeOf, op.Delay)
}

// AddCurrentWatermark adds the operator that appends the current watermark to each row, or null before the first one.
// SQL's watermark is the earliest time that may still come, which is a microsecond after the engine's.
func AddCurrentWatermark(n *plan.Node, op plan.CurrentWatermark, rows Rows) Rows {
	lag := n.TimeAttribute(op.Of).Lag - time.Microsecond
	return stream.ProcessMany(rows, n.Name, func(out stream.Emitter[Row], rows []Row) error {
		marks, now := column.NewVector(n.Schema.Fields[len(n.Schema.Fields)-1].Type), out.Watermark()
		for range rows {
			if now.UnixMicro() == dataflow.MinTime {
				marks.AppendNull()
			} else {
				marks.AppendLong(now.Add(-lag).UnixMicro())
			}
		}
		operator.EmitAll(out, rows, 0, operator.WithColumn(n.Schema, record.Gather(rows), marks))
		return nil
	})
}
