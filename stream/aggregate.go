package stream

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
)

// Aggregate keeps one accumulator per key, or per key and window, and tells its result whenever
// that changes: at most once for a bundle of rows. add adds a row to an accumulator, which begins
// as the zero Acc. If rows are Changes, those that are Gone must be taken away by add; the result
// goes with the last of its rows.
//
//	perShop := stream.Aggregate(orders, "sales", stream.AllTime(), func(s *Sales, o Order) { s.Cents += o.Cents },
//		func(p stream.Pane[string], s Sales) Row { return Row{p.Key, s.Cents} })
//	stream.Write(perShop, "table", delta.Table("gold/sales", delta.Key("shop")))
//
// w is AllTime or one of the windows that Tumbling, Sliding, Days, Weeks and Months make. What is
// kept of a window is freed when it is over and its Lateness has passed; its result stays. Rows that
// come later are dropped and counted, or sent to the tag of LateTo. Results of a window have its
// last microsecond as event time. They must not share maps, or slices that add writes to, with the
// accumulator. A row that goes is taken from the windows of its event time, so changes for windows
// come from other windows; those of Last, JoinAll and AllTime are refused.
//
// If a Map that keeps the row type lies between Last and Aggregate, the added rows are stored by their key,
// and a retraction takes away what was added. Behind other functions whose results may change, use RetractByKey.
func Aggregate[K comparable, In, Acc, Out any](s Keyed[K, In], name string, w Window, add func(*Acc, In), result func(Pane[K], Acc) Out, uses ...Use) Stream[Change[Out]] {
	of := &aggregation[K, In, Acc, Out]{window: w, add: add, result: result, sign: signOf[In]()}
	err := w.checkFixed()
	if err == nil && !w.always {
		err = cmp.Or(checkSteady[In](s.edge.in(), byPeriod), checkRowTimes(s.edge.in()))
	}
	if add == nil || result == nil {
		err = errors.Join(err, errors.New("it lacks one of its functions: pass add and result"))
	} else if err == nil {
		err = checkRepeats(s.edge.in(), w, add, result)
	}
	err = errors.Join(err, checkOneLateTo[In](uses))
	var taken []Use // what is refused here is not refused once more
	for _, u := range uses {
		if l, ok := u.(lateUse[In]); ok {
			of.late, taken = l.tag, append(taken, u)
		} else {
			err = errors.Join(err, fmt.Errorf("it is given %s, which Aggregate has no use for: list LateTo of a tag of %v", useName(u), reflect.TypeFor[In]()))
		}
	}
	if w.always {
		of.added = newAddedRows[In](s.edge.in())
	}
	if of.added != nil {
		taken = append(taken, of.added.rows, of.added.count)
	}
	out := Actors(s, name, func() *aggregate[K, In, Acc, Out] { return &aggregate[K, In, Acc, Out]{of: of} }, taken...)
	out.edge.produces(ownChanges, w.always)
	return out.Refuse(err).Keeps(w.kept()).Describe(w.String())
}

// byPeriod is how rows that are taken back are grouped by time.
const byPeriod = "make the period of a row's own time part of the key, and take AllTime"

// aggregation is what the actors of an operator share.
type aggregation[K comparable, In, Acc, Out any] struct {
	window Window
	add    func(*Acc, In)
	result func(Pane[K], Acc) Out
	sign   func(In) int64
	late   *Tag[In]
	added  *addedRows[In] // nil: retractions are taken as they come
}

// aggregate is the actor of a key.
type aggregate[K comparable, In, Acc, Out any] struct {
	Open []running[Acc, Out] // by start; a single one for all time

	of    *aggregation[K, In, Acc, Out] `state:"-"`
	stale []int64                       `state:"-"` // starts of the windows that a bundle changed
}

// running is the accumulator of a window. Times are microseconds.
type running[Acc, Out any] struct {
	Start, End int64
	Rows       int64 // that came, less those that went
	Acc        Acc
	Has        bool
	Told       Out
}

func (a *aggregate[K, In, Acc, Out]) find(start int64) (int, bool) {
	return slices.BinarySearchFunc(a.Open, start, func(r running[Acc, Out], start int64) int { return cmp.Compare(r.Start, start) })
}

// Receive implements Actor.
func (a *aggregate[K, In, Acc, Out]) Receive(ctx Context[Change[Out]], row In) {
	if a.of.window.always {
		if a.of.added != nil {
			row = a.of.added.match(ctx, row, a.rows())
		}
		a.add(ctx, 0, 0, row)
		return
	}
	late := true
	for start, end := range a.of.window.open(ctx.r.Now, ctx.r.Watermark()) {
		late = false
		a.add(ctx, start, end, row)
	}
	switch {
	case !late:
	case a.of.late != nil:
		a.of.late.Emit(ctx, row)
	default:
		countDropped(ctx.r)
	}
	a.wait(ctx)
}

// rows returns how many rows the window of all time has.
func (a *aggregate[K, In, Acc, Out]) rows() int64 {
	if len(a.Open) == 0 {
		return 0
	}
	return a.Open[0].Rows
}

func (a *aggregate[K, In, Acc, Out]) add(ctx Context[Change[Out]], start, end int64, row In) {
	i, found := a.find(start)
	if !found {
		a.Open = slices.Insert(a.Open, i, running[Acc, Out]{Start: start, End: end})
	}
	a.of.add(&a.Open[i].Acc, row)
	n := a.of.sign(row)
	switch rows := a.Open[i].Rows; {
	case n < 0 && rows <= 0:
		ctx.r.Count(unmatched, 1)
	case n > 0 && rows < 0:
		ctx.r.Count(matchedLater, 1)
	}
	a.Open[i].Rows += n
	if !slices.Contains(a.stale, start) {
		a.stale = append(a.stale, start)
	}
}

func (a *aggregate[K, In, Acc, Out]) OnBundle(ctx Context[Change[Out]]) {
	if len(a.stale) > fewRows {
		ctx.InPortions(func() { a.tell(ctx) })
		return
	}
	a.tell(ctx)
}

func (a *aggregate[K, In, Acc, Out]) tell(ctx Context[Change[Out]]) {
	for _, start := range a.stale {
		i, _ := a.find(start)
		r := &a.Open[i]
		p := Pane[K]{Key: KeyOf[K](ctx)}
		if !a.of.window.always {
			p.Start, p.End = time.UnixMicro(r.Start).UTC(), time.UnixMicro(r.End).UTC()
			ctx.SetTime(p.End.Add(-time.Microsecond))
		}
		var was, now *Out
		if r.Has {
			told := r.Told
			was = &told
		}
		if r.Rows > 0 {
			result := a.of.result(p, r.Acc)
			now, r.Told = &result, result
		}
		tell(ctx, was, now)
		if r.Has = now != nil; r.Rows == 0 {
			a.Open = slices.Delete(a.Open, i, i+1)
		}
	}
	if a.stale = nil; len(a.Open) == 0 {
		ctx.Clear()
	}
}

// wait sets the timer for the first window that closes.
func (a *aggregate[K, In, Acc, Out]) wait(ctx Context[Change[Out]]) {
	if len(a.Open) > 0 {
		ctx.r.SetTimer("close", a.of.window.closes(a.Open[0].End))
	}
}

// OnTimer implements Timed.
func (a *aggregate[K, In, Acc, Out]) OnTimer(ctx Context[Change[Out]], _ string, at time.Time) {
	a.Open = slices.DeleteFunc(a.Open, func(r running[Acc, Out]) bool { return ctx.Ended() || a.of.window.closes(r.End) <= at.UnixMicro() })
	if len(a.Open) == 0 {
		ctx.Clear()
	}
	a.wait(ctx)
}
