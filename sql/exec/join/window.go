package join

import (
	"iter"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the window join (Flink's WindowJoinOperator), whose keys include the end of a window.
//
//	SELECT * FROM TABLE(TUMBLE(TABLE a, ...)) l JOIN TABLE(TUMBLE(TABLE b, ...)) r
//	ON l.id = r.id AND l.window_start = r.window_start AND l.window_end = r.window_end
//
// The rows of both inputs are merged into one stream, and buffered by key. When the watermark closes the window, a
// nested loop joins them, and they are freed. Each result is thus emitted once and never retracted. Rows for a closed
// window are late. A join that emits results while the window is open is in window_updating.go.

// A sidedRow is a packed row with its key and its input. Gone marks a retraction.
//
// Stored: schemas have the name sidedRow and its exported fields. Never rename them.
type sidedRow struct {
	Key         string
	Row         column.Packed
	Right, Gone bool
}

// windowRows are the rows of a key and a window.
//
// Stored: schemas have the name windowRows and its exported fields. Never rename them.
type windowRows struct{ Left, Right []column.Packed }

func (w *windowRows) add(r sidedRow) {
	if r.Right {
		w.Right = append(w.Right, r.Row)
	} else {
		w.Left = append(w.Left, r.Row)
	}
}

func (w *windowRows) merge(other windowRows) {
	w.Left, w.Right = append(w.Left, other.Left...), append(w.Right, other.Right...)
}

// AddWindow adds the operators that join the rows of equal windows.
func AddWindow(b *operator.Builder, n *plan.Node, op plan.WindowJoin, in []Rows) (Rows, error) {
	m, err := newMatcher(n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	// The end of a window is exclusive, so its last instant is a microsecond earlier.
	lag := op.Lag(n.Inputs[0], n.Inputs[1]) - time.Microsecond
	b.NoteShift(n.Name, op.Join.LeftKeys[op.End], lag)
	endOf := func(s *joinSide) operator.TimeColumn {
		return operator.TimeColumn{Index: s.keys[op.End], Shift: lag.Microseconds()}
	}
	padsLeft, padsRight := m.kind.Pads()
	left := m.left.sidedRows(in[0], n.Name, endOf(m.left), false, padsLeft)
	right := m.right.sidedRows(in[1], n.Name, endOf(m.right), true, padsRight)
	both := stream.KeyBy(stream.Union(left, right), func(r sidedRow) string { return r.Key })
	late := b.LateRows(n.Name, nil)
	if n.Mode == plan.Retract {
		return m.addUpdatingJoin(n, both, late), nil
	}
	windows := stream.Windowed(both, n.Name, window.Assigned, (*windowRows).add, (*windowRows).merge,
		func(_ stream.Pane[string], rows windowRows) windowRows { return rows },
		stream.OnLate(func(at stream.Late, r sidedRow) { late.Report(at, func() Row { return m.unpackRow(r) }) },
			late.Tags()...))
	operator.CollectLate(late, windows.Keeps(m.stateSignature(op)))
	return m.addUnpack(stream.FlatMap(windows, n.Name+" pairs", m.joinRows), n), nil
}

// sidedRows adds the operator that packs the rows of a side, and gives them the time at which their window closes.
func (s *joinSide) sidedRows(
	rows Rows, join string, end operator.TimeColumn, right, unmatched bool,
) stream.Stream[sidedRow] {
	return stream.ProcessMany(rows, join+" "+s.name, func(out stream.Emitter[sidedRow], rows []Row) error {
		var p operator.RowPacker
		for i, r := range rows {
			if packed, ok := s.pack(&p, r, unmatched); ok {
				at, _ := end.Of(r) // the end of a window is never null
				out.For(i)
				out.SetTime(time.UnixMicro(at))
				out.Emit(sidedRow{packed.Key, packed.Row, right, r.Gone()})
			}
		}
		return nil
	})
}

// unpackRow returns a row as its input had it.
func (m *matcher) unpackRow(r sidedRow) Row {
	side := m.left
	if r.Right {
		side = m.right
	}
	batch, err := operator.UnpackBatch(side.schema, side.layout, r.Row)
	operator.Must(err)
	return Row{Batch: batch}
}

// joinRows yields the results for the rows of one key and window.
func (m *matcher) joinRows(rows windowRows) iter.Seq[pair] {
	return func(yield func(pair) bool) {
		padsLeft, padsRight := m.kind.Pads()
		var matched []bool
		if padsRight {
			matched = make([]bool, len(rows.Right))
		}
		for _, l := range rows.Left {
			found := false
			for i, r := range rows.Right {
				if !m.matches(l, r) {
					continue
				}
				found = true
				if m.kind >= plan.SemiJoin {
					break
				}
				if padsRight {
					matched[i] = true
				}
				if !yield(pair{l, r}) {
					return
				}
			}
			if (found && m.kind == plan.SemiJoin || !found && padsLeft) && !yield(pair{l, m.right.nulls}) {
				return
			}
		}
		for i, found := range matched {
			if !found && !yield(pair{m.left.nulls, rows.Right[i]}) {
				return
			}
		}
	}
}
