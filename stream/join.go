package stream

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Near says which rows of two streams with the same key are joined: the right row's event
// time lies between the left row's plus from and plus to.
type Near struct {
	from, to time.Duration
	kind     joinKind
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
func (n Near) Left() Near { n.kind = joinLeft; return n }

// Right is Left for right rows.
func (n Near) Right() Near { n.kind = joinRight; return n }

// Full is Left and Right.
func (n Near) Full() Near { n.kind = joinFull; return n }

// Semi returns each left row once, as soon as there is a right row for it.
func (n Near) Semi() Near { n.kind = joinSemi; return n }

// Anti returns the left rows that no right row came for, when none can come any more.
func (n Near) Anti() Near { n.kind = joinAnti; return n }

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
// times or, with one row, that of the moment at which no other could come any more.
//
// Rows are kept as long as a row in time may still join them, on disk where memory is
// short. A row that is so late that some may be gone joins what is still kept, and counts as
// late.
func Join[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, near Near, f func(l *L, r *R) Out) Stream[Out] {
	if near.from > near.to {
		l.s.g.fault("operator %q joins rows between %v and %v: the first must not be larger", name, near.from, near.to)
	}
	if f == nil {
		l.s.g.fault("operator %q has no function that makes its rows", name)
	}
	span := (near.to - near.from).Microseconds()
	left := &side[L]{rows: NewMap[bucket, part[L]]("left"), width: span/4 + 1, from: near.from.Microseconds(), to: near.to.Microseconds()}
	right := &side[R]{rows: NewMap[bucket, part[R]]("right"), width: span/4 + 1, from: -near.to.Microseconds(), to: -near.from.Microseconds()}
	init := func() *joiner[L, R, Out] { return &joiner[L, R, Out]{near: near.kind, f: f, l: left, r: right} }
	out := Connect(l, r, name, init, left.rows, right.rows).Keeps(near.bounds()).Describe(near.String())
	if near.kind != joinInner && near.kind != joinSemi { // only time tells that a row has no match
		return out.AwaitsTime()
	}
	return out
}

// joiner is the actor of a key. Its state is which buckets hold rows.
type joiner[L, R, Out any] struct {
	Left, Right []int64

	near joinKind         `state:"-"`
	f    func(*L, *R) Out `state:"-"`
	l    *side[L]         `state:"-"`
	r    *side[R]         `state:"-"`
}

// A side keeps the rows of one stream by key and time: in buckets of width microseconds,
// each in parts, so that a row costs the same however many there are.
type side[T any] struct {
	rows     *MapState[bucket, part[T]]
	width    int64
	from, to int64 // of the other side's rows that a row may join, relative to it
}

type bucket struct {
	At   int64
	Part int32
}

// A part is some rows of a bucket; the first one tells how many parts there are.
type part[T any] struct {
	Parts int32
	Rows  []kept[T]
}

type kept[T any] struct {
	At     int64
	Joined bool
	Row    T
}

const partRows = 32

func floorDiv(a, b int64) int64 {
	if a < 0 {
		return -((-a + b - 1) / b)
	}
	return a / b
}

// add keeps a row and returns the buckets that hold some.
func (s *side[T]) add(ctx Scope, buckets []int64, row kept[T]) []int64 {
	at := bucket{At: floorDiv(row.At, s.width)}
	first, ok := s.rows.Get(ctx, at)
	if !ok {
		i, _ := slices.BinarySearch(buckets, at.At)
		s.rows.Put(ctx, at, part[T]{1, []kept[T]{row}})
		return slices.Insert(slices.Clone(buckets), i, at.At)
	}
	last := first
	if first.Parts > 1 {
		at.Part = first.Parts - 1
		last, _ = s.rows.Get(ctx, at)
	}
	if len(last.Rows) < partRows {
		last.Rows = append(slices.Clip(last.Rows), row)
		s.rows.Put(ctx, at, last)
		return buckets
	}
	first.Parts++
	s.rows.Put(ctx, bucket{At: at.At}, first)
	s.rows.Put(ctx, bucket{at.At, first.Parts - 1}, part[T]{Rows: []kept[T]{row}})
	return buckets
}

// join calls match with each row whose time lies in [from, to] and notes that it was joined. Unless
// all is set it stops before a bucket of many rows, and returns the buckets that are left.
func (s *side[T]) join(ctx Scope, buckets []int64, from, to int64, all bool, match func(*kept[T])) (left []int64) {
	i, _ := slices.BinarySearch(buckets, floorDiv(from, s.width))
	for ; i < len(buckets) && buckets[i] <= floorDiv(to, s.width); i++ {
		if !s.each(ctx, buckets[i], all, func(at bucket, p part[T]) {
			rows := p.Rows
			for j := range p.Rows {
				row := &p.Rows[j]
				if row.At < from || row.At > to {
					continue
				}
				match(row)
				if !row.Joined {
					if &rows[0] == &p.Rows[0] {
						rows = slices.Clone(rows) // what is stored is not changed
					}
					rows[j].Joined = true
				}
			}
			if len(rows) > 0 && &rows[0] != &p.Rows[0] {
				s.rows.Put(ctx, at, part[T]{p.Parts, rows})
			}
		}) {
			return buckets[i:]
		}
	}
	return nil
}

// each calls f with the parts of a bucket, unless it has many and all is not set.
func (s *side[T]) each(ctx Scope, at int64, all bool, f func(bucket, part[T])) bool {
	p, _ := s.rows.Get(ctx, bucket{At: at})
	if !all && p.Parts > fewRows/partRows {
		return false
	}
	parts := p.Parts
	f(bucket{At: at}, p)
	for n := int32(1); n < parts; n++ {
		p, _ := s.rows.Get(ctx, bucket{at, n})
		f(bucket{at, n}, p)
	}
	return true
}

// expiring returns how many rows there may be in the buckets that expire would drop.
func (s *side[T]) expiring(ctx Scope, buckets []int64, wm int64) (rows int) {
	for _, at := range buckets {
		if s.end(at) >= wm {
			break
		}
		p, _ := s.rows.Get(ctx, bucket{At: at})
		rows += int(p.Parts) * partRows
	}
	return rows
}

// end is the last event time at which a row of the other side may join one of the bucket.
func (s *side[T]) end(at int64) int64 { return (at+1)*s.width - 1 + s.to }

// expire drops the buckets that nothing can join any more, calls alone with the rows that
// nothing was joined with, and returns the buckets that are left.
func (s *side[T]) expire(ctx Scope, buckets []int64, wm int64, alone func(*kept[T])) []int64 {
	gone := 0
	for ; gone < len(buckets) && s.end(buckets[gone]) < wm; gone++ {
		s.each(ctx, buckets[gone], true, func(at bucket, p part[T]) {
			for i := range p.Rows {
				if !p.Rows[i].Joined {
					alone(&p.Rows[i])
				}
			}
			s.rows.Delete(ctx, at)
		})
	}
	return slices.Clone(buckets[gone:])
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
	return j.r.join(ctx, buckets, row.At+j.l.from, row.At+j.l.to, all, func(r *kept[R]) {
		switch {
		case j.near == joinSemi && row.Joined, j.near == joinAnti:
		case j.near == joinSemi:
			emitAt(ctx, r.At, j.f(&row.Row, nil))
		default:
			emitAt(ctx, r.At, j.f(&row.Row, &r.Row))
		}
		row.Joined = true
	})
}

func (j *joiner[L, R, Out]) keepLeft(ctx Context[Out], row *kept[L]) {
	j.Left = j.l.add(ctx, j.Left, *row)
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
	return j.l.join(ctx, buckets, row.At+j.r.from, row.At+j.r.to, all, func(l *kept[L]) {
		switch {
		case j.near == joinSemi && l.Joined, j.near == joinAnti:
		case j.near == joinSemi:
			emitAt(ctx, l.At, j.f(&l.Row, nil))
		default:
			emitAt(ctx, l.At, j.f(&l.Row, &row.Row))
		}
		row.Joined = true
	})
}

func (j *joiner[L, R, Out]) keepRight(ctx Context[Out], row *kept[R]) {
	j.Right = j.r.add(ctx, j.Right, *row)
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

// wait sets the timer for the first bucket that ends.
func (j *joiner[L, R, Out]) wait(ctx Context[Out]) {
	next := int64(0)
	if len(j.Left) > 0 {
		next = j.l.end(j.Left[0])
	}
	if len(j.Right) > 0 && (len(j.Left) == 0 || j.r.end(j.Right[0]) < next) {
		next = j.r.end(j.Right[0])
	}
	ctx.SetTimer("end", time.UnixMicro(next+1))
}

// OnTimer implements Timed.
func (j *joiner[L, R, Out]) OnTimer(ctx Context[Out], _ string, at time.Time) {
	now := at.UnixMicro()
	if ctx.Ended() {
		now = math.MaxInt64 // no row comes any more
	}
	if j.near != joinInner && j.near != joinSemi && j.l.expiring(ctx, j.Left, now)+j.r.expiring(ctx, j.Right, now) > fewRows {
		ctx.InPortions(func() { j.expire(ctx, now) })
		return
	}
	j.expire(ctx, now)
}

func (j *joiner[L, R, Out]) expire(ctx Context[Out], now int64) {
	j.Left = j.l.expire(ctx, j.Left, now, func(l *kept[L]) {
		if j.near == joinLeft || j.near == joinFull || j.near == joinAnti {
			ctx.Emit(j.f(&l.Row, nil))
		}
	})
	j.Right = j.r.expire(ctx, j.Right, now, func(r *kept[R]) {
		if j.near == joinRight || j.near == joinFull {
			ctx.Emit(j.f(nil, &r.Row))
		}
	})
	if len(j.Left)+len(j.Right) == 0 {
		ctx.Clear()
		return
	}
	j.wait(ctx)
}
