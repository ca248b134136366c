package stream

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// JoinAsOf joins each left row with the right row of its key that is valid at its event
// time: the newest that is not younger, such as the price at the moment of a sale. f gets
// nil where there is none yet; it must not change the rows.
//
// A result comes when event time has passed the left row, so that no older right row can
// follow, and has the left row's time. Right rows are kept until a newer one is valid: a left row that
// comes late may find that of its time gone, gets nil then, and counts in late_records_joined_total.
// So does a right row that comes late. If one stream has a rule for event time, both need one.
func JoinAsOf[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, f func(l L, r *R) Out) Stream[Out] {
	if f == nil {
		l.s.g.fault("operator %q has no function that makes its rows", name)
	}
	waiting := &side[L]{rows: NewMap[bucket, part[L]]("waiting"), width: asOfWait.Microseconds()}
	versions := NewMap[int64, R]("versions")
	init := func() *asOf[L, R, Out] { return &asOf[L, R, Out]{f: f, waiting: waiting, versions: versions} }
	out := Connect(l, r, name, init, waiting.rows, versions).Keeps(fmt.Sprintf("buckets of %v", asOfWait))
	if len(untimed(l.edge.in(), r.edge.in())) == 0 { // time goes on with one of them
		out.Refuse(checkSides("rows are joined", l.edge.in(), r.edge.in()))
	}
	return out.AwaitsTime()
}

// asOfWait is how much event time the left rows have that are kept together.
const asOfWait = 20 * time.Millisecond

// asOf is the actor of a key.
type asOf[L, R, Out any] struct {
	Waiting []int64  // buckets of left rows
	Valid   []int64  // times of right rows, in order
	Next    deadline // of left rows

	full     *fullParts          `state:"-"`
	f        func(L, *R) Out     `state:"-"`
	waiting  *side[L]            `state:"-"`
	versions *MapState[int64, R] `state:"-"`
}

// ReceiveLeft implements Actor2.
func (a *asOf[L, R, Out]) ReceiveLeft(ctx Context[Out], l L) {
	ctx.core().CountLate()
	a.Waiting = a.waiting.add(ctx, a.Waiting, kept[L]{At: ctx.Time().UnixMicro(), Row: l})
	a.Next.by(ctx.r.Now)
	a.wait(ctx)
}

// wait sets the timer for the first left row, or for the end of a bucket that has none any more.
func (a *asOf[L, R, Out]) wait(ctx Context[Out]) {
	next := a.Next
	next.by(a.waiting.end(a.Waiting[0]) + 1)
	ctx.r.SetTimer("valid", next.At)
}

// ReceiveRight implements Actor2.
func (a *asOf[L, R, Out]) ReceiveRight(ctx Context[Out], r R) {
	ctx.core().CountLate()
	at := ctx.Time().UnixMicro()
	if i, found := slices.BinarySearch(a.Valid, at); !found {
		a.Valid = slices.Insert(slices.Clone(a.Valid), i, at)
	}
	a.versions.Put(ctx, at, r)
	if len(a.Waiting) == 0 {
		a.forget(ctx, ctx.Watermark().UnixMicro())
	}
}

// OnTimer implements Timed.
func (a *asOf[L, R, Out]) OnTimer(ctx Context[Out], _ string, at time.Time) {
	now := max(at.UnixMicro(), ctx.r.Watermark())
	if ctx.Ended() {
		now = math.MaxInt64
	}
	if a.waiting.owing(ctx, a.Waiting, now) > fewRows {
		ctx.InPortions(func() { a.join(ctx, now) })
		return
	}
	a.join(ctx, now)
}

// join forgets versions up to the newest row that it has joined, and not up to now: which watermarks come on
// the way differs from run to run, and what a late row finds must not.
func (a *asOf[L, R, Out]) join(ctx Context[Out], now int64) {
	joined := int64(math.MinInt64)
	a.Next = deadline{}
	a.Waiting = a.waiting.reach(ctx, a.Waiting, now, &a.full, &a.Next, func(l *kept[L]) {
		joined = max(joined, l.At)
		ctx.SetTime(time.UnixMicro(l.At))
		if i := a.newest(l.At); i >= 0 {
			r, _ := a.versions.Get(ctx, a.Valid[i])
			ctx.Emit(a.f(l.Row, &r))
			return
		}
		ctx.Emit(a.f(l.Row, nil))
	})
	if len(a.Waiting) > 0 {
		a.wait(ctx)
	}
	a.forget(ctx, joined)
}

// newest returns the index of the right row that is valid at a time, -1 if there is none.
func (a *asOf[L, R, Out]) newest(at int64) int {
	i, found := slices.BinarySearch(a.Valid, at)
	if !found {
		i--
	}
	return i
}

// forget drops the right rows that were replaced by that time.
func (a *asOf[L, R, Out]) forget(ctx Context[Out], at int64) {
	i := a.newest(at)
	if i <= 0 {
		return
	}
	for _, t := range a.Valid[:i] {
		a.versions.Delete(ctx, t)
	}
	a.Valid = slices.Clone(a.Valid[i:])
}
