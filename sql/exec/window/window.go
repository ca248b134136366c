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

// This file has the Assigner, which maps a window of the plan to a window of package stream. The window aggregates and
// the window top-n share it. The window join needs only Assigned and IsOpen.
//
// There are two time scales. SQL defines windows on the values of a time column. The runtime closes them by event time
// and the watermark. If the column may lag behind the watermark, the event time of a row is the column's value plus
// that lag, called the shift, and the windows are offset by the same amount. That has the effect of holding the
// watermark back. All times in this file are event times, and AppendBounds subtracts the shift again for the output.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// An Assigner assigns rows to the windows of a plan.Window. It is the counterpart of Flink's WindowAssigner.
type Assigner struct {
	stream.Window
	Cutter         plan.Cutter        // computes the bounds of windows, on the scale of the time column
	local          *plan.LocalWindows // the windows in a time zone, on the scale of event time; nil without a zone
	Shift          int64              // event time minus the time column, in microseconds
	processingTime bool               // the time column is processing time
}

// Assigned is the window for rows that already have their window's bounds as columns. Their event time is the last
// microsecond before that window closes, so a window of one microsecond closes at the same watermark.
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

// ReadsColumn reports whether the windows are defined by the values of a column. If not, they use processing time or
// the event times that the rows already have.
func (w Assigner) ReadsColumn() bool { return w.Cutter.Time != "" && !w.processingTime }

// AssignTimes gives rows the event times by which the operator of a node assigns them to windows.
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

// ExcludeRejected returns the input of a window operator. In a flow, whose windows have no time column, it keeps
// rejected rows from advancing the watermark.
func ExcludeRejected(b *operator.Builder, w Assigner, rows Rows) Rows {
	if w.Cutter.Time != "" {
		return rows
	}
	return b.ExcludeRejected(rows, true)
}

// AppendBounds appends a window's start and end to the first two columns, and returns the remaining columns. If the
// rows already had their window, the output has no such columns, and it returns all.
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

// sliceOf returns the slice that contains an event time. A slice is a span in which no window begins or ends. It is not
// defined for sessions.
func (w Assigner) sliceOf(at int64) (from, to int64) {
	if w.local != nil {
		return w.local.Slice(at)
	}
	// The length of a slice is the greatest common divisor of the size and the step or slide.
	length := w.Cutter.Size.Microseconds()
	for rest := cmp.Or(w.Cutter.Step, w.Cutter.Slide).Microseconds(); rest != 0; {
		length, rest = rest, length%rest
	}
	into := (at - w.Cutter.Offset.Microseconds() - w.Shift) % length
	// Before 1970 the remainder is negative.
	if into < 0 {
		into += length
	}
	return at - into, at - into + length
}

// GroupBySlice groups the rows of a batch by key and slice, for pre-aggregation. It overwrites each time with the last
// microsecond of its slice. A row behind the watermark may be late, so it gets a group of its own and keeps its time.
func (w Assigner) GroupBySlice(in *column.Batch, keys []int, times []int64, watermark int64) *rowkey.Grouping {
	var late []int32
	var from, to int64
	points := w.Cutter.Assigned || w.Cutter.Gap != 0 // each time is a slice of its own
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

// IsOpen is for an actor whose key includes its window, and whose rows have event times as for Assigned. If the current
// row's window is open, it sets the timer that closes it and returns true. Otherwise it clears the key's state.
func IsOpen[Out any](ctx stream.Context[Out]) bool {
	if ctx.Time().Before(ctx.Watermark()) {
		ctx.Clear()
		return false
	}
	ctx.SetTimer("close", ctx.Time().Add(time.Microsecond))
	return true
}
