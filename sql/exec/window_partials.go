package exec

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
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
	batch := column.NewBatch(in)
	batch.Len = 1
	must(column.NewLayout(in).Unpack(batch.Columns, p.Row))
	return Row{Batch: batch, From: &record.Origin{Source: p.Source, Split: p.Split, Offset: p.Offset}}
}

// timedValues is values with the time column of some windows as a further one.
func (b *builder) timedValues(a *aggregation, w windows, rows Rows, columns *column.Schema) Rows {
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

// sliceOf returns the slice of an event time.
func (w windows) sliceOf(at int64) (from, to int64) {
	if w.of.Assigned || w.of.Gap != 0 {
		return at, at + 1
	}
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

// hintSlots is the size of the table that finds the partial of a row. Keys that collide in it get further partials.
const hintSlots = 1024

// partials adds the operator of the first phase. It reads timedValues if the windows read a column. Rows behind
// the watermark stay alone, so that each counts if it is late. With a dead-letter queue all rows do, because a late one
// must become a dead letter, and the watermark of an idle subtask is behind that of the windows.
func partials[K comparable, A any](w windowing[K], add func(*A, Row)) stream.Stream[slicePartial[K, A]] {
	type place struct{ row, at int64 } // the first row of a partial, and its event time
	type scratch struct {
		made   []slicePartial[K, A]
		places []place
	}
	scratches := sync.Pool{New: func() any { return new(scratch) }}
	alone, layout := w.late.kept(), column.NewLayout(w.late.in)
	return stream.ProcessMany(w.values, w.name+" partials", func(out stream.Emitter[slicePartial[K, A]], rows []Row) error {
		var hints [hintSlots]int32 // positions in made, plus 1
		var from, to int64
		s, _ := scratches.Get().(*scratch)
		made, places := s.made[:0], s.places[:0]
		watermark, readsColumn := out.Watermark().UnixMicro(), w.window.readsColumn()
		for i, r := range rows {
			var at int64
			if readsColumn {
				at = r.Batch.Columns[len(r.Batch.Columns)-1].Longs[r.At] + w.window.shift
			} else {
				out.For(i)
				at = out.Time().UnixMicro()
			}
			if at < from || at >= to {
				from, to = w.window.sliceOf(at)
			}
			key := w.key(r)
			hint := &hints[(w.hash(key)+uint64(from))*0x9e3779b97f4a7c15>>32%hintSlots]
			if at < watermark || alone {
				made, places = append(made, slicePartial[K, A]{Key: key}), append(places, place{int64(i), at})
				if add(&made[len(made)-1].Acc, r); alone {
					made[len(made)-1].Record = packRecord(r, len(w.aggregation.values.Fields), w.late.in, layout)
				}
				continue
			}
			if *hint == 0 || places[*hint-1].at != to-1 || made[*hint-1].Key != key {
				made, places = append(made, slicePartial[K, A]{Key: key}), append(places, place{int64(i), to - 1})
				*hint = int32(len(made))
			}
			add(&made[*hint-1].Acc, r)
		}
		for i, p := range places {
			out.For(int(p.row))
			out.SetTime(time.UnixMicro(p.at))
			out.Emit(made[i])
		}
		clear(made)
		*s = scratch{made, places}
		scratches.Put(s)
		return nil
	})
}
