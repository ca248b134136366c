package stream

import (
	"math"
	"slices"
	"sync"
	"time"
)

// JoinTable joins each left row with the rows that a table has for its key at its event time. The
// table is a stream of changes, each of which holds from its event time on: delta.Static makes one of
// a Delta table, while those of Last or JoinAll are refused. f is called for each row of the table that has the key, and once with nil where there
// is none; it must not change the rows.
//
//	products := delta.Static[Product](g, "products", "dim/products", delta.RefreshEvery(10*time.Minute))
//	byID := stream.KeyBy(products, func(c stream.Change[Product]) string { return c.Row.ID })
//	named := stream.JoinTable(salesByProduct, byID, "named", func(s Sale, p *Product) Named { return name(s, p) })
//
// A result comes when event time has passed the left row, and has that event time. So it is the
// same whichever stream is read faster, and when rows are read again after a failure; later changes
// of the table do not change it. A left row that comes late joins the table as it is by then, and
// counts as late.
//
// The table is kept by key, on disk where memory is short; a row of it until it goes.
func JoinTable[K comparable, L, R, Out any](l Keyed[K, L], table Keyed[K, Change[R]], name string, f func(l L, r *R) Out) Stream[Out] {
	awaitEnds(name, untimed(l.edge.in()))
	input := sync.OnceValue(func() changelog {
		c := traceChanges(table.edge.in(), false)
		c.ordered = false // changes are applied by their event times, not as they arrive
		return c
	})
	of := &tableJoin[L, R, Out]{f: f, waiting: newPile[L]("waiting"), coming: newPile[Change[R]]("coming"), rows: newBag[R]("table", input)}
	init := func() *tableJoiner[L, R, Out] { return &tableJoiner[L, R, Out]{of: of} }
	out := Connect(l, table, name, init, of.waiting.sheets, of.coming.sheets, of.rows.rows, of.rows.aside)
	if len(untimed(l.edge.in())) == 0 { // time would go on without the table
		out.Refuse(checkSides("rows are joined", table.edge.in()))
	}
	return out.Refuse(needs(f != nil)).Refuse(checkSteady[Change[R]](table.edge.in(), "join the rows before it with JoinAsOf, or take JoinAll"))
}

// tableJoin is what the actors of an operator share.
type tableJoin[L, R, Out any] struct {
	f       func(L, *R) Out
	waiting *pile[L]
	coming  *pile[Change[R]] // changes whose time has not come
	rows    *bag[R]          // the table as it is at the watermark
}

// tableJoiner is the actor of a key.
type tableJoiner[L, R, Out any] struct {
	Waiting, Coming []sheetRef
	Sheet           int64 // the newest of both piles
	Due             int64 // the earliest time in them, if they have rows
	Rows            int64 // of the table

	of *tableJoin[L, R, Out] `state:"-"`
}

// ReceiveLeft implements Actor2.
func (j *tableJoiner[L, R, Out]) ReceiveLeft(ctx Context[Out], l L) {
	if ctx.r.Now > ctx.r.Watermark() {
		j.expect(ctx)
		j.Waiting = j.of.waiting.add(ctx, j.Waiting, &j.Sheet, ctx.r.Now, l)
		return
	}
	ctx.core().CountLate()
	late := func() {
		j.joiner(ctx)(stamped[L]{ctx.r.Now, l})
		j.wait(ctx)
	}
	if j.Rows > fewRows {
		ctx.InPortions(late)
		return
	}
	late()
}

// ReceiveRight implements Actor2.
func (j *tableJoiner[L, R, Out]) ReceiveRight(ctx Context[Out], c Change[R]) {
	if ctx.r.Now > ctx.r.Watermark() {
		j.expect(ctx)
		j.Coming = j.of.coming.add(ctx, j.Coming, &j.Sheet, ctx.r.Now, c)
		return
	}
	j.apply(ctx, c, ctx.r.Now)
	j.wait(ctx)
}

// expect sets the timer for the row in hand, which is about to be piled.
func (j *tableJoiner[L, R, Out]) expect(ctx Context[Out]) {
	if len(j.Waiting)+len(j.Coming) == 0 || ctx.r.Now < j.Due {
		j.Due = ctx.r.Now
		ctx.r.SetTimer("due", j.Due)
	}
}

func (j *tableJoiner[L, R, Out]) apply(ctx Context[Out], c Change[R], at int64) {
	j.Rows += j.of.rows.apply(ctx, c, at).n
}

// OnTimer implements Timed.
func (j *tableJoiner[L, R, Out]) OnTimer(ctx Context[Out], _ string, _ time.Time) {
	now := ctx.r.Watermark()
	if ctx.Ended() {
		now = math.MaxInt64
	}
	if int64(piled(j.Waiting))*max(1, j.Rows+int64(piled(j.Coming))) > fewRows {
		ctx.InPortions(func() { j.reach(ctx, now) })
		return
	}
	j.reach(ctx, now)
}

// reach takes the table from change to change up to now, and joins the left rows between them.
func (j *tableJoiner[L, R, Out]) reach(ctx Context[Out], now int64) {
	for len(j.Coming) > 0 {
		next := earliest(j.Coming)
		if next > now {
			break
		}
		j.Waiting = j.of.waiting.take(ctx, j.Waiting, next-1, j.joiner(ctx))
		// Retractions go first, so that none is matched with the row that replaces its own.
		due := slices.DeleteFunc(slices.Clone(j.Coming), func(ref sheetRef) bool { return ref.Earliest > next })
		for c := range j.of.coming.all(ctx, due) {
			if c.At == next && c.Row.Gone() {
				j.apply(ctx, c.Row, next)
			}
		}
		j.Coming = j.of.coming.take(ctx, j.Coming, next, func(c stamped[Change[R]]) {
			if !c.Row.Gone() {
				j.apply(ctx, c.Row, next)
			}
		})
	}
	j.Waiting = j.of.waiting.take(ctx, j.Waiting, now, j.joiner(ctx))
	j.wait(ctx)
}

// joiner returns what joins left rows with the table as it is now.
func (j *tableJoiner[L, R, Out]) joiner(ctx Context[Out]) func(stamped[L]) {
	var rows []R
	read := false
	return func(l stamped[L]) {
		if !read {
			read = true
			for _, m := range j.of.rows.all(ctx) {
				for range m.N {
					rows = append(rows, m.Row)
				}
			}
		}
		ctx.SetTime(time.UnixMicro(l.At))
		if len(rows) == 0 {
			ctx.Emit(j.of.f(l.Row, nil))
		}
		for i := range rows {
			ctx.Emit(j.of.f(l.Row, &rows[i]))
		}
	}
}

// wait sets the timer for the first row that waits, and forgets a key that has nothing.
func (j *tableJoiner[L, R, Out]) wait(ctx Context[Out]) {
	switch {
	case len(j.Waiting)+len(j.Coming) > 0:
		j.Due = min(earliest(j.Waiting), earliest(j.Coming))
		ctx.r.SetTimer("due", j.Due)
	case j.Rows == 0 && j.of.rows.empty(ctx):
		ctx.Clear()
	}
}

// earliest returns the least event time of the rows that refs stand for.
func earliest(refs []sheetRef) int64 {
	at := int64(math.MaxInt64)
	for _, ref := range refs {
		at = min(at, ref.Earliest)
	}
	return at
}
