package window

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// Assigner are a plan.Window for rows whose event times are its time column plus a shift.
type Assigner struct {
	stream.Window
	Cutter         plan.Cutter
	local          *plan.LocalWindows // on the scale of the event times; nil without a zone
	Shift          int64
	processingTime bool
}

// Assigned are for rows whose event time is the last microsecond before their window closes.
var Assigned = stream.Tumbling(time.Microsecond)

// NewAssigner returns the assigner of a window over the rows of a node.
func NewAssigner(in *plan.Node, w *plan.Window) Assigner {
	shift := w.Lag(in)
	cut := stream.Sliding(w.Size, cmp.Or(w.Slide, w.Size)).Offset(w.Offset + shift)
	switch {
	case w.Assigned:
		cut = Assigned
	case w.Gap != 0:
		cut = stream.Session(w.Gap)
	case w.Step != 0:
		cut = stream.Cumulative(w.Size, w.Step).Offset(w.Offset + shift)
	}
	local := w.Local(shift)
	if local != nil {
		cut = cut.On(local)
	}
	return Assigner{cut, w.Cutter(), local, shift.Microseconds(), in.TimeOf(w.Time) == plan.ProcessingTime}
}

// ReadsColumn reports whether the windows are cut by the values of a column, and not by the event times that rows have.
func (w Assigner) ReadsColumn() bool { return w.Cutter.Time != "" && !w.processingTime }

// AssignTimes gives rows the event times by which the operator of a node cuts them into windows.
func AssignTimes(b *operator.Builder, n *plan.Node, w Assigner, rows Rows) Rows {
	switch {
	case w.Cutter.Time == "":
		return b.RequireTime(rows)
	case w.processingTime:
		return operator.AssignProcessingTime(rows, n.Name)
	default:
		return b.SetEventTime(rows, n.Name, n.Inputs[0], w.Cutter.Time, time.Duration(w.Shift)*time.Microsecond)
	}
}

// ExcludeRejected returns the input of a window operator. In a flow, rejected rows do not advance its watermark.
func ExcludeRejected(b *operator.Builder, w Assigner, rows Rows) Rows {
	if w.Cutter.Time != "" {
		return rows
	}
	return b.ExcludeRejected(rows, true)
}

// AppendBounds adds a window to the first two of some columns, if the operator has such, and returns the others.
func (w Assigner) AppendBounds(to []*column.Vector, start, end int64) []*column.Vector {
	if w.Cutter.Assigned {
		return to
	}
	to[0].AppendLong(start - w.Shift)
	to[1].AppendLong(end - w.Shift)
	return to[2:]
}

// A Pane is the accumulator of a window that has closed.
type Pane[K comparable, A any] = pane[K, A]

// Stored: schemas have the name pane and its exported fields. Never rename them.
type pane[K comparable, A any] struct {
	Key        K
	Start, End int64
	Acc        A
}

// PaneOf returns the accumulator of a closed window with its key and its bounds in microseconds.
func PaneOf[K comparable, A any](p stream.Pane[K], acc A) Pane[K, A] {
	return Pane[K, A]{p.Key, p.Start.UnixMicro(), p.End.UnixMicro(), acc}
}

// sliceOf returns the slice of an event time, in windows that have a size.
func (w Assigner) sliceOf(at int64) (from, to int64) {
	if w.local != nil {
		return w.local.Slice(at)
	}
	length := w.Cutter.Size.Microseconds()
	for rest := cmp.Or(w.Cutter.Step, w.Cutter.Slide).Microseconds(); rest != 0; {
		length, rest = rest, length%rest
	}
	into := (at - w.Cutter.Offset.Microseconds() - w.Shift) % length
	if into < 0 {
		into += length
	}
	return at - into, at - into + length
}

// GroupBySlice groups rows by key and slice, and moves their times to the last of that slice. Rows behind the watermark
// stay alone and keep their times.
func (w Assigner) GroupBySlice(in *column.Batch, keys []int, times []int64, watermark int64) *rowkey.Grouping {
	var late []int32
	var from, to int64
	points := w.Cutter.Assigned || w.Cutter.Gap != 0 // each time is a slice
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
	g := rowkey.GroupRows(in, nil)
	g.Isolate(late)
	g.Split(times)
	for _, c := range keys {
		g.SplitBy(in.Columns[c])
	}
	return g
}

// IsOpen reports whether the window of a row with a time for Assigned is open, and sets the timer that ends it.
func IsOpen[Out any](ctx stream.Context[Out]) bool {
	if ctx.Time().Before(ctx.Watermark()) {
		ctx.Clear()
		return false
	}
	ctx.SetTimer("close", ctx.Time().Add(time.Microsecond))
	return true
}
