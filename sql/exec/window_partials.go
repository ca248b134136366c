package exec

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// Windows with fixed accumulators aggregate in two phases. The rows of a batch that have one key and lie in one
// slice of time, in which no window begins or ends, are added up before the exchange. stream.CombineFirst does the
// same for Go jobs, but cannot send rows of a plan to another process, or report late ones.

// A slicePartial is the accumulator of some rows.
type slicePartial[K comparable, A any] struct {
	Key    K
	Acc    A
	Record *packedRecord // its only row, if the job keeps late rows as dead letters
}

// A packedRecord is an input row of a window, with its origin.
type packedRecord struct {
	Row           column.Packed
	Source, Split string
	Offset        int64
}

// packRecord packs those columns of a row that lateRows.schema has added behind the first ones.
func packRecord(r Row, first int, in *column.Schema, layout *column.Layout) *packedRecord {
	p := &packedRecord{Row: column.Packed(layout.Append(nil, r.Batch.Columns[first:first+len(in.Fields)], int(r.At)))}
	if r.From != nil {
		p.Source, p.Split, p.Offset = r.From.Source, r.From.Split, r.From.Offset
	}
	return p
}

func (p *packedRecord) row(in *column.Schema) Row {
	batch, err := unpackBatch(in, column.NewLayout(in), p.Row)
	must(err)
	return Row{Batch: batch, From: &record.Origin{Source: p.Source, Split: p.Split, Offset: p.Offset}}
}

// timedValues is values with the time column of some windows as a further one.
func (b *aggBuilder) timedValues(a *aggregation, w windows, rows Rows, columns *column.Schema) Rows {
	at, values := a.in.Index(w.of.Time), a.valuesOf(columns)
	schema, need := column.NewSchema(append(slices.Clone(columns.Fields), column.Col("*time", a.in.Fields[at].Type))...), make([]bool, len(a.in.Fields))
	need[at] = true
	return b.compute(rows, a.name+" values", func(run record.Run) (*column.Batch, error) {
		times := run.Pick(need).Columns[at]
		if slices.Contains(times.Valid, false) {
			return nil, nullTimeError(w.of.Time)
		}
		made, err := values(run)
		if err == nil {
			made.Schema, made.Columns = schema, append(made.Columns, times)
		}
		return made, err
	})
}

// sliceOf returns the slice of an event time, in windows that have a size.
func (w windows) sliceOf(at int64) (from, to int64) {
	if w.local != nil {
		return w.local.Slice(at)
	}
	length := w.of.Size.Microseconds()
	for rest := cmp.Or(w.of.Step, w.of.Slide).Microseconds(); rest != 0; {
		length, rest = rest, length%rest
	}
	into := (at - w.of.Offset.Microseconds() - w.shift) % length
	if into < 0 {
		into += length
	}
	return at - into, at - into + length
}

// partials adds the operator of the first phase. It reads timedValues if the windows read a column. Rows behind
// the watermark stay alone, so that each counts if it is late. With a dead-letter queue all rows do, because a late one
// must become a dead letter, and the watermark of an idle subtask is behind that of the windows.
func partials[A [1]expr.Slot | [4]expr.Slot, K comparable](w windowing[K]) stream.Stream[slicePartial[K, A]] {
	type scratch struct {
		foldBatch
		times []int64
	}
	scratches := sync.Pool{New: func() any { return new(scratch) }}
	keys, calls, layout := firstColumns(len(w.keys)), len(w.calls), column.NewLayout(w.late.in)
	alone := w.late.kept()
	return stream.ProcessMany(w.values, w.name+" partials", func(out stream.Emitter[slicePartial[K, A]], rows []Row) error {
		in := record.Gather(rows)
		s := scratches.Get().(*scratch)
		defer scratches.Put(s)
		s.times = eventTimes(s.times, w.window, out, in)
		watermark := out.Watermark().UnixMicro()
		if alone {
			watermark = math.MaxInt64
		}
		g := w.window.groupBySlice(in, keys, s.times, watermark)
		defer g.release()
		s.setGroups(in, g, calls)
		for k := range w.calls {
			f := fold{Aggregate: w.calls[k].Aggregate}
			must(w.calls[k].failed(f.column(s.accumulators, s.rows, k, in.Columns[len(keys)+k], false)))
		}
		for group, i := range g.first {
			r := &rows[i]
			p := slicePartial[K, A]{Key: w.key(*r)}
			for k := range calls {
				p.Acc[k] = s.slots[group*calls+k]
			}
			if alone {
				p.Record = packRecord(*r, len(w.aggregation.values.Fields), w.late.in, layout)
			}
			out.For(int(i))
			out.SetTime(time.UnixMicro(s.times[i]))
			out.Emit(p)
		}
		return nil
	})
}

// eventTimes returns the time of each row of a batch of values, in buf if they fit.
func eventTimes[T any](buf []int64, w windows, out stream.Emitter[T], in *column.Batch) []int64 {
	times := slices.Grow(buf[:0], in.Len)[:in.Len]
	if w.readsColumn() {
		for i, t := range in.Columns[len(in.Columns)-1].Longs[:in.Len] {
			times[i] = t + w.shift
		}
		return times
	}
	for i := range times {
		out.For(i)
		times[i] = out.Time().UnixMicro()
	}
	return times
}

// groupBySlice groups rows by key and slice, and moves their times to the last of that slice. Rows behind the watermark
// stay alone and keep their times.
func (w windows) groupBySlice(in *column.Batch, keys []int, times []int64, watermark int64) *grouping {
	var late []int32
	var from, to int64
	points := w.of.Assigned || w.of.Gap != 0 // each time is a slice
	for i, at := range times {
		switch {
		case at < watermark:
			late = append(late, int32(i))
		case !points:
			if at < from || at >= to {
				from, to = w.sliceOf(at)
			}
			times[i] = to - 1
		}
	}
	g := groupRows(in, nil)
	g.isolate(late)
	g.split(times)
	for _, c := range keys {
		g.splitBy(in.Columns[c])
	}
	return g
}
