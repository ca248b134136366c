package lower

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/stream"
)

// windows are a rel.Window for rows whose event times are the lag after their time column.
type windows struct {
	stream.Window
	of  *rel.Window
	lag int64
}

// inWindows gives rows the event times by which an operator of a node cuts them into windows.
func (b *builder) inWindows(n *rel.Node, w *rel.Window, rows Rows) (Rows, windows) {
	var lag time.Duration
	switch {
	case w.Assigned:
		return b.byWindowEnd(rows, n.Name, n.Inputs[0], w.Time), windows{Window: assignedWindows, of: w}
	case w.Time == "":
		rows = b.withTime(rows)
	case n.Inputs[0].TimeOf(w.Time) == rel.ProcessingTime:
		rows = byClock(rows, n.Name)
	default:
		lag = w.Lag(n.Inputs[0])
		rows = b.stamp(rows, n.Name, n.Inputs[0], w.Time, lag)
	}
	cut := stream.Sliding(w.Size, cmp.Or(w.Slide, w.Size)).Offset(w.Offset + lag)
	if w.Gap != 0 {
		cut = stream.Session(w.Gap)
	} else if w.Step != 0 {
		cut = stream.Cumulative(w.Size, w.Step).Offset(w.Offset + lag)
	}
	return rows, windows{cut, w, lag.Microseconds()}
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
	to[0].AppendLong(start - w.lag)
	to[1].AppendLong(end - w.lag)
	return to[2:]
}

func (b *builder) windowedAggregate(n *rel.Node, op rel.Aggregate, a *aggregation, rows Rows) Rows {
	late := lateRows{b, n.Name, a.in}
	rows, w := b.inWindows(n, op.Window, rows)
	rows = b.tried(w, b.values(a, rows, late.schema(a.values)))
	switch {
	case op.TextKeys:
		return a.flowWindows(rows, w.Window, late)
	case op.Window.Open:
		return a.openWindows(n, rows, w, late)
	default:
		return a.windows(rows, w, late)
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
	rows      stream.Keyed[K, Row] // of values
	unpackKey func([]*column.Vector, K) error
	window    windows
	late      lateRows
}

// windows adds the operators of windows without text keys. It chooses the cheapest key and accumulator that fit.
func (a *aggregation) windows(values Rows, w windows, late lateRows) Rows {
	first := len(a.keys)
	fixed := len(a.calls) <= 4 && !slices.ContainsFunc(a.calls, func(c call) bool { return !c.Fixed() })
	if fixed && isLongKey(a.in, a.keys) {
		byLong := windowing[longKey]{a, stream.KeyBy(values, longKeyOf(0)), unpackLongKey, w, late}
		if len(a.calls) == 1 {
			return fixedWindows[[1]expr.Slot](byLong)
		}
		return fixedWindows[[4]expr.Slot](byLong)
	}
	byBytes := windowing[string]{a, stream.KeyBy(values, binaryKeyOf(firstColumns(first))), unpackKey, w, late}
	if fixed {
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
	panes := stream.Windowed(w.rows, w.name, w.window.Window, add, merge, result, w.late.use()).Keeps(keeps)
	collectLate(w.late, panes)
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
