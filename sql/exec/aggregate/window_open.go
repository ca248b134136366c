package aggregate

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the window aggregate whose results are visible while the window is still open, much like early firing
// in Flink. It emits a changelog. For sum(price) in one window:
//
//	input       output
//	+ price 5   + sum 5
//	+ price 2   - sum 5, + sum 7
//	watermark   nothing: the window's state is freed, and its last result stays valid
//
// Each window stores the rows that it has emitted, so a retraction always equals an earlier insertion. Changes are
// emitted once for each bundle of input rows, not for each row. A row is late only if all its windows have closed.

// openAggregation is such an aggregate, compiled. Its input rows have the event times of window.AssignTimes.
type openAggregation struct {
	*aggregation
	windows window.Assigner
	layout  *column.Layout
	outputs *operator.Scratches
	late    operator.LateRows
}

func (a *aggregation) openWindows(n *plan.Node, values Rows, w window.Assigner, late operator.LateRows) Rows {
	o := &openAggregation{a, w, column.NewLayout(a.out), operator.NewScratches(a.out), late}
	groups := stream.KeyBy(values, rowkey.BinaryOf(rowkey.FirstColumns(len(a.keys))))
	changes := stream.Actors(groups, a.name, func() *openGroup { return &openGroup{of: o} }, late.Tags()...)
	operator.CollectLate(late, changes.Keeps(a.callsSignature()+" "+w.Cutter.Signature()))
	return operator.UnpackChanges(changes, n, o.layout)
}

// openGroup is the actor (the keyed state and its callbacks) of one grouping key.
//
// Stored: schemas have the name openGroup and its exported fields. Never rename them.
type openGroup struct {
	Windows []openWindow // sorted by End
	Alarm   operator.Alarm

	of *openAggregation `state:"-"`
}

// An openWindow is the state of one key in one window that has not closed.
//
// Stored: schemas have the name openWindow and its exported fields. Never rename them.
type openWindow struct {
	Start, End int64 // on the scale of the watermark
	Rows       int64 // additions minus retractions
	Acc        slots
	Emitted    []column.Packed // the last emitted result; several if sessions have merged since
	Changed    bool            // the result must be computed again
}

// Receive implements stream.Actor.
func (g *openGroup) Receive(ctx stream.Context[operator.PackedChange], r Row) {
	w, at, watermark := g.of.windows, ctx.Time().UnixMicro(), ctx.Watermark().UnixMicro()
	late := true
	add := func(to *openWindow) {
		operator.Must(to.Acc.update(g.of.aggregation, r.Batch.Columns[len(g.of.keys):], int(r.At), r.Gone()))
		to.Rows += stream.Change[Row]{Kind: r.Change}.Sign()
		to.Changed, late = true, false
		g.Alarm.FireBy(ctx, to.End)
	}
	switch {
	case w.Cutter.Gap != 0:
		session := g.sessionFor(at, watermark)
		if session != nil {
			add(session)
		}
	case w.Cutter.Assigned:
		// The row has its window already, and its event time is the last microsecond before that window closes.
		if at >= watermark {
			add(g.windowFor(at, at+1))
		}
	default:
		// Event times are the time column plus Shift, while the Cutter works on the column's own scale.
		for start, end := range w.Cutter.Covering(at - w.Shift) {
			if end+w.Shift > watermark {
				add(g.windowFor(start+w.Shift, end+w.Shift))
			}
		}
	}
	if late {
		g.of.late.Drop(ctx, r)
	}
}

// searchByEnd returns the position of the first window that ends at or after end.
func (g *openGroup) searchByEnd(end int64) (int, bool) {
	return slices.BinarySearchFunc(g.Windows, end, func(w openWindow, end int64) int { return cmp.Compare(w.End, end) })
}

// windowFor returns the window with these bounds, and creates it if necessary.
func (g *openGroup) windowFor(start, end int64) *openWindow {
	i, found := slices.BinarySearchFunc(g.Windows, end, func(w openWindow, end int64) int {
		return cmp.Or(cmp.Compare(w.End, end), cmp.Compare(w.Start, start)) // in local time, two may share an end
	})
	if !found {
		g.Windows = slices.Insert(g.Windows, i, openWindow{Start: start, End: end})
	}
	return &g.Windows[i]
}

// sessionFor returns the session of a row, after it has merged the sessions that the row connects. It returns nil if
// the row touches no open session and its own session would have closed already.
func (g *openGroup) sessionFor(at, watermark int64) *openWindow {
	start, end := at, at+g.of.windows.Cutter.Gap.Microseconds()
	from, _ := g.searchByEnd(at)
	if from == len(g.Windows) || g.Windows[from].Start > end {
		if end <= watermark {
			return nil
		}
		return g.windowFor(start, end)
	}
	w := &g.Windows[from]
	next := from + 1
	if next < len(g.Windows) && g.Windows[next].Start <= end { // a row touches at most two
		other := &g.Windows[next]
		operator.Must(w.Acc.merge(g.of.aggregation, &other.Acc))
		w.End, w.Rows, w.Emitted = other.End, w.Rows+other.Rows, append(w.Emitted, other.Emitted...)
		g.Windows = slices.Delete(g.Windows, next, next+1)
	}
	w.Start, w.End = min(w.Start, start), max(w.End, end)
	return w
}

// OnBundle implements stream.Bundled.
func (g *openGroup) OnBundle(ctx stream.Context[operator.PackedChange]) {
	// Each window may emit two rows.
	operator.InPortionsIf(ctx, len(g.Windows) > operator.FewRows/2, func() {
		g.emit(ctx)
		if len(g.Windows) == 0 {
			ctx.Clear()
		}
	})
}

// emit emits the results of the windows that have changed.
func (g *openGroup) emit(ctx stream.Context[operator.PackedChange]) {
	for i := range g.Windows {
		w := &g.Windows[i]
		if !w.Changed {
			continue
		}
		var now []column.Packed
		w.Changed = false
		if w.Rows > 0 {
			now = append(now, g.of.result(stream.KeyOf[string](ctx), w))
		}
		if slices.Equal(now, w.Emitted) {
			continue
		}
		for _, row := range w.Emitted {
			ctx.Emit(operator.PackedChange{Kind: stream.Delete, Row: row})
		}
		for _, row := range now {
			ctx.Emit(operator.PackedChange{Row: row})
		}
		w.Emitted = now
	}
}

func (o *openAggregation) result(key string, w *openWindow) column.Packed {
	row := o.outputs.Get()
	defer o.outputs.Put(row)
	keys := len(o.keys)
	operator.Must(cmp.Or(rowkey.Unpack(row.Columns[:keys], key),
		w.Acc.appendResults(o.aggregation, o.windows.AppendBounds(row.Columns[keys:], w.Start, w.End))))
	row.Buf = o.layout.Append(row.Buf[:0], row.Columns, 0)
	return column.Packed(row.Buf)
}

// OnTimer implements stream.Timed. It frees the windows that have closed, and emits nothing.
func (g *openGroup) OnTimer(ctx stream.Context[operator.PackedChange], _ string, _ time.Time) {
	now, next := operator.TimerWatermark(ctx), operator.Never
	g.Windows = slices.DeleteFunc(g.Windows, func(w openWindow) bool { return w.End <= now })
	if len(g.Windows) > 0 {
		next = g.Windows[0].End
	}
	g.Alarm.Reset(ctx, next, len(g.Windows) > 0)
}
