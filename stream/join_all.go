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
	left, right := newBag[L]("left", changelogOf(l.in())), newBag[R]("right", changelogOf(r.in()))
	init := func() *joinAll[L, R, Out] { return &joinAll[L, R, Out]{kind: kind, f: f, l: left, r: right} }
	out := Connect(l, r, name, init, left.rows, right.rows, left.aside, right.aside).Keeps(kind.String()).Describe(kind.String()).unsteady(true)
	out.produces(func() changelog {
		l, r := traceChanges(l.in(), false), traceChanges(r.in(), false)
		return changelog{ordered: l.ordered && r.ordered, complete: l.complete && r.complete}
	})
	switch {
	case f == nil:
		out = out.Refuse(fmt.Errorf("it has no function that makes its rows"))
	case kind > AntiJoin:
		out = out.Refuse(fmt.Errorf("%v is none: take InnerJoin, LeftJoin, RightJoin, FullJoin, SemiJoin or AntiJoin", kind))
	}
	return out
}

// joinAll is the actor of a key. As all left rows of a key join all right ones, it only needs to know
// how many there are to tell which of them are alone.
type joinAll[L, R, Out any] struct {
	Left, Right int64

	kind JoinKind         `state:"-"`
	f    func(*L, *R) Out `state:"-"`
	l    *bag[L]          `state:"-"`
	r    *bag[R]          `state:"-"`

	settled [2]bool `state:"-"` // no retraction waits in l, in r
}

// A joinInput is one side of a key.
type joinInput[T any] struct {
	*bag[T]
	count   *int64
	settled *bool
}

func (j *joinAll[L, R, Out]) inputs() (joinInput[L], joinInput[R]) {
	return joinInput[L]{j.l, &j.Left, &j.settled[0]}, joinInput[R]{j.r, &j.Right, &j.settled[1]}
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
	turn(ctx, c, l, r, j.kind, true, j.f)
	j.tidy(ctx)
}

func (j *joinAll[L, R, Out]) right(ctx Context[Change[Out]], c Change[R]) {
	l, r := j.inputs()
	turn(ctx, c, r, l, j.kind, false, func(r *R, l *L) Out { return j.f(l, r) })
	j.tidy(ctx)
}

// tidy forgets a key without rows. Where the numbers of rows say so, there may be some that are owed.
func (j *joinAll[L, R, Out]) tidy(ctx Context[Change[Out]]) {
	if j.Left == 0 && j.Right == 0 && j.l.empty(ctx) && j.r.empty(ctx) {
		ctx.Clear()
	}
}

// turn lets a row of one side come or go, and tells what that does to the result: to its pairs with
// the other side's rows, to itself without one, and to those when it is their first or last.
func turn[A, B, Out any](ctx Context[Change[Out]], c Change[A], mine joinInput[A], others joinInput[B], kind JoinKind, left bool, f func(*A, *B) Out) {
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
	alone := int64(0) // how often each of the others comes by that
	switch {
	case !flips:
	case kind.keeps(!left):
		alone = -n
	case kind == SemiJoin && !left:
		alone = n
	}
	if there <= 0 && kind.keeps(left) || there > 0 && kind == SemiJoin && left {
		emitTimes(ctx, n, now, f(&e.row, nil))
	}
	if !pairs && alone == 0 {
		return
	}
	// emit tells the insertions if sign is 1, the retractions if it is -1, and both if it is 0.
	emit := func(sign int64) {
		for _, o := range others.all(ctx) {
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
