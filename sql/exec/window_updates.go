package exec

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the operators of windows whose results are visible while they are open. Each emits changes, and
// forgets a window without a retraction when it closes.

// openAggregation is a plan.Aggregate in open windows that is compiled. Its rows have the times of inWindows.
type openAggregation struct {
	*aggregation
	windows windows
	layout  *column.Layout
	outputs *scratches
	late    lateRows
}

func (a *aggregation) openWindows(n *plan.Node, values Rows, w windows, late lateRows) Rows {
	o := &openAggregation{a, w, column.NewLayout(a.out), newScratches(a.out), late}
	changes := stream.Actors(stream.KeyBy(values, binaryKeyOf(firstColumns(len(a.keys)))), a.name, func() *openGroup { return &openGroup{of: o} }, late.tags()...)
	collectLate(late, changes.Keeps(a.keepsCalls()+" "+w.of.Signature()))
	return unpackChanges(changes, n, o.layout)
}

// openGroup is the actor of a group.
type openGroup struct {
	Windows []openWindow // by end
	Alarm   alarm

	of *openAggregation `state:"-"`
}

type openWindow struct {
	Start, End int64 // on the scale of the watermark
	Rows       int64
	Acc        slots
	Emitted    []column.Packed // the results that the next replaces; those of several sessions after they have merged
	Changed    bool
}

// Receive implements stream.Actor.
func (g *openGroup) Receive(ctx stream.Context[packedChange], r Row) {
	w, at, watermark := g.of.windows, ctx.Time().UnixMicro(), ctx.Watermark().UnixMicro()
	late := true
	add := func(to *openWindow) {
		must(to.Acc.update(g.of.aggregation, r.Batch.Columns[len(g.of.keys):], int(r.At), r.Gone()))
		to.Rows += stream.Change[Row]{Kind: r.Change}.Sign()
		to.Changed, late = true, false
		g.Alarm.by(ctx, to.End)
	}
	switch {
	case w.of.Gap != 0:
		session := g.session(at, watermark)
		if session != nil {
			add(session)
		}
	case w.of.Assigned:
		if at >= watermark {
			add(g.window(at, at+1))
		}
	default:
		for start, end := range w.of.Covering(at - w.shift) {
			if end+w.shift > watermark {
				add(g.window(start+w.shift, end+w.shift))
			}
		}
	}
	if late {
		g.of.late.drop(ctx, r)
	}
}

func (g *openGroup) endingAt(end int64) (int, bool) {
	return slices.BinarySearchFunc(g.Windows, end, func(w openWindow, end int64) int { return cmp.Compare(w.End, end) })
}

func (g *openGroup) window(start, end int64) *openWindow {
	i, found := slices.BinarySearchFunc(g.Windows, end, func(w openWindow, end int64) int {
		return cmp.Or(cmp.Compare(w.End, end), cmp.Compare(w.Start, start)) // in local time, two may share an end
	})
	if !found {
		g.Windows = slices.Insert(g.Windows, i, openWindow{Start: start, End: end})
	}
	return &g.Windows[i]
}

// session returns the session of a row, merged from all that it touches, or nil if that has closed.
func (g *openGroup) session(at, watermark int64) *openWindow {
	start, end := at, at+g.of.windows.of.Gap.Microseconds()
	from, _ := g.endingAt(at)
	if from == len(g.Windows) || g.Windows[from].Start > end {
		if end <= watermark {
			return nil
		}
		return g.window(start, end)
	}
	w := &g.Windows[from]
	next := from + 1
	if next < len(g.Windows) && g.Windows[next].Start <= end { // a row touches at most two
		other := &g.Windows[next]
		must(w.Acc.merge(g.of.aggregation, &other.Acc))
		w.End, w.Rows, w.Emitted = other.End, w.Rows+other.Rows, append(w.Emitted, other.Emitted...)
		g.Windows = slices.Delete(g.Windows, next, next+1)
	}
	w.Start, w.End = min(w.Start, start), max(w.End, end)
	return w
}

// OnBundle implements stream.Bundled.
func (g *openGroup) OnBundle(ctx stream.Context[packedChange]) {
	inPortionsIf(ctx, len(g.Windows) > fewRows/2, func() {
		g.emit(ctx)
		if len(g.Windows) == 0 {
			ctx.Clear()
		}
	})
}

// emit emits the results of the windows that have changed.
func (g *openGroup) emit(ctx stream.Context[packedChange]) {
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
			ctx.Emit(packedChange{Kind: stream.Delete, Row: row})
		}
		for _, row := range now {
			ctx.Emit(packedChange{Row: row})
		}
		w.Emitted = now
	}
}

func (o *openAggregation) result(key string, w *openWindow) column.Packed {
	row := o.outputs.get()
	defer o.outputs.Put(row)
	keys := len(o.keys)
	must(cmp.Or(unpackKey(row.Columns[:keys], key), w.Acc.results(o.aggregation, o.windows.appendBounds(row.Columns[keys:], w.Start, w.End))))
	row.buf = o.layout.Append(row.buf[:0], row.Columns, 0)
	return column.Packed(row.buf)
}

// OnTimer implements stream.Timed.
func (g *openGroup) OnTimer(ctx stream.Context[packedChange], _ string, _ time.Time) {
	now, next := reached(ctx), never
	g.Windows = slices.DeleteFunc(g.Windows, func(w openWindow) bool { return w.End <= now })
	if len(g.Windows) > 0 {
		next = g.Windows[0].End
	}
	g.Alarm.reset(ctx, next, len(g.Windows) > 0)
}

// inWindow reports whether the window of a row with a time for assignedWindows is open, and sets the timer that ends it.
func inWindow[Out any](ctx stream.Context[Out]) bool {
	if ctx.Time().Before(ctx.Watermark()) {
		ctx.Clear()
		return false
	}
	ctx.SetTimer("close", ctx.Time().Add(time.Microsecond))
	return true
}

type placeChange = stream.Change[place]

// openRanking is a plan.TopN in open windows that is compiled.
type openRanking struct {
	*ranking
	retracts bool
	late     lateRows
}

func (k *ranking) openWindows(n *plan.Node, rows stream.Keyed[string, Row], late lateRows) Rows {
	o := &openRanking{k, n.Inputs[0].Mode == plan.Retract, late}
	places := stream.Actors(rows, n.Name, func() *openLeaders { return &openLeaders{of: o} }, late.tags()...)
	collectLate(late, places.Keeps(k.keeps))
	return unpack(places, n.Name, n.Schema, kindOf, func(to []*column.Vector, changes []placeChange) error {
		places := make([]place, len(changes))
		for i, c := range changes {
			places[i] = c.Row
		}
		return k.fill(to, places)
	})
}

// openLeaders is the actor of a partition, which lies in one window.
type openLeaders struct {
	Rows    []rankedRow // all of them if rows can be retracted, and otherwise those of the result; sorted
	Emitted []place

	of      *openRanking `state:"-"`
	changed bool         `state:"-"`
}

// Receive implements stream.Actor.
func (l *openLeaders) Receive(ctx stream.Context[placeChange], r Row) {
	if !inWindow(ctx) {
		l.of.late.drop(ctx, r)
		return
	}
	l.changed = true
	row := l.of.ranked(l.of.appendSortKey(make([]byte, 0, 64), r), r)
	switch i, found := slices.BinarySearchFunc(l.Rows, row, rankedRow.compare); {
	case l.of.Ties != plan.ByValues:
		l.Rows = l.of.winner(append(l.Rows, row))
	case !r.Gone():
		l.Rows = slices.Insert(l.Rows, i, row)
	case found:
		l.Rows = slices.Delete(l.Rows, i, i+1)
	default:
		ctx.Count(unmatchedRetractions, 1)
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
			number = 0
		}
		now = append(now, place{Row: row, Number: number})
	}
	was := l.Emitted
	l.Emitted = now
	inPortionsIf(ctx, len(was)+len(now) > fewRows, func() {
		emitMissing(ctx, stream.Delete, was, now)
		emitMissing(ctx, stream.Insert, now, was)
	})
}

// emitMissing emits the places that other lacks.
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

// OnTimer implements stream.Timed.
func (l *openLeaders) OnTimer(ctx stream.Context[placeChange], _ string, _ time.Time) { ctx.Clear() }

type pairChange = stream.Change[pair]

func (m *matcher) openWindowJoin(n *plan.Node, rows stream.Keyed[string, sidedRow], late lateRows) Rows {
	changes := stream.Actors(rows, n.Name, func() *openJoiner { return &openJoiner{of: m, late: late} }, late.tags()...)
	collectLate(late, changes.Keeps(m.keeps(n.Op.(plan.WindowJoin))))
	return unpackPairs(changes, n, m.left, m.right, kindOf, func(c *pairChange) *pair { return &c.Row })
}

// openJoiner is the actor of a join key, which lies in one window.
type openJoiner struct {
	Left, Right []countedRow

	of   *matcher `state:"-"`
	late lateRows `state:"-"`
}

type countedRow struct {
	Row     column.Packed
	Matches int64
}

// Receive implements stream.Actor.
func (j *openJoiner) Receive(ctx stream.Context[pairChange], r sidedRow) {
	if !inWindow(ctx) {
		j.late.drop(ctx, j.of.unpacked(r))
		return
	}
	inPortionsIf(ctx, len(j.Left)+len(j.Right) > fewRows/2, func() { j.apply(ctx, r) })
}

func (j *openJoiner) apply(ctx stream.Context[pairChange], r sidedRow) {
	own, others, kind, sign := &j.Left, j.Right, stream.Insert, int64(1)
	if r.Right {
		own, others = &j.Right, j.Left
	}
	if r.Gone {
		i := slices.IndexFunc(*own, func(c countedRow) bool { return c.Row == r.Row })
		if i < 0 {
			ctx.Count(unmatchedRetractions, 1)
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
		if !j.of.holds(p.Left, p.Right) {
			continue
		}
		if j.of.kind < plan.SemiJoin {
			ctx.Emit(pairChange{Kind: kind, Row: p})
		}
		was := *other
		row.Matches, other.Matches = row.Matches+1, other.Matches+sign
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

// emitAlone emits the result that a row is without a partner, if it is one.
func (j *openJoiner) emitAlone(ctx stream.Context[pairChange], kind stream.ChangeKind, r countedRow, right bool) {
	switch padsLeft, padsRight := j.of.kind.Pads(); {
	case right && padsRight && r.Matches == 0:
		ctx.Emit(pairChange{Kind: kind, Row: pair{j.of.left.nulls, r.Row}})
	case !right && (padsLeft && r.Matches == 0 || j.of.kind == plan.SemiJoin && r.Matches > 0):
		ctx.Emit(pairChange{Kind: kind, Row: pair{r.Row, j.of.right.nulls}})
	}
}

// OnTimer implements stream.Timed.
func (j *openJoiner) OnTimer(ctx stream.Context[pairChange], _ string, _ time.Time) { ctx.Clear() }
