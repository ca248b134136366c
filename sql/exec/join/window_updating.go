package join

import (
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the window join that emits results while the window is still open, and corrects them with
// retractions. It works like a regular join whose state is dropped when the watermark closes the window.
//
//	l LEFT JOIN r, in one window:   +l1  =>  +(l1, NULL)
//	                                +r1  =>  +(l1, r1)  -(l1, NULL)
//
// Each stored row counts its current matches on the other side. Its result without a partner (a padded row, or the row
// of a semi or anti join) changes only when that count moves between 0 and 1. Rows for a closed window are late, and
// are dropped.

type pairChange = stream.Change[pair]

func (m *matcher) addUpdatingJoin(n *plan.Node, rows stream.Keyed[string, sidedRow], late operator.LateRows) Rows {
	changes := stream.Actors(rows, n.Name, func() *openJoiner { return &openJoiner{of: m, late: late} }, late.Tags()...)
	operator.CollectLate(late, changes.Keeps(m.stateSignature(n.Op.(plan.WindowJoin))))
	return unpackPairs(changes, n, m.left, m.right, operator.KindOf, func(c *pairChange) *pair { return &c.Row })
}

// openJoiner is the state and the logic (stream.Actor) of one join key. The key includes the window's end.
//
// Stored: schemas have the name openJoiner and its exported fields. Never rename them.
type openJoiner struct {
	Left, Right []countedRow

	of   *matcher          `state:"-"`
	late operator.LateRows `state:"-"`
}

// A countedRow is a stored row with the number of its matches.
//
// Stored: schemas have the name countedRow and its exported fields. Never rename them.
type countedRow struct {
	Row     column.Packed
	Matches int64
}

// Receive implements stream.Actor.
func (j *openJoiner) Receive(ctx stream.Context[pairChange], r sidedRow) {
	if !window.IsOpen(ctx) {
		j.late.Drop(ctx, j.of.unpackRow(r))
		return
	}
	operator.InPortionsIf(ctx, len(j.Left)+len(j.Right) > operator.FewRows/2, func() { j.apply(ctx, r) })
}

func (j *openJoiner) apply(ctx stream.Context[pairChange], r sidedRow) {
	own, others, kind, sign := &j.Left, j.Right, stream.Insert, int64(1)
	if r.Right {
		own, others = &j.Right, j.Left
	}
	if r.Gone {
		i := slices.IndexFunc(*own, func(c countedRow) bool { return c.Row == r.Row })
		if i < 0 {
			ctx.Count(operator.UnmatchedRetractionsMetric, 1)
			return
		}
		*own, kind, sign = slices.Delete(*own, i, i+1), stream.Delete, -1
	}
	row := countedRow{Row: r.Row}
	for i := range others {
		other, p := &others[i], pair{r.Row, others[i].Row}
		if r.Right {
			p = pair{other.Row, r.Row}
		}
		if !j.of.matches(p.Left, p.Right) {
			continue
		}
		if j.of.kind < plan.SemiJoin {
			ctx.Emit(pairChange{Kind: kind, Row: p})
		}
		was := *other
		row.Matches, other.Matches = row.Matches+1, other.Matches+sign
		// The partner got its first match or lost its last. Replace its old result, if any, with the new one.
		if was.Matches == 0 || other.Matches == 0 {
			j.emitAlone(ctx, stream.Delete, was, !r.Right)
			j.emitAlone(ctx, stream.Insert, *other, !r.Right)
		}
	}
	j.emitAlone(ctx, kind, row, r.Right)
	if !r.Gone {
		*own = append(*own, row)
	}
}

// emitAlone emits a row without a partner, if the join kind and the row's match count make it a result.
func (j *openJoiner) emitAlone(ctx stream.Context[pairChange], kind stream.ChangeKind, r countedRow, right bool) {
	switch padsLeft, padsRight := j.of.kind.Pads(); {
	case right && padsRight && r.Matches == 0:
		ctx.Emit(pairChange{Kind: kind, Row: pair{j.of.left.nulls, r.Row}})
	case !right && (padsLeft && r.Matches == 0 || j.of.kind == plan.SemiJoin && r.Matches > 0):
		ctx.Emit(pairChange{Kind: kind, Row: pair{r.Row, j.of.right.nulls}})
	}
}

// OnTimer implements stream.Timed. window.IsOpen has set the timer for the close of the window.
func (j *openJoiner) OnTimer(ctx stream.Context[pairChange], _ string, _ time.Time) { ctx.Clear() }
