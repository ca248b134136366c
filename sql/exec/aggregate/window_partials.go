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

// Windows with fixed accumulators aggregate in two phases. The rows of a batch that have one key and lie in one
// slice of time, in which no window begins or ends, are added up before the exchange. stream.CombineFirst does the
// same for Go jobs, but cannot send rows of a plan to another process, or report late ones.

// A slicePartial is the accumulator of some rows.
//
// Stored: schemas have the name slicePartial and its exported fields. Never rename them.
type slicePartial[K comparable, A any] struct {
	Key    K
	Acc    A
	Record *packedRecord // its only row, if the job keeps late rows as dead letters
}

// A packedRecord is an input row of a window, with its origin.
//
// Stored: schemas have the name packedRecord and its exported fields. Never rename them.
type packedRecord struct {
	Row           column.Packed
	Source, Split string
	Offset        int64
}

// packRecord packs those columns of a row that operator.LateRows.schema has added behind the first ones.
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

// addTimedValues is values with the time column of some windows as a further one.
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

// addPartials adds the operator of the first phase. It reads timedValues if the windows read a column. Rows behind
// the watermark stay alone, so that each counts if it is late. With a dead-letter queue all rows do, because a late one
// must become a dead letter, and the watermark of an idle subtask is behind that of the windows.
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
		s.setGroups(in, g, calls)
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

// eventTimes returns the time of each row of a batch of values, in buf if they fit.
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
