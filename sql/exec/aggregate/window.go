package aggregate

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file chooses the implementation of a window aggregate, and has those that emit each result once, when the
// watermark closes its window. They correspond to Flink's window aggregation:
//
//	SELECT shop, window_start, sum(price) FROM TABLE(TUMBLE(TABLE sales, DESCRIPTOR(ts), INTERVAL '1' HOUR))
//	GROUP BY shop, window_start, window_end
//
// There are four implementations:
//
//	flowWindows   the window step of a flow (flow_window.go)
//	openWindows   results that change after they were emitted (window_open.go)
//	fixedWindows  up to four calls with fixed-size state, pre-aggregated before the exchange (window_partials.go)
//	slotWindows   all other calls, in two stages if the plan balances their DISTINCT (window_distinct.go)
//
// The choice decides the types of the stored key and accumulator. So it must stay the same for a given plan, or the job
// could not restore its checkpoints.

// addWindowed adds the operators of a window aggregate. Each instantiation with a key type and an accumulator type
// costs seconds of compile time and a megabyte of code, so there are only three.
func (b *Builder) addWindowed(n *plan.Node, op plan.Aggregate, a *aggregation, rows Rows) Rows {
	late, w := b.LateRows(n.Name, a.in), window.NewAssigner(n.Inputs[0], op.Window)
	// SQL windows always have a time column. So an SQL job has the same state with and without a dead-letter queue, and
	// an upgrade can add one.
	twoPhases := a.hasFixedSlots() && !op.TextKeys && !w.Cutter.Changes() &&
		(!late.AreDeadLetters() || w.Cutter.Time != "")
	if twoPhases && w.ReadsColumn() {
		b.NoteShift(n.Name, w.Cutter.Time, time.Duration(w.Shift)*time.Microsecond)
		rows = b.addTimedValues(a, w, rows, late.Schema(a.values))
	} else {
		rows = window.ExcludeRejected(b.Builder, w,
			b.addValues(a, window.AssignTimes(b.Builder, n, w, rows), late.Schema(a.values)))
	}
	byBytes := windowing[string]{a, rows, w, late, rowkey.BinaryOf(rowkey.FirstColumns(len(a.keys))), rowkey.Unpack}
	switch {
	case op.TextKeys:
		return a.flowWindows(rows, w.Window, late, b.Provenance)
	case w.Cutter.Changes():
		return a.openWindows(n, rows, w, late)
	case b.Plan.IsBalanced(n):
		return b.twoStageWindows(n, op, byBytes)
	case !twoPhases:
		return slotWindows(byBytes)
	case a.hasSingleSlot():
		return fixedWindows[[1]expr.Slot](windowing[rowkey.Long]{a, rows, w, late, rowkey.LongOf(0), rowkey.UnpackLong})
	default:
		return fixedWindows[[4]expr.Slot](byBytes)
	}
}

// A windowing is a window aggregate whose keys have the type K.
type windowing[K comparable] struct {
	*aggregation
	values Rows
	window window.Assigner
	late   operator.LateRows

	key       func(Row) K
	unpackKey func([]*column.Vector, K) error
}

// hasFixedSlots reports whether the accumulator fits in four fixed-size slots.
func (a *aggregation) hasFixedSlots() bool {
	return len(a.calls) <= 4 && !slices.ContainsFunc(a.calls, func(c call) bool { return !c.Fixed() })
}

// hasSingleSlot reports whether the aggregate has at most one call, and a single BIGINT column as its key.
func (a *aggregation) hasSingleSlot() bool { return rowkey.IsLong(a.in, a.keys) && len(a.calls) <= 1 }

// slotWindows adds the window operator for any calls. Its accumulator is a slots.
func slotWindows(w windowing[string]) Rows {
	results := func(s *slots, to []*column.Vector) error { return s.appendResults(w.aggregation, to) }
	return paneRows(w, slotPanes(w, w.name, len(w.keys)), results)
}

// slotPanes adds that operator under a name. first is the column that has the argument of the first call.
func slotPanes(w windowing[string], name string, first int) stream.Stream[slotsPane] {
	a := w.aggregation
	merge := func(s *slots, other slots) { operator.Must(s.merge(a, &other)) }
	panes := stream.Windowed(stream.KeyBy(w.values, w.key), name, w.window.Window,
		func(s *slots, r Row) { operator.Must(s.update(a, r.Batch.Columns[first:], int(r.At), false)) }, merge,
		func(p stream.Pane[string], acc slots) window.Pane[string, slots] {
			if w.window.Cutter.Step == 0 {
				return window.PaneOf(p, acc)
			}
			var own slots // a copy, because a cumulative accumulator keeps changing after it was emitted
			merge(&own, acc)
			return window.PaneOf(p, own)
		}, w.late.OnLate())
	operator.CollectLate(w.late, panes.Keeps(a.signature))
	return panes
}

// fixedWindows adds the window operator for a few calls with fixed-size state. The accumulator has no pointers, so it
// is stored inline in the operator's table. Sliding windows add a row to one slice of time instead of to each window.
func fixedWindows[A [1]expr.Slot | [4]expr.Slot, K comparable](w windowing[K]) Rows {
	calls := w.calls
	merge := func(s *A, other A) {
		for i := range calls {
			operator.Must(calls[i].wrapErr(calls[i].MergeFixed(&(*s)[i], &other[i])))
		}
	}
	sums := addPartials[A](w)
	panes := stream.Windowed(stream.KeyBy(sums, func(p slicePartial[K, A]) K { return p.Key }), w.name, w.window.Window,
		func(s *A, p slicePartial[K, A]) { merge(s, p.Acc) }, merge, window.PaneOf[K, A],
		stream.OnLate(func(late stream.Late, p slicePartial[K, A]) {
			w.late.Report(late, func() Row { return p.Record.row(w.late.Input) })
		}, w.late.Tags()...))
	operator.CollectLate(w.late, panes)
	return paneRows(w, panes.Keeps(w.callsSignature()), func(s *A, to []*column.Vector) (err error) {
		for i := 0; err == nil && i < len(calls); i++ {
			err = calls[i].wrapErr(calls[i].Result(to[i], &(*s)[i], nil))
		}
		return err
	})
}

// paneRows adds the operator that turns the accumulators of closed windows into rows.
func paneRows[K comparable, A any](
	w windowing[K], panes stream.Stream[window.Pane[K, A]], results func(*A, []*column.Vector) error,
) Rows {
	keys := len(w.keys)
	return operator.Unpack(panes, w.name, w.out, nil, func(to []*column.Vector, panes []window.Pane[K, A]) error {
		for _, v := range to {
			if v.Type.Primitive() {
				v.Reserve(len(panes))
			}
		}
		for i := range panes {
			p := &panes[i]
			if err := cmp.Or(w.unpackKey(to[:keys], p.Key),
				results(&p.Acc, w.window.AppendBounds(to[keys:], p.Start, p.End))); err != nil {
				return err
			}
		}
		return nil
	})
}
