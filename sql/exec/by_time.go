package exec

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// byTime gives each row the value of a time attribute, plus the returned lag, as its event time. Moving the rows
// forward has the effect of holding the watermark back, so no row becomes late, and it needs no operator of its own
// chain. For processing time, the rows and the watermark follow the clock from here on.
func (b *opBuilder) byTime(rows Rows, name string, in *plan.Node, column string) (Rows, time.Duration) {
	t := in.TimeAttribute(column)
	if t.Kind == plan.ProcessingTime {
		return byClock(rows, name), 0
	}
	return b.stamp(rows, name, in, column, t.Lag), t.Lag
}

func byClock(rows Rows, name string) Rows {
	return stream.AssignTime(rows, name+" clock", stream.ProcessingTime[Row]())
}

// A timeShift says which column the event times of an operator's rows come from, and what was added to it.
type timeShift struct {
	column string
	shift  time.Duration
}

// noteShift records that the event times of a node's rows are a column plus shift, for the messages about late rows.
func (b *opBuilder) noteShift(node, column string, shift time.Duration) {
	b.shifts[node] = timeShift{column, shift}
}

// stamp sets the event time of each row to a column plus shift. It rejects the rows in which the column is null.
func (b *opBuilder) stamp(rows Rows, name string, in *plan.Node, column string, shift time.Duration) Rows {
	b.noteShift(name, column, shift)
	step, at, by := b.step, in.Schema.Index(column), shift.Microseconds()
	return b.rejecting(stream.ProcessMany(rows, name+" time", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			times := r.Batch.Columns[at]
			if !times.Null(int(r.At)) {
				out.SetTime(time.UnixMicro(times.Longs[r.At] + by))
				out.Emit(r)
			} else if err := b.reject(out, step, text(r), r.From, nullTimeError(column)); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}

func nullTimeError(column string) error {
	return fmt.Errorf("the time column %s is null: filter such rows out with IS NOT NULL, or give them a time", column)
}

// watermark adds the operators of a plan.Watermark, if it needs any.
func (b *sourceBuilder) watermark(n *plan.Node, op plan.Watermark, rows Rows) Rows {
	if !op.Assigns(n.Inputs[0]) {
		return rows
	}
	if op.Batched {
		return b.batchedWatermark(n, op, rows)
	}
	rule := stream.RecordTime[Row](op.Delay).Idle(op.Idle).KeepLag()
	rows = stream.AssignTime(b.stamp(rows, n.Name, n.Inputs[0], op.Column, 0), n.Name, rule)
	if b.endpoints.readsTable(n) { // one subtask reads its commits, and the others would hold the watermark back for ever
		return rows.Parallelism(1)
	}
	return rows
}

func (b *sourceBuilder) batchedWatermark(n *plan.Node, op plan.Watermark, rows Rows) Rows {
	times := timeColumn{at: n.Schema.Index(op.Column)}
	timeOf := func(r Row) time.Time {
		if at, ok := times.of(r); ok {
			return time.UnixMilli(at / 1000) // as precise as Spark's watermark
		}
		return noTime
	}
	if b.Test { // which has no checkpoints
		return stream.AssignTime(rows, n.Name, stream.EventTime(timeOf, op.Delay).Ahead(plan.MaxDuration)).Parallelism(1)
	}
	return stream.AssignTimeInBatches(rows, n.Name, timeOf, op.Delay)
}

// currentWatermark adds the operator of a plan.CurrentWatermark. SQL's watermark is the earliest time that may still
// come, which is a microsecond after the engine's.
func currentWatermark(n *plan.Node, op plan.CurrentWatermark, rows Rows) Rows {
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
		emitAll(out, rows, 0, &column.Batch{Schema: n.Schema, Len: len(rows), Columns: append(slices.Clip(record.Gather(rows).Columns), marks)})
		return nil
	})
}
