package lower

import (
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// A windowedRow is a row with one of its windows.
type windowedRow struct {
	Row        Row
	Start, End int64
}

// windowColumns adds the operators of a rel.Windows.
func (b *builder) windowColumns(n *rel.Node, op rel.Windows, rows Rows) (Rows, error) {
	in, w := n.Inputs[0], &op.Window
	if w.Gap != 0 {
		return b.sessionRows(n, op, rows)
	}
	at := in.Schema.Index(w.Time)
	if in.TimeOf(w.Time) == rel.ProcessingTime {
		rows = clockColumn(rows, n.Name, in, w.Time)
	}
	if w.Tumbles() {
		return tumble(n, w, at, rows), nil
	}
	repeated := stream.FlatMap(rows, n.Name, func(r Row) iter.Seq[windowedRow] {
		return func(yield func(windowedRow) bool) {
			times := r.Batch.Columns[at]
			if times.Null(int(r.At)) {
				return
			}
			for start, end := range w.Covering(times.Longs[r.At]) {
				if !yield(windowedRow{r, start, end}) {
					return
				}
			}
		}
	})
	return stream.ProcessMany(repeated, n.Name+" rows", func(out stream.Emitter[Row], windowed []windowedRow) error {
		rows, starts, ends := make([]Row, len(windowed)), make([]int64, len(windowed)), make([]int64, len(windowed))
		for i, w := range windowed {
			rows[i], starts[i], ends[i] = w.Row, w.Start, w.End
		}
		emitAll(out, rows, 0, withBounds(n.Schema, record.Gather(rows), starts, ends))
		return nil
	}), nil
}

// clockColumn makes the watermark follow the clock, and sets a column of processing time to the time that it follows.
func clockColumn(rows Rows, name string, in *rel.Node, timeColumn string) Rows {
	at := in.Schema.Index(timeColumn)
	return stream.ProcessMany(byClock(rows, name), name+" time", func(out stream.Emitter[Row], rows []Row) error {
		times := &column.Vector{Type: in.Schema.Fields[at].Type, Len: len(rows), Longs: make([]int64, len(rows))}
		for i := range rows {
			out.For(i)
			times.Longs[i] = out.Time().UnixMicro()
		}
		made := &column.Batch{Schema: in.Schema, Len: len(rows), Columns: slices.Clone(record.Gather(rows).Columns)}
		made.Columns[at] = times
		emitAll(out, rows, 0, made)
		return nil
	})
}

// tumble is windowColumns for rows with one window each.
func tumble(n *rel.Node, w *rel.Window, at int, rows Rows) Rows {
	return stream.ProcessMany(rows, n.Name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			in := run.Pick(nil)
			times, starts, ends := in.Columns[at], make([]int64, in.Len), make([]int64, in.Len)
			made := withBounds(n.Schema, in, starts, ends)
			for i, t := range times.Longs[:in.Len] {
				if times.Null(i) {
					continue
				}
				for start, end := range w.Covering(t) {
					starts[i], ends[i] = start, end
				}
				out.For(from + i)
				out.Emit(derived(rows[from+i], made, i))
			}
		}
		return nil
	})
}

// withBounds returns a batch with the starts and the ends of windows as its last columns.
func withBounds(s *column.Schema, in *column.Batch, starts, ends []int64) *column.Batch {
	t := s.Fields[len(s.Fields)-1].Type
	bounds := []*column.Vector{{Type: t, Len: in.Len, Longs: starts}, {Type: t, Len: in.Len, Longs: ends}}
	return &column.Batch{Schema: s, Len: in.Len, Columns: slices.Concat(in.Columns, bounds)}
}
