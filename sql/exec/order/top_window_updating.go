package order

import (
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/window"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the window top-n that emits results while the window is still open, and corrects them with
// retractions.
//
//	top 2 by price, in one window:   +5, +9  =>  +9  +5
//	                                 +7      =>  -5  +7
//
// Each partition keeps its rows sorted, and remembers the result that it last emitted. After each bundle (mini-batch)
// of rows, it emits the difference to the new result, retractions first. When the watermark closes the window, the
// state is dropped and the last result stands. Rows for a closed window are late, and are dropped.

type placeChange = stream.Change[place]

// An openRanking is the compiled form of such a top-n.
type openRanking struct {
	*ranking
	retracts bool
	late     operator.LateRows
}

func (k *ranking) addUpdatingWindows(n *plan.Node, rows stream.Keyed[string, Row], late operator.LateRows) Rows {
	o := &openRanking{k, n.Inputs[0].Mode == plan.Retract, late}
	places := stream.Actors(rows, n.Name, func() *openLeaders { return &openLeaders{of: o} }, late.Tags()...)
	operator.CollectLate(late, places.Keeps(k.stateSignature))
	return operator.Unpack(places, n.Name, n.Schema, operator.KindOf,
		func(to []*column.Vector, changes []placeChange) error {
			places := make([]place, len(changes))
			for i, c := range changes {
				places[i] = c.Row
			}
			return k.unpackResults(to, places)
		})
}

// openLeaders is the state and the logic (stream.Actor) of one partition, which lies in one window.
//
// Stored: schemas have the name openLeaders and its exported fields. Never rename them.
type openLeaders struct {
	Rows    []rankedRow // all of them if rows can be retracted, and otherwise those of the result; sorted
	Emitted []place

	of      *openRanking `state:"-"`
	changed bool         `state:"-"`
}

// Receive implements stream.Actor.
func (l *openLeaders) Receive(ctx stream.Context[placeChange], r Row) {
	if !window.IsOpen(ctx) {
		l.of.late.Drop(ctx, r)
		return
	}
	l.changed = true
	row := l.of.ranked(l.of.appendSortKey(make([]byte, 0, 64), r), r)
	switch i, found := slices.BinarySearchFunc(l.Rows, row, rankedRow.compare); {
	case l.of.Ties != plan.ByValues:
		l.Rows = l.of.keepFirst(append(l.Rows, row))
	case !r.Gone():
		l.Rows = slices.Insert(l.Rows, i, row)
	case found:
		l.Rows = slices.Delete(l.Rows, i, i+1)
	default:
		ctx.Count(operator.UnmatchedRetractionsMetric, 1)
	}
}

// OnBundle implements stream.Bundled.
func (l *openLeaders) OnBundle(ctx stream.Context[placeChange]) {
	if !l.changed {
		return
	}
	l.changed = false
	n := min(l.of.N, len(l.Rows))
	for l.of.Rank && n < len(l.Rows) && l.Rows[n].Sort == l.Rows[n-1].Sort {
		n++
	}
	if !l.of.retracts {
		l.Rows = slices.Delete(l.Rows, n, len(l.Rows))
	}
	var now []place
	for number, row := range (bestRows{Rows: l.Rows[:n], Kept: n}).numbered(l.of.ranking) {
		if l.of.Number == "" {
			// The query does not select the rank, so a row that only changes its rank must compare as unchanged.
			number = 0
		}
		now = append(now, place{Row: row, Number: number})
	}
	was := l.Emitted
	l.Emitted = now
	operator.InPortionsIf(ctx, len(was)+len(now) > operator.FewRows, func() {
		emitMissing(ctx, stream.Delete, was, now)
		emitMissing(ctx, stream.Insert, now, was)
	})
}

// emitMissing emits the results in places that are not in other, counting duplicates.
func emitMissing(ctx stream.Context[placeChange], kind stream.ChangeKind, places, other []place) {
	counts := make(map[place]int, len(other))
	for _, p := range other {
		counts[p]++
	}
	for _, p := range places {
		counts[p]--
		if counts[p] < 0 {
			ctx.Emit(placeChange{Kind: kind, Row: p})
		}
	}
}

// OnTimer implements stream.Timed. window.IsOpen has set the timer for the close of the window.
func (l *openLeaders) OnTimer(ctx stream.Context[placeChange], _ string, _ time.Time) { ctx.Clear() }
