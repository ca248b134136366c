package stream

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// A Ranking says which rows of a key are the best. Make one with Best; it is a plain value,
// and its methods return a changed copy.
type Ranking[T any] struct {
	n       int
	order   func(a, b T) int
	same    func(a, b T) bool
	id      func(T) any // nil: the same thing is searched for among all rows
	gone    func(T) bool
	window  Window
	windows bool
}

// Best ranks rows as slices.SortFunc does, and keeps the first n. Of equal rows the one that
// came first is before the other: let order go on to an ID, and the ranks do not depend on
// what comes first.
func Best[T any](n int, order func(a, b T) int) Ranking[T] { return Ranking[T]{n: n, order: order} }

// Replace lets a row take the place of the one before it that same finds to be the same
// thing, such as the same product with its newest sales. All rows of a key are kept then, for
// the next best must be known when one gets worse. Each row is compared with all of them,
// so prefer ReplaceBy where a key may have more than a few hundred.
func (r Ranking[T]) Replace(same func(a, b T) bool) Ranking[T] { r.same, r.id = same, nil; return r }

// ReplaceBy is Replace for rows that are the same thing if they have the same id. It finds the
// earlier row by an index. A job may change between the two and keep its state.
func ReplaceBy[T any, ID comparable](r Ranking[T], id func(T) ID) Ranking[T] {
	if id == nil {
		return r.Replace(nil)
	}
	r.same, r.id = func(a, b T) bool { return id(a) == id(b) }, func(row T) any { return id(row) }
	return r
}

// Gone tells rows that only say that a thing is no longer there. It needs Replace.
func (r Ranking[T]) Gone(gone func(T) bool) Ranking[T] { r.gone = gone; return r }

// In ranks the rows of each window by themselves, of those that Tumbling, Sliding, Days, Weeks
// and Months make. What is kept of a window is freed when it is over and, if it has a
// Lateness, that has passed. Rows that come later are dropped and counted, or sent to the tag
// of LateTo.
func (r Ranking[T]) In(w Window) Ranking[T] { r.window, r.windows = w, !w.always; return r }

func (r Ranking[T]) check() error {
	switch w := r.window; {
	case r.n < 1:
		return fmt.Errorf("the best %d rows are none: give Best 1 or more", r.n)
	case isChange[T]() && r.same == nil:
		return errors.New("some of its rows take others back: say with Replace which rows are the same thing")
	case r.order == nil:
		return errors.New("rows cannot be ranked: give Best a function that compares two of them")
	case r.gone != nil && r.same == nil:
		return errors.New("Gone does not tell which row is gone: say with Replace which rows are the same thing")
	case r.windows:
		return w.checkFixed()
	}
	return nil
}

// A Place is a rank that a row has taken.
type Place[K comparable] struct {
	Key        K
	Rank       int       // from 1
	Change     int64     // number of the change among those of its key and window
	Vacant     bool      // no row has this rank any more; the row is the last that had it
	Start, End time.Time // of the window, if there are windows
}

// Top emits the n best rows of each key as they change: for each row that comes, the ranks
// that have another row now.
//
//	best := stream.Best(3, func(a, b Sales) int {
//		return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.Product, b.Product))
//	})
//	top := stream.Top(byRegion, "best sellers", stream.ReplaceBy(best, func(s Sales) string { return s.Product }),
//		func(p stream.Place[string], s Sales) Row { return Row{p.Key, p.Rank, p.Change, p.Vacant, s.Product, s.Cents} })
//	stream.Write(top, "table", delta.Table("gold/best_sellers", delta.Upsert("change", "region", "rank"), delta.Deleted("vacant")))
//
// That table has the best rows of now. Ranks fall vacant only where rows go without another,
// by Gone.
//
// Without windows, the best rows of a key are kept for ever.
func Top[K comparable, T, Out any](s Keyed[K, T], name string, r Ranking[T], result func(Place[K], T) Out, uses ...Use) Stream[Out] {
	t := &topOf[K, T, Out]{Ranking: r, late: func(ctx Context[Out], _ T) { countDropped(ctx.r) }}
	if result != nil {
		t.result = func(p Place[K], _ ChangeKind, row T) Out { return result(p, row) }
	}
	return t.add(s, name, uses)
}

// add adds the operator.
func (t *topOf[K, T, Out]) add(s Keyed[K, T], name string, uses []Use) Stream[Out] {
	t.strict = isChange[T]() && t.gone == nil
	if gone := t.gone; isChange[T]() && t.same != nil {
		t.gone = func(row T) bool { return any(row).(changing).Gone() || gone != nil && gone(row) }
	}
	r := t.Ranking
	err := r.check()
	if err == nil && r.windows {
		err = cmp.Or(checkSteady[T](s.edge.in(), byPeriod), checkRowTimes(s.edge.in()))
	}
	if err == nil && r.same == nil && r.n > 1 {
		if o := repeatsLate(s.edge.in(), r.window); o != nil {
			err = fmt.Errorf("it would rank a window twice, because %q emits the window's result again for each late row: say with Replace which rows are the same thing", o.name)
		}
	}
	err = errors.Join(err, checkOneLateTo[T](uses))
	for _, u := range uses {
		if l, ok := u.(lateUse[T]); ok {
			t.late = func(ctx Context[Out], row T) { l.tag.Emit(ctx, row) }
		} else {
			err = errors.Join(err, fmt.Errorf("it is given %s, which Top has no use for: list LateTo of a tag of %v", useName(u), reflect.TypeFor[T]()))
		}
	}
	out := Actors(s, name, func() *top[K, T, Out] { return &top[K, T, Out]{of: t} }, uses...).Refuse(err)
	if t.result == nil {
		out = out.Refuse(errors.New("it has no function that makes its rows"))
	}
	describe := fmt.Sprintf("best %d", r.n)
	if r.windows {
		out, describe = out.Keeps(r.window.kept()), fmt.Sprintf("%s, %v", describe, r.window)
	}
	return out.Describe(describe)
}

// topOf is what the actors of an operator share.
type topOf[K comparable, T, Out any] struct {
	Ranking[T]
	result func(Place[K], ChangeKind, T) Out
	late   func(ctx Context[Out], row T)
	net    bool // what a bundle of rows changed is told, and not what each did
	strict bool // every inserted row is ranked, so a retraction must find one
}

// top is the actor of a key.
type top[K comparable, T, Out any] struct {
	Open []ranked[T] // by start; a single one where there are no windows

	of  *topOf[K, T, Out] `state:"-"`
	was []formerRanks[T]  `state:"-"` // of the windows that a bundle changes
}

// ranked is the rows of a window. Times are microseconds.
type ranked[T any] struct {
	Start, End int64
	Changes    int64
	Sorted[T]  // the best first; behind the first n wait those that may move up
}

// Receive implements Actor.
func (t *top[K, T, Out]) Receive(ctx Context[Out], row T) {
	if t.of.n > fewRows && !t.of.net { // or the bundle tells
		ctx.InPortions(func() { t.rank(ctx, row) })
		return
	}
	t.rank(ctx, row)
}

func (t *top[K, T, Out]) rank(ctx Context[Out], row T) {
	if !t.of.windows {
		t.put(ctx, t.open(0, 0), row)
		return
	}
	late := true
	for start, end := range t.of.window.open(ctx.r.Now, ctx.r.Watermark()) {
		late = false
		t.put(ctx, t.open(start, end), row)
	}
	if late {
		t.of.late(ctx, row)
	}
	t.wait(ctx)
}

func (t *top[K, T, Out]) open(start, end int64) *ranked[T] {
	at, found := slices.BinarySearchFunc(t.Open, start, func(w ranked[T], start int64) int {
		switch {
		case w.Start < start:
			return -1
		case w.Start > start:
			return 1
		}
		return 0
	})
	if !found {
		t.Open = slices.Insert(t.Open, at, ranked[T]{Start: start, End: end})
	}
	return &t.Open[at]
}

// put ranks a row, or takes one away.
func (t *top[K, T, Out]) put(ctx Context[Out], w *ranked[T], row T) {
	change := ctx.r.Sides.Change
	gone := change == Delete || change == UpdateBefore
	switch {
	case t.of.same != nil:
		t.replace(ctx, w, row, gone || t.of.gone != nil && t.of.gone(row))
	case gone:
		panic("stream: Top was given a deleted row: say with Replace which rows are the same thing")
	case w.Len() < t.of.n:
		t.insert(ctx, w, row)
	case t.of.order(row, w.At(t.of.n-1)) < 0:
		t.move(ctx, w, t.of.n-1, row)
	}
}

// rankOf returns the index that a row takes: behind those that are equal.
func (t *top[K, T, Out]) rankOf(w *ranked[T], row T) int {
	return w.Search(func(other T) bool { return t.of.order(row, other) < 0 })
}

// replace puts a row in the place of the one that is the same thing, or takes that away.
func (t *top[K, T, Out]) replace(ctx Context[Out], w *ranked[T], row T, gone bool) {
	switch was, had := w.find(row, t.of.same, t.of.id), w.Len(); {
	case was < 0 && !gone:
		t.insert(ctx, w, row)
	case !gone:
		t.move(ctx, w, was, row)
	case was >= 0:
		last := w.At(had - 1)
		t.remember(w, was, had-1)
		w.Delete(was)
		t.tell(ctx, w, was, had-1, had, last)
	case t.of.strict:
		ctx.r.Count(unmatched, 1)
	}
}

func (t *top[K, T, Out]) insert(ctx Context[Out], w *ranked[T], row T) {
	had, at := w.Len(), t.rankOf(w, row)
	t.remember(w, at, had)
	w.Insert(at, row)
	t.tell(ctx, w, at, had, had, row)
}

// move ranks a row in place of the one at index was.
func (t *top[K, T, Out]) move(ctx Context[Out], w *ranked[T], was int, row T) {
	old, at := w.At(was), t.rankOf(w, row)
	if at > was {
		at--
	}
	t.remember(w, min(was, at), max(was, at))
	w.Delete(was)
	w.Insert(at, row)
	if was != at || t.of.same == nil || !reflect.DeepEqual(old, row) {
		t.tell(ctx, w, min(was, at), max(was, at), w.Len(), row)
	}
}

// tell emits the ranks from index from to to, which have changed. There were had rows before;
// last is the row that had the last of them.
func (t *top[K, T, Out]) tell(ctx Context[Out], w *ranked[T], from, to, had int, last T) {
	if t.of.net {
		return
	}
	p := t.place(ctx, w)
	for i := from; i <= min(to, t.of.n-1); i++ {
		w.Changes++
		p.Rank, p.Change = i+1, w.Changes
		switch {
		case i >= w.Len():
			p.Vacant = true
			kernel.EmitAs(ctx.r, t.of.result(p, Delete, last), Delete)
		case i >= had:
			kernel.EmitAs(ctx.r, t.of.result(p, Insert, w.At(i)), Insert)
		default:
			kernel.EmitAs(ctx.r, t.of.result(p, UpdateAfter, w.At(i)), UpdateAfter)
		}
	}
}

// place returns what all places of a window have in common.
func (t *top[K, T, Out]) place(ctx Context[Out], w *ranked[T]) Place[K] {
	p := Place[K]{Key: KeyOf[K](ctx)}
	if t.of.windows {
		p.Start, p.End = time.UnixMicro(w.Start).UTC(), time.UnixMicro(w.End).UTC()
	}
	return p
}

// wait sets the timer for the first window that closes.
func (t *top[K, T, Out]) wait(ctx Context[Out]) {
	if len(t.Open) == 0 {
		ctx.Clear()
		return
	}
	ctx.r.SetTimer("close", t.of.window.closes(t.Open[0].End))
}

// OnTimer implements Timed.
func (t *top[K, T, Out]) OnTimer(ctx Context[Out], _ string, at time.Time) {
	t.Open = slices.DeleteFunc(t.Open, func(w ranked[T]) bool { return ctx.Ended() || t.of.window.closes(w.End) <= at.UnixMicro() })
	t.wait(ctx)
}
