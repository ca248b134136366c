package stream

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"
)

// CoGroup gives f the rows that two streams have for a key and window, when the watermark reaches the
// window's end, and emits what it returns with the window's last microsecond as event time. One of
// the sides may be empty. Each is in the order of its event times; rows of equal time are in no
// particular one. f must not change the rows.
//
// w is one of the windows that Tumbling, Sliding, Session, Days, Weeks and Months make; rows of both
// streams keep a session open. With Lateness a late row emits the window's result anew. Rows that come
// later still are dropped and counted, or sent to the tag of their type that LateTo lists.
//
// Rows are kept until their window closes, on disk where memory is short; those of one key and
// window must fit into memory when f is called.
func CoGroup[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, w Window, f func(p Pane[K], left []L, right []R) Out, uses ...Use) Stream[Out] {
	out := meet(l, r, name, w, func(ctx Context[Out], p Pane[K], left []L, right []R) { ctx.Emit(f(p, left, right)) }, uses)
	if w.late > 0 {
		out.edge.op().repeats = &repeats{window: w}
	}
	return out.Refuse(needs(f != nil)).Describe(w.String())
}

// JoinWindows joins the rows of two streams that have the same key and lie in the same window. Results
// come when the watermark reaches the window's end, with its last microsecond as event time. f gets nil
// for a side without a row, which outer joins have, and for the right one of a SemiJoin or AntiJoin; it
// must not change the rows.
//
//	seen := stream.JoinWindows(views, clicks, "seen", stream.Tumbling(time.Minute), stream.LeftJoin,
//		func(p stream.Pane[string], v *View, c *Click) Seen { return Seen{p.Key, p.Start, c != nil} })
//
// Windows, late rows and what is kept are as for CoGroup, but there is no Lateness.
func JoinWindows[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, w Window, kind JoinKind, f func(p Pane[K], l *L, r *R) Out, uses ...Use) Stream[Out] {
	out := meet(l, r, name, w, func(ctx Context[Out], p Pane[K], left []L, right []R) {
		for i := range left {
			switch {
			case len(right) == 0 && kind.keeps(true), len(right) > 0 && kind == SemiJoin:
				ctx.Emit(f(p, &left[i], nil))
			case kind != SemiJoin && kind != AntiJoin:
				for j := range right {
					ctx.Emit(f(p, &left[i], &right[j]))
				}
			}
		}
		if len(left) == 0 && kind.keeps(false) {
			for j := range right {
				ctx.Emit(f(p, nil, &right[j]))
			}
		}
	}, uses)
	if kind > AntiJoin {
		out.Refuse(fmt.Errorf("it is given %v: take one of those from InnerJoin to AntiJoin", kind))
	}
	if w.late > 0 {
		out.Refuse(errors.New("with Lateness all results of a window would come again: give the sources' EventTime a longer lag, or use CoGroup"))
	}
	return out.Refuse(needs(f != nil)).Describe(fmt.Sprintf("%v, %v", kind, w))
}

// needs refuses an operator that was given nil for its function.
func needs(function bool) error {
	if function {
		return nil
	}
	return errors.New("it has no function that makes its rows: pass one")
}

// checkMeeting is check for operators that keep the rows of two streams by window.
func (w Window) checkMeeting() error {
	switch {
	case w.always:
		return errors.New("AllTime never ends, so that no result would come: use JoinAll, which tells results as they change")
	case w.calendar != nil:
		return errCalendar
	case w.rows != 0 || w.step != 0:
		return fmt.Errorf("two streams cannot meet in windows of %v: take Tumbling, Sliding, Session, Days, Weeks or Months", w)
	case w.early != 0 || w.earlyRows != 0:
		return errors.New("its results come when a window ends: drop Early and EarlyRows")
	}
	return w.check()
}

// meet adds an operator that calls emit with the rows of each key and window.
func meet[K comparable, L, R, Out any](l Keyed[K, L], r Keyed[K, R], name string, w Window, emit func(Context[Out], Pane[K], []L, []R), uses []Use) Stream[Out] {
	of := &meetings[K, L, R, Out]{window: w, emit: emit, left: newPile[L]("left"), right: newPile[R]("right")}
	err := cmp.Or(w.checkMeeting(), checkSides("its windows go", l.edge.in(), r.edge.in()))
	for _, u := range uses {
		left, isLeft := u.(lateUse[L])
		right, isRight := u.(lateUse[R])
		if isLeft && of.lateLeft != nil && !isRight || isRight && of.lateRight != nil {
			err = errors.Join(err, errors.New("it is given two tags for late rows of one type: list one"))
		} else if !isLeft && !isRight {
			err = errors.Join(err, fmt.Errorf("it is given %s, which it has no use for: list LateTo of a tag of %v or of %v", useName(u), reflect.TypeFor[L](), reflect.TypeFor[R]()))
		}
		of.lateLeft, of.lateRight = cmp.Or(left.tag, of.lateLeft), cmp.Or(right.tag, of.lateRight)
	}
	init := func() *meeter[K, L, R, Out] { return &meeter[K, L, R, Out]{of: of} }
	return Connect(l, r, name, init, append([]Use{of.left.sheets, of.right.sheets}, uses...)...).Refuse(err).Keeps(w.kept())
}

// meetings is what the actors of an operator share.
type meetings[K comparable, L, R, Out any] struct {
	window    Window
	emit      func(Context[Out], Pane[K], []L, []R)
	left      *pile[L]
	right     *pile[R]
	lateLeft  *Tag[L]
	lateRight *Tag[R]
}

// meeter is the actor of a key.
type meeter[K comparable, L, R, Out any] struct {
	Open  []meeting // by start, and so by end
	Sheet int64     // the newest of both piles

	of *meetings[K, L, R, Out] `state:"-"`
}

// A meeting is one window of a key. Times are microseconds.
type meeting struct {
	Start, End  int64
	Told        bool // its result was emitted, and no row has come since
	Left, Right []sheetRef
}

// ReceiveLeft implements Actor2.
func (m *meeter[K, L, R, Out]) ReceiveLeft(ctx Context[Out], l L) {
	if !m.enter(ctx, func(w *meeting) { w.Left = m.of.left.add(ctx, w.Left, &m.Sheet, ctx.r.Now, l) }) {
		tooLate(ctx, m.of.lateLeft, l)
	}
}

// ReceiveRight implements Actor2.
func (m *meeter[K, L, R, Out]) ReceiveRight(ctx Context[Out], r R) {
	if !m.enter(ctx, func(w *meeting) { w.Right = m.of.right.add(ctx, w.Right, &m.Sheet, ctx.r.Now, r) }) {
		tooLate(ctx, m.of.lateRight, r)
	}
}

// tooLate sends a row that no window takes to a tag, or counts it if there is none.
func tooLate[T, Out any](ctx Context[Out], tag *Tag[T], row T) {
	if tag == nil {
		countDropped(ctx.r)
		return
	}
	tag.Emit(ctx, row)
}

// enter calls add with each window that takes the row in hand, and reports whether there is one.
func (m *meeter[K, L, R, Out]) enter(ctx Context[Out], add func(*meeting)) (taken bool) {
	wm, ended := ctx.r.Watermark(), false
	into := func(w *meeting) {
		add(w)
		w.Told, taken, ended = false, true, ended || w.End <= wm
	}
	if m.of.window.gap == 0 {
		for start, end := range m.of.window.open(ctx.r.Now, wm) {
			i, found := slices.BinarySearchFunc(m.Open, start, func(w meeting, start int64) int { return cmp.Compare(w.Start, start) })
			if !found {
				m.Open = slices.Insert(m.Open, i, meeting{Start: start, End: end})
			}
			into(&m.Open[i])
		}
	} else if w := m.session(ctx.r.Now, wm); w != nil {
		into(w)
	}
	if ended {
		m.reach(ctx, wm)
	} else {
		m.wait(ctx)
	}
	return taken
}

// session returns the session of a row at t, made of all that it touches; nil if that is closed.
func (m *meeter[K, L, R, Out]) session(t, wm int64) *meeting {
	w := meeting{Start: t, End: t + m.of.window.gap.Microseconds()}
	from, _ := slices.BinarySearchFunc(m.Open, t, func(w meeting, t int64) int { return cmp.Compare(w.End, t) })
	to := from
	for to < len(m.Open) && m.Open[to].Start <= w.End {
		to++
	}
	if to > from {
		w.Start, w.End = min(w.Start, m.Open[from].Start), max(w.End, m.Open[to-1].End)
		w.Left, w.Right = m.Open[from].Left, m.Open[from].Right
		for _, other := range m.Open[from+1 : to] {
			w.Left, w.Right = slices.Concat(w.Left, other.Left), slices.Concat(w.Right, other.Right)
		}
	}
	if m.of.window.closes(w.End) <= wm {
		return nil
	}
	m.Open = slices.Replace(m.Open, from, to, w)
	return &m.Open[from]
}

// OnTimer implements Timed.
func (m *meeter[K, L, R, Out]) OnTimer(ctx Context[Out], _ string, at time.Time) {
	if ctx.Ended() {
		m.reach(ctx, math.MaxInt64)
		return
	}
	m.reach(ctx, at.UnixMicro())
}

// reach is tell, in portions where that may emit much.
func (m *meeter[K, L, R, Out]) reach(ctx Context[Out], now int64) {
	most := 0
	for _, w := range m.Open {
		if w.End <= now && !w.Told {
			most += (1 + piled(w.Left)) * (1 + piled(w.Right))
		}
	}
	if most > fewRows {
		ctx.InPortions(func() { m.tell(ctx, now) })
		return
	}
	m.tell(ctx, now)
}

// tell emits the results of the windows that end by now, and drops those that close.
func (m *meeter[K, L, R, Out]) tell(ctx Context[Out], now int64) {
	closed := 0
	for i := 0; i < len(m.Open) && m.Open[i].End <= now; i++ {
		w := &m.Open[i]
		if !w.Told {
			w.Told = true
			p := Pane[K]{Key: KeyOf[K](ctx), Start: time.UnixMicro(w.Start).UTC(), End: time.UnixMicro(w.End).UTC()}
			ctx.SetTime(p.End.Add(-time.Microsecond))
			m.of.emit(ctx, p, inTime(ctx, m.of.left, w.Left), inTime(ctx, m.of.right, w.Right))
		}
		if m.of.window.closes(w.End) <= now {
			m.of.left.drop(ctx, w.Left)
			m.of.right.drop(ctx, w.Right)
			closed++
		}
	}
	m.Open = slices.Delete(m.Open, 0, closed)
	m.wait(ctx)
}

// wait sets the timer for the first window that ends or closes, and forgets a key without any.
func (m *meeter[K, L, R, Out]) wait(ctx Context[Out]) {
	if len(m.Open) == 0 {
		ctx.Clear()
		return
	}
	next := m.of.window.closes(m.Open[0].End)
	if i := slices.IndexFunc(m.Open, func(w meeting) bool { return !w.Told }); i >= 0 {
		next = min(next, m.Open[i].End)
	}
	ctx.r.SetTimer("end", next)
}

// inTime returns rows of a pile in the order of their event times.
func inTime[T any](ctx Scope, p *pile[T], refs []sheetRef) []T {
	var rows []T
	for _, s := range slices.SortedStableFunc(p.all(ctx, refs), func(a, b stamped[T]) int { return cmp.Compare(a.At, b.At) }) {
		rows = append(rows, s.Row)
	}
	return rows
}
