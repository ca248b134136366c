package stream

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Near says which rows of two streams with the same key are joined: the right row's event
// time lies between the left row's plus from and plus to.
type Near struct {
	from, to time.Duration
	kind     joinKind
	twice    bool // it was given two kinds
}

type joinKind uint8

const (
	joinInner joinKind = iota
	joinLeft
	joinRight
	joinFull
	joinSemi
	joinAnti
)

// Between is the Near of an inner join, both ends included.
func Between(from, to time.Duration) Near { return Near{from: from, to: to} }

// Left also returns each left row that no right row was joined with, when none can come
// any more.
func (n Near) Left() Near { return n.as(joinLeft) }

// Right is Left for right rows.
func (n Near) Right() Near { return n.as(joinRight) }

// Full is Left and Right.
func (n Near) Full() Near { return n.as(joinFull) }

// Semi returns each left row once, as soon as there is a right row for it.
func (n Near) Semi() Near { return n.as(joinSemi) }

// Anti returns the left rows that no right row came for, when none can come any more.
func (n Near) Anti() Near { return n.as(joinAnti) }

func (n Near) as(kind joinKind) Near {
	n.kind, n.twice = kind, n.twice || n.kind != joinInner && n.kind != kind
	return n
}

// keeps reports whether left, or right, rows without a match are results.
func (k joinKind) keeps(left bool) bool {
	return k == joinFull || left && (k == joinLeft || k == joinAnti) || !left && k == joinRight
}

func (n Near) String() string {
	kind := [...]string{"inner", "left", "right", "full", "semi", "anti"}[n.kind]
	return kind + ", " + n.bounds()
}

// bounds is what kept rows depend on: they lie in buckets as wide as it says. What becomes
// of them without a match may change.
func (n Near) bounds() string { return fmt.Sprintf("right between %v and %v of left", n.from, n.to) }

// Join joins rows of two streams that have the same key and event times near each other.
// f gets nil for a side without a row, which outer joins have, and for the right one of a
// Semi or Anti; it must not change the rows. A result has the later of both event
// times or, with one row, that of the last moment at which another could have joined it, but none before its own:
// it comes when the watermark is there. Both streams need a rule for event time.
//
// Rows are kept as long as a row in time may still join them, on disk where memory is
// short. A row that is so late that some may be gone joins what is still kept, and counts as
// late.
func Join[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, near Near, f func(l *L, r *R) Out) Stream[Out] {
	return JoinOn(l, r, name, near, nil, f)
}

// JoinOn is Join with a residual condition, as in SQL's ON: two rows are joined only if on is true for
// them. Outer, semi and anti joins count a row as matched only then. on must not change the rows. If it
// is nil, there is no condition.
func JoinOn[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, near Near, on func(l *L, r *R) bool, f func(l *L, r *R) Out) Stream[Out] {
	if near.from > near.to {
		l.s.g.fault("operator %q joins rows between %v and %v: the first must not be larger", name, near.from, near.to)
	}
	if f == nil {
		l.s.g.fault("operator %q has no function that makes its rows", name)
	}
	span := (near.to - near.from).Microseconds()
	left := &side[L]{rows: NewMap[bucket, part[L]]("left"), width: span/4 + 1, from: near.from.Microseconds(), to: near.to.Microseconds()}
	right := &side[R]{rows: NewMap[bucket, part[R]]("right"), width: span/4 + 1, from: -near.to.Microseconds(), to: -near.from.Microseconds()}
	init := func() *joiner[L, R, Out] { return &joiner[L, R, Out]{near: near.kind, on: on, f: f, l: left, r: right} }
	out := Connect(l, r, name, init, left.rows, right.rows).Keeps(near.bounds()).Describe(near.String())
	if near.twice {
		out.Refuse(errors.New("it is given two kinds of join: take one, Full for Left and Right"))
	}
	if len(untimed(l.edge.in(), r.edge.in())) == 0 { // time goes on with one of them
		out.Refuse(checkSides("rows are joined", l.edge.in(), r.edge.in()))
	}
	if near.kind != joinInner && near.kind != joinSemi { // only time tells that a row has no match
		return out.AwaitsTime()
	}
	return out
}

// joiner is the actor of a key. Its state is which buckets hold rows.
type joiner[L, R, Out any] struct {
	Left, Right []int64
	Alone       deadline // of rows without a match that are results

	full [2]*fullParts     `state:"-"` // left, right
	near joinKind          `state:"-"`
	on   func(*L, *R) bool `state:"-"`
	f    func(*L, *R) Out  `state:"-"`
	l    *side[L]          `state:"-"`
	r    *side[R]          `state:"-"`
}

// ReceiveLeft implements Actor2.
func (j *joiner[L, R, Out]) ReceiveLeft(ctx Context[Out], l L) {
	row := kept[L]{At: ctx.Time().UnixMicro(), Row: l}
	ctx.core().CountLate()
	if left := j.joinLeft(ctx, &row, j.Right, false); left != nil {
		ctx.InPortions(func() {
			j.joinLeft(ctx, &row, left, true)
			j.keepLeft(ctx, &row)
		})
		return
	}
	j.keepLeft(ctx, &row)
}

func (j *joiner[L, R, Out]) joinLeft(ctx Context[Out], row *kept[L], buckets []int64, all bool) (left []int64) {
	return j.r.join(ctx, buckets, row.At+j.l.from, row.At+j.l.to, all, func(r *kept[R]) bool {
		switch {
		case j.on != nil && !j.on(&row.Row, &r.Row):
			return false
		case j.near == joinSemi && row.Joined, j.near == joinAnti:
		case j.near == joinSemi:
			emitAt(ctx, r.At, j.f(&row.Row, nil))
		default:
			emitAt(ctx, r.At, j.f(&row.Row, &r.Row))
		}
		row.Joined = true
		return true
	})
}

func (j *joiner[L, R, Out]) keepLeft(ctx Context[Out], row *kept[L]) {
	j.Left = j.l.add(ctx, j.Left, *row)
	if !row.Joined && j.near.keeps(true) {
		j.Alone.by(j.l.due(row.At))
	}
	j.wait(ctx)
}

// ReceiveRight implements Actor2.
func (j *joiner[L, R, Out]) ReceiveRight(ctx Context[Out], r R) {
	row := kept[R]{At: ctx.Time().UnixMicro(), Row: r}
	ctx.core().CountLate()
	if left := j.joinRight(ctx, &row, j.Left, false); left != nil {
		ctx.InPortions(func() {
			j.joinRight(ctx, &row, left, true)
			j.keepRight(ctx, &row)
		})
		return
	}
	j.keepRight(ctx, &row)
}

func (j *joiner[L, R, Out]) joinRight(ctx Context[Out], row *kept[R], buckets []int64, all bool) (left []int64) {
	return j.l.join(ctx, buckets, row.At+j.r.from, row.At+j.r.to, all, func(l *kept[L]) bool {
		switch {
		case j.on != nil && !j.on(&l.Row, &row.Row):
			return false
		case j.near == joinSemi && l.Joined, j.near == joinAnti:
		case j.near == joinSemi:
			emitAt(ctx, l.At, j.f(&l.Row, nil))
		default:
			emitAt(ctx, l.At, j.f(&l.Row, &row.Row))
		}
		row.Joined = true
		return true
	})
}

func (j *joiner[L, R, Out]) keepRight(ctx Context[Out], row *kept[R]) {
	j.Right = j.r.add(ctx, j.Right, *row)
	if !row.Joined && j.near.keeps(false) {
		j.Alone.by(j.r.due(row.At))
	}
	j.wait(ctx)
}

// emitAt emits a row with the event time of the one being handled or, if that is later, of
// the other: it is the same whichever came first.
func emitAt[Out any](ctx Context[Out], other int64, v Out) {
	now := ctx.r.Now
	ctx.r.Now = max(now, other)
	ctx.Emit(v)
	ctx.r.Now = now
}

// wait sets the timer for the first bucket that ends, or the first row that may stay alone.
func (j *joiner[L, R, Out]) wait(ctx Context[Out]) {
	next := j.Alone
	if len(j.Left) > 0 {
		next.by(j.l.end(j.Left[0]) + 1)
	}
	if len(j.Right) > 0 {
		next.by(j.r.end(j.Right[0]) + 1)
	}
	ctx.r.SetTimer("end", next.At)
}

// OnTimer implements Timed.
func (j *joiner[L, R, Out]) OnTimer(ctx Context[Out], _ string, at time.Time) {
	now := max(at.UnixMicro(), ctx.r.Watermark())
	if ctx.Ended() {
		now = math.MaxInt64 // no row comes any more
	}
	if j.near != joinInner && j.near != joinSemi && j.l.owing(ctx, j.Left, now)+j.r.owing(ctx, j.Right, now) > fewRows {
		ctx.InPortions(func() { j.expire(ctx, now) })
		return
	}
	j.expire(ctx, now)
}

func (j *joiner[L, R, Out]) expire(ctx Context[Out], now int64) {
	j.Alone = deadline{}
	var left func(*kept[L])
	var right func(*kept[R])
	if j.near.keeps(true) {
		left = func(l *kept[L]) {
			ctx.SetTime(time.UnixMicro(j.l.due(l.At)))
			ctx.Emit(j.f(&l.Row, nil))
		}
	}
	if j.near.keeps(false) {
		right = func(r *kept[R]) {
			ctx.SetTime(time.UnixMicro(j.r.due(r.At)))
			ctx.Emit(j.f(nil, &r.Row))
		}
	}
	j.Left, j.Right = j.l.reach(ctx, j.Left, now, &j.full[0], &j.Alone, left), j.r.reach(ctx, j.Right, now, &j.full[1], &j.Alone, right)
	if len(j.Left)+len(j.Right) == 0 {
		ctx.Clear()
		return
	}
	j.wait(ctx)
}
