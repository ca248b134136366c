package aggregate

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/stream"
)

// This file has the first phase of two-phase window aggregation, which Flink calls local-global aggregation. It is used
// for accumulators of a fixed size (see fixedWindows). Before the exchange, the rows of a batch that have the same key
// and lie in the same slice are added up into one slicePartial. A slice is a span of time in which no window begins or
// ends, so all rows of a partial belong to the same windows.
//
// This phase keeps no state between batches. stream.CombineFirst does the same for Go jobs, but it cannot send the rows
// of a plan to another process, or report late rows.

// A slicePartial is the accumulator of the rows that one batch has for one key and slice.
//
// Stored: schemas have the name slicePartial and its exported fields. Never rename them.
type slicePartial[K comparable, A any] struct {
	Key    K
	Acc    A
	Record *packedRecord // the only row of the partial, if late rows become dead letters; otherwise nil
}

// A packedRecord is an input row of a window, with its origin.
//
// Stored: schemas have the name packedRecord and its exported fields. Never rename them.
type packedRecord struct {
	Row           column.Packed
	Source, Split string
	Offset        int64
}

// packRecord packs the input columns of a row, which LateRows.Schema has placed from the position first on.
func packRecord(r Row, first int, in *column.Schema, layout *column.Layout) *packedRecord {
	p := &packedRecord{Row: column.Packed(layout.Append(nil, r.Batch.Columns[first:first+len(in.Fields)], int(r.At)))}
	if r.From != nil {
		p.Source, p.Split, p.Offset = r.From.Source, r.From.Split, r.From.Offset
	}
	return p
}

func (p *packedRecord) row(in *column.Schema) Row {
	batch, err := operator.UnpackBatch(in, column.NewLayout(in), p.Row)
	operator.Must(err)
	return Row{Batch: batch, From: &record.Origin{Source: p.Source, Split: p.Split, Offset: p.Offset}}
}

// addTimedValues is addValues with the window's time column as a further, last column. It rejects rows whose time is
// null.
func (b *Builder) addTimedValues(a *aggregation, w window.Assigner, rows Rows, columns *column.Schema) Rows {
	at, values := a.in.Index(w.Cutter.Time), a.valuesFunc(columns)
	schema, need := column.NewSchema(append(slices.Clone(columns.Fields), column.Col("*time", a.in.Fields[at].Type))...), make([]bool, len(a.in.Fields))
	need[at] = true
	return b.Compute(rows, a.name+" values", func(run record.Run) (*column.Batch, error) {
		times := run.Pick(need).Columns[at]
		if slices.Contains(times.Valid, false) {
			return nil, operator.NullTimeError(w.Cutter.Time)
		}
		made, err := values(run)
		if err == nil {
			made.Schema, made.Columns = schema, append(made.Columns, times)
		}
		return made, err
	})
}

// addPartials adds the operator of the first phase. If the windows read a time column, its input must come from
// addTimedValues.
//
// A row behind the watermark gets a partial of its own, so that each late row is counted. With a dead-letter queue
// every row does, because any row may have to become a dead letter: the watermark of an idle subtask is behind that of
// the window operator, so this operator cannot tell which rows will be late.
func addPartials[A [1]expr.Slot | [4]expr.Slot, K comparable](w windowing[K]) stream.Stream[slicePartial[K, A]] {
	type scratch struct {
		foldBatch
		times []int64
	}
	scratches := sync.Pool{New: func() any { return new(scratch) }}
	keys, calls, layout := rowkey.FirstColumns(len(w.keys)), len(w.calls), column.NewLayout(w.late.Input)
	alone := w.late.AreDeadLetters()
	return stream.ProcessMany(w.values, w.name+" partials", func(out stream.Emitter[slicePartial[K, A]], rows []Row) error {
		in := record.Gather(rows)
		s := scratches.Get().(*scratch)
		defer scratches.Put(s)
		s.times = eventTimes(s.times, w.window, out, in)
		watermark := out.Watermark().UnixMicro()
		if alone {
			watermark = math.MaxInt64
		}
		g := w.window.GroupBySlice(in, keys, s.times, watermark)
		defer g.Release()
		s.setGroups(in, g, calls, false)
		for k := range w.calls {
			f := fold{Aggregate: w.calls[k].Aggregate}
			operator.Must(w.calls[k].wrapErr(f.column(s.accumulators, s.rows, k, in.Columns[len(keys)+k], false)))
		}
		for group, i := range g.FirstRows {
			r := &rows[i]
			p := slicePartial[K, A]{Key: w.key(*r)}
			for k := range calls {
				p.Acc[k] = s.slots[group*calls+k]
			}
			if alone {
				p.Record = packRecord(*r, len(w.aggregation.values.Fields), w.late.Input, layout)
			}
			out.For(int(i))
			out.SetTime(time.UnixMicro(s.times[i]))
			out.Emit(p)
		}
		return nil
	})
}

// eventTimes returns the event time of each row of a batch of values. It reuses buf.
func eventTimes[T any](buf []int64, w window.Assigner, out stream.Emitter[T], in *column.Batch) []int64 {
	times := slices.Grow(buf[:0], in.Len)[:in.Len]
	if w.ReadsColumn() {
		for i, t := range in.Columns[len(in.Columns)-1].Longs[:in.Len] {
			times[i] = t + w.Shift
		}
		return times
	}
	for i := range times {
		out.For(i)
		times[i] = out.Time().UnixMicro()
	}
	return times
}
