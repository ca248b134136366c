package window

import (
	"cmp"
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the window table functions TUMBLE, HOP and CUMULATE as stateless operators. They emit each row
// once for every window that contains its time, with the window's bounds as two more columns:
//
//	SELECT * FROM TABLE(HOP(TABLE sales, DESCRIPTOR(ts), INTERVAL '5' MINUTES, INTERVAL '10' MINUTES))
//
//	(ts 10:07)  =>  (ts 10:07, 10:05, 10:15), (ts 10:07, 10:00, 10:10)
//
// The copies keep the row's change kind. Unless the time is processing time, the windows depend only on the row, so a
// retraction gets the same windows as its insertion. A row whose time is null is in no window, and is dropped. SESSION
// needs state, and is in sessions.go.

// AddColumns adds the operators of a plan.Windows, which append the window's start and end to each row.
func AddColumns(b *operator.Builder, n *plan.Node, op plan.Windows, rows Rows) (Rows, error) {
	in, w := n.Inputs[0], op.Window.Cutter()
	if w.Gap != 0 {
		return addSessions(b, n, op, rows)
	}
	at := in.Schema.Index(w.Time)
	if in.TimeOf(w.Time) == plan.ProcessingTime {
		rows = operator.FillProcessingTime(rows, n.Name, in, w.Time)
	}
	if w.Tumbles() {
		return addTumbling(n, w, at, rows), nil
	}
	if w.Size/cmp.Or(w.Step, w.Slide) <= maxEagerWindows {
		return addCopiesEagerly(n, w, at, rows), nil
	}
	return addCopiesLazily(n, w, at, rows), nil
}

// maxEagerWindows is the number of windows per row up to which all copies of a run of rows are made at once. With more,
// the copies could take too much memory.
const maxEagerWindows = 16

// windowCopies collects rows of a batch, each with one of its windows.
type windowCopies struct {
	at           []int32
	starts, ends []int64
}

func (c *windowCopies) add(r Row, start, end int64) {
	c.at, c.starts, c.ends = append(c.at, r.At), append(c.starts, start), append(c.ends, end)
}

// take returns the collected rows of a batch with the bounds of their windows, and resets c.
func (c *windowCopies) take(s *column.Schema, from *column.Batch) *column.Batch {
	copies := column.NewBatch(from.Schema)
	copies.Gather(from, c.at)
	made := withBounds(s, copies, c.starts, c.ends)
	*c = windowCopies{}
	return made
}

// addCopiesEagerly adds the operator for rows with a few windows each. at is the position of the time column.
func addCopiesEagerly(n *plan.Node, w plan.Cutter, at int, rows Rows) Rows {
	return stream.ProcessMany(rows, n.Name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			var copies windowCopies
			var originals []int // for each copy, the index of its input row
			times := run.Batch.Columns[at]
			for i, r := range rows[from : from+len(run.At)] {
				if times.Null(int(r.At)) {
					continue
				}
				for start, end := range w.Covering(times.Longs[r.At]) {
					copies.add(r, start, end)
					originals = append(originals, from+i)
				}
			}
			if originals == nil {
				continue
			}
			made := copies.take(n.Schema, run.Batch)
			for k, i := range originals {
				out.For(i)
				out.Emit(operator.Derive(rows[i], made, k))
			}
		}
		return nil
	})
}

// addCopiesLazily adds the operator for rows with any number of windows. It copies a row only as fast as the copies are
// consumed.
func addCopiesLazily(n *plan.Node, w plan.Cutter, at int, rows Rows) Rows {
	return stream.FlatMap(rows, n.Name, func(r Row) iter.Seq[Row] {
		return func(yield func(Row) bool) {
			times := r.Batch.Columns[at]
			if times.Null(int(r.At)) {
				return
			}
			var copies windowCopies
			flush := func() bool {
				made := copies.take(n.Schema, r.Batch)
				for i := range made.Len {
					if !yield(operator.Derive(r, made, i)) {
						return false
					}
				}
				return true
			}
			for start, end := range w.Covering(times.Longs[r.At]) {
				if len(copies.at) == operator.OutputRows && !flush() {
					return
				}
				copies.add(r, start, end)
			}
			flush()
		}
	})
}

// addTumbling adds the operator for rows with one window each, which need not be repeated.
func addTumbling(n *plan.Node, w plan.Cutter, at int, rows Rows) Rows {
	return stream.ProcessMany(rows, n.Name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			in := run.Pick(nil)
			times, starts, ends := in.Columns[at], make([]int64, in.Len), make([]int64, in.Len)
			// The batch shares starts and ends, which the loop fills in.
			made := withBounds(n.Schema, in, starts, ends)
			for i, t := range times.Longs[:in.Len] {
				if times.Null(i) {
					continue
				}
				for start, end := range w.Covering(t) {
					starts[i], ends[i] = start, end
				}
				out.For(from + i)
				out.Emit(operator.Derive(rows[from+i], made, i))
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
