package exec

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// windows are a plan.Window for rows whose event times are its time column plus a shift.
type windows struct {
	stream.Window
	of      plan.Cutter
	local   *plan.LocalWindows // on the scale of the event times; nil without a zone
	shift   int64
	byClock bool
}

// assignedWindows are for rows whose event time is the last microsecond before their window closes.
var assignedWindows = stream.Tumbling(time.Microsecond)

func windowsOf(in *plan.Node, w *plan.Window) windows {
	shift := w.Lag(in)
	cut := stream.Sliding(w.Size, cmp.Or(w.Slide, w.Size)).Offset(w.Offset + shift)
	switch {
	case w.Assigned:
		cut = assignedWindows
	case w.Gap != 0:
		cut = stream.Session(w.Gap)
	case w.Step != 0:
		cut = stream.Cumulative(w.Size, w.Step).Offset(w.Offset + shift)
	}
	local := w.Local(shift)
	if local != nil {
		cut = cut.On(local)
	}
	return windows{cut, w.Cutter(), local, shift.Microseconds(), in.TimeOf(w.Time) == plan.ProcessingTime}
}

// readsColumn reports whether the windows are cut by the values of a column, and not by the event times that rows have.
func (w windows) readsColumn() bool { return w.of.Time != "" && !w.byClock }

// inWindows gives rows the event times by which the operator of a node cuts them into windows.
func inWindows(b *opBuilder, n *plan.Node, w windows, rows Rows) Rows {
	switch {
	case w.of.Time == "":
		return b.withTime(rows)
	case w.byClock:
		return byClock(rows, n.Name)
	default:
		return b.stamp(rows, n.Name, n.Inputs[0], w.of.Time, time.Duration(w.shift)*time.Microsecond)
	}
}

// tried returns the input of a window operator. In a flow, rejected rows do not advance its watermark.
func tried(b *opBuilder, w windows, rows Rows) Rows {
	if w.of.Time != "" {
		return rows
	}
	return b.excludeRejected(rows, true)
}

// appendBounds adds a window to the first two of some columns, if the operator has such, and returns the others.
func (w windows) appendBounds(to []*column.Vector, start, end int64) []*column.Vector {
	if w.of.Assigned {
		return to
	}
	to[0].AppendLong(start - w.shift)
	to[1].AppendLong(end - w.shift)
	return to[2:]
}

// windowedAggregate adds the operators of an aggregation in windows. Each combination of a key and an accumulator type
// costs seconds of compile time and a megabyte of code, so there are only three.
func (b *aggBuilder) windowedAggregate(n *plan.Node, op plan.Aggregate, a *aggregation, rows Rows) Rows {
	late, w := b.lateRows(n.Name, a.in), windowsOf(n.Inputs[0], op.Window)
	// In an SQL job, the state is the same with and without a dead-letter queue, so that an upgrade can add one.
	twoPhases := a.fixed() && !op.TextKeys && !w.of.Changes() && (!late.kept() || w.of.Time != "")
	if twoPhases && w.readsColumn() {
		b.noteShift(n.Name, w.of.Time, time.Duration(w.shift)*time.Microsecond)
		rows = b.timedValues(a, w, rows, late.schema(a.values))
	} else {
		rows = tried(b.opBuilder, w, b.values(a, inWindows(b.opBuilder, n, w, rows), late.schema(a.values)))
	}
	byBytes := windowing[string]{a, rows, w, late, binaryKeyOf(firstColumns(len(a.keys))), unpackKey}
	switch {
	case op.TextKeys:
		return a.flowWindows(rows, w.Window, late, b.provenance)
	case w.of.Changes():
		return a.openWindows(n, rows, w, late)
	case !twoPhases:
		return slotWindows(byBytes)
	case a.single():
		return fixedWindows[[1]expr.Slot](windowing[longKey]{a, rows, w, late, longKeyOf(0), unpackLongKey})
	default:
		return fixedWindows[[4]expr.Slot](byBytes)
	}
}

// A pane is the accumulator of a window that has closed.
type pane[K comparable, A any] struct {
	Key        K
	Start, End int64
	Acc        A
}

func paneOf[K comparable, A any](p stream.Pane[K], acc A) pane[K, A] {
	return pane[K, A]{p.Key, p.Start.UnixMicro(), p.End.UnixMicro(), acc}
}

// A windowing is an aggregation in windows whose keys are of type K.
type windowing[K comparable] struct {
	*aggregation
	values Rows
	window windows
	late   lateRows

	key       func(Row) K
	unpackKey func([]*column.Vector, K) error
}

// fixed reports whether the accumulator is a few slots without tails.
func (a *aggregation) fixed() bool {
	return len(a.calls) <= 4 && !slices.ContainsFunc(a.calls, func(c call) bool { return !c.Fixed() })
}

// single reports whether such an accumulator is one slot under a long key.
func (a *aggregation) single() bool { return isLongKey(a.in, a.keys) && len(a.calls) <= 1 }

// slotWindows is for any calls.
func slotWindows(w windowing[string]) Rows {
	a, first := w.aggregation, len(w.keys)
	merge := func(s *slots, other slots) { must(s.merge(a, &other)) }
	panes := stream.Windowed(stream.KeyBy(w.values, w.key), w.name, w.window.Window,
		func(s *slots, r Row) { must(s.update(a, r.Batch.Columns[first:], int(r.At), false)) }, merge,
		func(p stream.Pane[string], acc slots) pane[string, slots] {
			if w.window.of.Step == 0 {
				return paneOf(p, acc)
			}
			var own slots // a cumulative accumulator grows on after its result is emitted
			merge(&own, acc)
			return paneOf(p, own)
		}, w.late.use())
	collectLate(w.late, panes.Keeps(a.keeps))
	return paneRows(w, panes, func(s *slots, to []*column.Vector) error { return s.results(a, to) })
}

// fixedWindows is for a few calls that need no tail. Their accumulator has no pointers, so it lies in the operator's
// table, and sliding windows add a row to one slice of time instead of to each window.
func fixedWindows[A [1]expr.Slot | [4]expr.Slot, K comparable](w windowing[K]) Rows {
	calls := w.calls
	merge := func(s *A, other A) {
		for i := range calls {
			must(calls[i].failed(calls[i].MergeFixed(&(*s)[i], &other[i])))
		}
	}
	sums := partials[A](w)
	panes := stream.Windowed(stream.KeyBy(sums, func(p slicePartial[K, A]) K { return p.Key }), w.name, w.window.Window,
		func(s *A, p slicePartial[K, A]) { merge(s, p.Acc) }, merge, paneOf[K, A],
		stream.OnLate(func(late stream.Late, p slicePartial[K, A]) {
			w.late.report(late, func() Row { return p.Record.row(w.late.in) })
		}, w.late.tags()...))
	collectLate(w.late, panes)
	return paneRows(w, panes.Keeps(w.keepsCalls()), func(s *A, to []*column.Vector) (err error) {
		for i := 0; err == nil && i < len(calls); i++ {
			err = calls[i].failed(calls[i].Result(to[i], &(*s)[i], nil))
		}
		return err
	})
}

// paneRows adds the operator that turns the accumulators of closed windows into rows.
func paneRows[K comparable, A any](w windowing[K], panes stream.Stream[pane[K, A]], results func(*A, []*column.Vector) error) Rows {
	keys := len(w.keys)
	return unpack(panes, w.name, w.out, nil, func(to []*column.Vector, panes []pane[K, A]) error {
		for _, v := range to {
			if v.Type.Primitive() {
				v.Reserve(len(panes))
			}
		}
		for i := range panes {
			p := &panes[i]
			if err := cmp.Or(w.unpackKey(to[:keys], p.Key), results(&p.Acc, w.window.appendBounds(to[keys:], p.Start, p.End))); err != nil {
				return err
			}
		}
		return nil
	})
}
