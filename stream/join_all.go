package stream

import "fmt"

// A JoinKind says which rows of two streams a result has.
type JoinKind uint8

// The kinds of joins.
const (
	InnerJoin JoinKind = iota // each left row with each right row of its key
	LeftJoin                  // and left rows without a right one
	RightJoin                 // and right rows without a left one
	FullJoin                  // and both
	SemiJoin                  // left rows that have a right one, each once
	AntiJoin                  // left rows that have none
)

func (k JoinKind) String() string {
	if k > AntiJoin {
		return fmt.Sprintf("join kind %d", uint8(k))
	}
	return [...]string{"inner", "left", "right", "full", "semi", "anti"}[k]
}

// keeps reports whether left, or right, rows without another are part of the result.
func (k JoinKind) keeps(left bool) bool {
	return k == FullJoin || left && (k == LeftJoin || k == AntiJoin) || !left && k == RightJoin
}

// alone returns how often a left, or right, row comes into the result by itself when it gets its first match.
func (k JoinKind) alone(left bool) int64 {
	switch {
	case k.keeps(left):
		return -1
	case k == SemiJoin && left:
		return 1
	}
	return 0
}

// JoinAll joins the rows of two streams that have the same key, without a bound in time: the result
// changes with each row that comes or goes on either side. Rows that only come are changes by
// Inserted. f gets nil for a side without a row, which outer joins have, and for the right one of a
// SemiJoin or AntiJoin; it must not change the rows, and must return the same for the same rows.
//
//	users := stream.KeyBy(stream.Last(byID, "users", nil), func(c stream.Change[User]) int64 { return c.Row.ID })
//	orders := stream.KeyBy(stream.Map(all, "orders", stream.Inserted), func(c stream.Change[Order]) int64 { return c.Row.User })
//	named := stream.JoinAll(orders, users, "orders of users", stream.LeftJoin, nameOrder)
//
// All rows of both sides are kept until they go, on disk where memory is short. A result has the
// later of both event times, or that of the row that changed it.
//
// A retraction that equals no stored row removes the row with its key. That is the key of Last, followed
// through Filter and through functions that keep the row type, or the key of RetractByKey. For other results
// of Weir's operators it is the join key, if that has a single row.
func JoinAll[K comparable, L, R, Out any](l Keyed[K, Change[L]], r Keyed[K, Change[R]], name string, kind JoinKind, f func(l *L, r *R) Out) Stream[Change[Out]] {
	return JoinAllOn(l, r, name, kind, nil, f)
}

// JoinAllOn is JoinAll with a residual condition, as in SQL's ON: two rows are joined only if on is true
// for them. Outer, semi and anti joins count a row as matched only then. If on is nil, there is no condition.
//
// on must not change the rows, and must return the same for the same rows, also after an upgrade. Give
// the result a Keeps that describes the condition, so that a job with another one is refused.
func JoinAllOn[K comparable, L, R, Out any](l Keyed[K, Change[L]], r Keyed[K, Change[R]], name string, kind JoinKind, on func(l *L, r *R) bool, f func(l *L, r *R) Out) Stream[Change[Out]] {
	left, right := newBag[L]("left", changelogOf(l.edge.in())), newBag[R]("right", changelogOf(r.edge.in()))
	of := &joinAllOf[L, R, Out]{kind: kind, on: on, f: f, l: left, r: right}
	uses, keeps := []Use{left.rows, right.rows, left.aside, right.aside}, kind.String()
	if on != nil {
		keeps += " with a condition"
		for i, side := range []string{"left", "right"} {
			if kind.alone(i == 0) != 0 {
				of.matches[i] = NewMap[content, int64](side + " matches")
				uses = append(uses, of.matches[i])
			}
		}
	}
	init := func() *joinAll[L, R, Out] { return &joinAll[L, R, Out]{of: of} }
	out := Connect(l, r, name, init, uses...).Keeps(keeps).Describe(keeps)
	out.edge.produces(func() changelog {
		l, r := traceChanges(l.edge.in(), false), traceChanges(r.edge.in(), false)
		return changelog{ordered: l.ordered && r.ordered, complete: l.complete && r.complete}
	}, true)
	switch {
	case f == nil:
		out = out.Refuse(fmt.Errorf("it has no function that makes its rows"))
	case kind > AntiJoin:
		out = out.Refuse(fmt.Errorf("%v is none: take InnerJoin, LeftJoin, RightJoin, FullJoin, SemiJoin or AntiJoin", kind))
	}
	return out
}

// joinAllOf is what the actors of an operator share.
type joinAllOf[L, R, Out any] struct {
	kind    JoinKind
	on      func(*L, *R) bool
	f       func(*L, *R) Out
	l       *bag[L]
	r       *bag[R]
	matches [2]*MapState[content, int64] // left, right
}

// joinAll is the actor of a key. Without a condition all left rows of a key join all right ones, so it
// only needs to know how many there are to tell which of them are alone.
type joinAll[L, R, Out any] struct {
	Left, Right int64

	of      *joinAllOf[L, R, Out] `state:"-"`
	settled [2]bool               `state:"-"` // no retraction waits in l, in r
}

// A joinInput is one side of a key.
type joinInput[T any] struct {
	*bag[T]
	count   *int64
	settled *bool
	// matches says for how many rows of the other side the condition holds, for each entry of the bag.
	// It is nil without a condition, and where the result does not depend on it.
	matches *MapState[content, int64]
}

func (j *joinAll[L, R, Out]) inputs() (joinInput[L], joinInput[R]) {
	return joinInput[L]{j.of.l, &j.Left, &j.settled[0], j.of.matches[0]}, joinInput[R]{j.of.r, &j.Right, &j.settled[1], j.of.matches[1]}
}

// ReceiveLeft implements Actor2.
func (j *joinAll[L, R, Out]) ReceiveLeft(ctx Context[Change[Out]], c Change[L]) {
	if j.Right > fewRows {
		ctx.InPortions(func() { j.left(ctx, c) })
	} else {
		j.left(ctx, c)
	}
}

// ReceiveRight implements Actor2.
func (j *joinAll[L, R, Out]) ReceiveRight(ctx Context[Change[Out]], c Change[R]) {
	if j.Left > fewRows {
		ctx.InPortions(func() { j.right(ctx, c) })
	} else {
		j.right(ctx, c)
	}
}

func (j *joinAll[L, R, Out]) left(ctx Context[Change[Out]], c Change[L]) {
	l, r := j.inputs()
	turn(ctx, c, l, r, j.of.kind, true, j.of.on, j.of.f)
	j.tidy(ctx)
}

func (j *joinAll[L, R, Out]) right(ctx Context[Change[Out]], c Change[R]) {
	l, r := j.inputs()
	var on func(*R, *L) bool
	if j.of.on != nil {
		on = func(r *R, l *L) bool { return j.of.on(l, r) }
	}
	turn(ctx, c, r, l, j.of.kind, false, on, func(r *R, l *L) Out { return j.of.f(l, r) })
	j.tidy(ctx)
}

// tidy forgets a key without rows. Where the numbers of rows say so, there may be some that are owed.
func (j *joinAll[L, R, Out]) tidy(ctx Context[Change[Out]]) {
	if j.Left == 0 && j.Right == 0 && j.of.l.empty(ctx) && j.of.r.empty(ctx) {
		ctx.Clear()
	}
}

// turn lets a row of one side come or go, and tells what that does to the result: to its pairs with
// the other side's rows, to itself without one, and to those when it is their first or last.
func turn[A, B, Out any](ctx Context[Change[Out]], c Change[A], mine joinInput[A], others joinInput[B], kind JoinKind, left bool, on func(*A, *B) bool, f func(*A, *B) Out) {
	now, there := ctx.r.Now, *others.count
	e := mine.apply(ctx, c, now)
	n := e.n
	if n == 0 {
		return
	}
	*mine.settled = *mine.settled && !e.unmatched
	before := *mine.count > 0
	*mine.count += n
	pairs, flips := kind < SemiJoin, before != (*mine.count > 0)
	var matched []partner[B]
	if on != nil {
		matched, there = partnersOf(ctx, e, mine, others, on)
		flips = len(matched) > 0
	}
	if there <= 0 && kind.keeps(left) || there > 0 && kind == SemiJoin && left {
		emitTimes(ctx, n, now, f(&e.row, nil))
	}
	if !pairs && (!flips || kind.alone(!left) == 0) {
		return
	}
	// emit tells the insertions if sign is 1, the retractions if it is -1, and both if it is 0.
	emit := func(sign int64) {
		with := func(o *member[B], flips bool) {
			alone := int64(0) // how often the other comes by itself
			if flips {
				alone = n * kind.alone(!left)
			}
			if alone < 0 && sign*alone*o.N >= 0 {
				emitTimes(ctx, alone*o.N, o.At, f(nil, &o.Row))
			}
			if pairs && sign*n*o.N >= 0 {
				emitTimes(ctx, n*o.N, o.At, f(&e.row, &o.Row))
			}
			if alone > 0 && sign*alone*o.N >= 0 {
				emitTimes(ctx, alone*o.N, o.At, f(nil, &o.Row))
			}
		}
		for i := range matched {
			with(&matched[i].member, matched[i].flips)
		}
		if on == nil {
			for _, o := range others.all(ctx) {
				with(&o, flips)
			}
		}
	}
	if !*others.settled {
		*others.settled = !others.input().ordered || !others.repair(ctx, searched)
	}
	if *others.settled {
		emit(0)
		return
	}
	// A waiting retraction and a row may make the same result, whose retraction must not come first.
	emit(1)
	emit(-1)
}

// A partner is a row of the other side for which the condition holds.
type partner[T any] struct {
	member[T]
	flips bool // it gets its first match, or loses its last
}

// partnersOf returns the partners of a row that came or went, and their number. It updates the counts
// of matches on both sides.
func partnersOf[A, B any](ctx Scope, e effect[A], mine joinInput[A], others joinInput[B], on func(*A, *B) bool) (all []partner[B], rows int64) {
	for id, o := range others.all(ctx) {
		if !on(&e.row, &o.Row) {
			continue
		}
		p := partner[B]{member: o}
		if others.matches != nil {
			before, _ := others.matches.Get(ctx, id)
			others.matches.Put(ctx, id, before+e.n)
			p.flips = before > 0 != (before+e.n > 0)
		}
		all, rows = append(all, p), rows+o.N
	}
	if mine.matches == nil {
		return all, rows
	}
	if _, stays := mine.rows.Get(ctx, e.id); stays {
		mine.matches.Put(ctx, e.id, rows)
	} else {
		mine.matches.Delete(ctx, e.id)
	}
	return all, rows
}

// emitTimes lets a row of the result come n times or, below zero, go. It has the event time of the
// row being handled or, if that is later, of the other.
func emitTimes[Out any](ctx Context[Change[Out]], n, other int64, row Out) {
	kind := Insert
	if n < 0 {
		kind, n = Delete, -n
	}
	for range n {
		emitAt(ctx, other, Change[Out]{kind, row})
	}
}
