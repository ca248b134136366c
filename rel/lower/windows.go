package lower

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// windows are a rel.Window for rows whose event times are its time column plus a shift.
type windows struct {
	stream.Window
	of      *rel.Window
	shift   int64
	byClock bool
}

// assignedWindows are for rows whose event time is the last microsecond before their window closes.
var assignedWindows = stream.Tumbling(time.Microsecond)

func windowsOf(in *rel.Node, w *rel.Window) windows {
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
	return windows{cut, w, shift.Microseconds(), in.TimeOf(w.Time) == rel.ProcessingTime}
}

// inWindows gives rows the event times by which the operator of a node cuts them into windows.
func (b *builder) inWindows(n *rel.Node, w windows, rows Rows) Rows {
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
func (b *builder) tried(w windows, rows Rows) Rows {
	if w.of.Time != "" {
		return rows
	}
	return b.trial.before(b, rows, true)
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

func (b *builder) windowedAggregate(n *rel.Node, op rel.Aggregate, a *aggregation, rows Rows) Rows {
	late, w := lateRows{b, n.Name, a.in}, windowsOf(n.Inputs[0], op.Window)
	if a.fixed() && w.of.Time != "" && w.of.Gap == 0 && !w.of.Open && !late.kept() {
		if b.shifts[n.Name] = (timeShift{w.of.Time, time.Duration(w.shift) * time.Microsecond}); w.byClock {
			rows = byClock(rows, n.Name)
		}
		return a.windows(b.timedValues(a, w, rows), w, late, true)
	}
	rows = b.tried(w, b.values(a, b.inWindows(n, w, rows), late.schema(a.values)))
	switch {
	case op.TextKeys:
		return a.flowWindows(rows, w.Window, late)
	case op.Window.Open:
		return a.openWindows(n, rows, w, late)
	default:
		return a.windows(rows, w, late, false)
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
	values    Rows
	window    windows
	late      lateRows
	twoPhases bool // values are timedValues

	key       func(Row) K
	hash      func(K) uint64
	unpackKey func([]*column.Vector, K) error
}

// fixed reports whether the accumulator is a few slots without tails.
func (a *aggregation) fixed() bool {
	return len(a.calls) <= 4 && !slices.ContainsFunc(a.calls, func(c call) bool { return !c.Fixed() })
}

// windows adds the operators of windows without text keys. It chooses the cheapest key and accumulator that fit.
func (a *aggregation) windows(values Rows, w windows, late lateRows, twoPhases bool) Rows {
	first, seed := len(a.keys), maphash.MakeSeed()
	byLong := windowing[longKey]{a, values, w, late, twoPhases, longKeyOf(0), func(k longKey) uint64 { return uint64(k.Value) }, unpackLongKey}
	byBytes := windowing[string]{a, values, w, late, twoPhases, binaryKeyOf(firstColumns(first)), func(k string) uint64 { return maphash.String(seed, k) }, unpackKey}
	switch long, one := isLongKey(a.in, a.keys), len(a.calls) <= 1; {
	case !a.fixed():
	case long && one:
		return fixedWindows[[1]expr.Slot](byLong)
	case long:
		return fixedWindows[[4]expr.Slot](byLong)
	case one:
		return fixedWindows[[1]expr.Slot](byBytes)
	default:
		return fixedWindows[[4]expr.Slot](byBytes)
	}
	return paneRows(byBytes, a.keeps,
		func(s *slots, r Row) { must(s.update(a, r.Batch.Columns[first:], int(r.At), false)) },
		func(s *slots, other slots) { must(s.merge(a, &other)) },
		func(s *slots, to []*column.Vector) error { return s.results(a, to) })
}

// fixedWindows is for a few calls that need no tail. Their accumulator has no pointers, so it lies in the operator's
// table, and sliding windows add a row to one slice of time instead of to each window.
func fixedWindows[A [1]expr.Slot | [4]expr.Slot, K comparable](w windowing[K]) Rows {
	first, calls := len(w.keys), w.calls
	return paneRows(w, w.keepsCalls(),
		func(s *A, r Row) {
			for i := range calls {
				must(calls[i].failed(calls[i].Add(&(*s)[i], nil, r.Batch.Columns[first+i], int(r.At))))
			}
		},
		func(s *A, other A) {
			for i := range calls {
				must(calls[i].failed(calls[i].Merge(&(*s)[i], nil, &other[i], nil)))
			}
		},
		func(s *A, to []*column.Vector) (err error) {
			for i := 0; err == nil && i < len(calls); i++ {
				err = calls[i].failed(calls[i].Result(to[i], &(*s)[i], nil))
			}
			return err
		})
}

// paneRows adds a window operator with accumulators of type A, and the operator that turns them into rows.
func paneRows[K comparable, A any](w windowing[K], keeps string, add func(*A, Row), merge func(*A, A), results func(*A, []*column.Vector) error) Rows {
	keys := len(w.keys)
	result := paneOf[K, A]
	if w.window.of.Step != 0 { // the accumulator grows on after its result is emitted
		result = func(p stream.Pane[K], acc A) pane[K, A] {
			var own A
			merge(&own, acc)
			return paneOf(p, own)
		}
	}
	var panes stream.Stream[pane[K, A]]
	if w.twoPhases {
		panes = stream.Windowed(stream.KeyBy(partials(w, add), func(p slicePartial[K, A]) K { return p.Key }), w.name, w.window.Window,
			func(acc *A, p slicePartial[K, A]) { merge(acc, p.Acc) }, merge, result,
			stream.OnLate(func(late stream.Late, _ slicePartial[K, A]) { w.late.report(late, nil) }))
	} else {
		panes = stream.Windowed(stream.KeyBy(w.values, w.key), w.name, w.window.Window, add, merge, result, w.late.use())
	}
	collectLate(w.late, panes.Keeps(keeps))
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
