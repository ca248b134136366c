package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/dataflow"
)

// A queueItem asks to look at an entry's timers at a time. It is stale unless it is
// the one that the entry knows of.
type queueItem struct {
	at   int64
	id   uint32
	push uint32
}

// stale reports whether there is nothing to look at: the key is gone, or a later
// push has taken its place.
func (t *table) stale(x queueItem) bool {
	p := t.at(x.id)
	tm := t.timersOf(p)
	return (*head)(p).flags&flagUsed == 0 || tm.queued != x.at || tm.push&^reminded != x.push
}

func (x queueItem) less(y queueItem) bool { return x.at < y.at || x.at == y.at && x.id < y.id }

// A timerQueue is a binary heap by time, then id.
type timerQueue struct {
	items  []queueItem
	pushes uint32 // the number of the last; it may begin anew
	owed   int    // looks for stale items that the pushes since the last tidy pay for
	hand   int    // where the next look is

	// A timer that a row sets to a time that has passed fires with the next watermark. When the
	// last one is yet to be reached, that is from after on.
	after int64 // lowest where no such row is called
	past  int64 // no such timer is earlier; noTimer if there is none
	until int64 // they are looked at by then
}

func newTimerQueue() timerQueue { return timerQueue{after: dataflow.MinTime, past: noTimer} }

// next returns the time of the first item, noTimer if there is none.
func (q *timerQueue) next() int64 {
	if len(q.items) == 0 {
		return noTimer
	}
	return q.items[0].at
}

// enqueue makes sure that the queue looks at the entry by its earliest timer.
func (q *timerQueue) enqueue(tm *timers, id uint32) {
	at := tm.at
	if at < q.after {
		at, q.past, q.until = q.after, min(q.past, at), q.after
	}
	if at >= tm.queued {
		return
	}
	q.pushes = (q.pushes + 1) &^ reminded
	q.owed += looksPerPush
	tm.queued, tm.push = at, q.pushes
	q.push(queueItem{at, id, q.pushes})
}

func (q *timerQueue) push(x queueItem) {
	q.items = append(q.items, x)
	q.up(len(q.items)-1, x)
}

func (q *timerQueue) memory() int64 { return int64(len(q.items)) * int64(unsafe.Sizeof(queueItem{})) }

// reached tells that all that was to be looked at by wm has fired.
func (q *timerQueue) reached(wm int64) {
	if wm >= q.until {
		q.past = noTimer
	}
}

// pending returns a time before which no timer is left.
func (q *timerQueue) pending() int64 { return min(q.next(), q.past) }

func (q *timerQueue) pop() queueItem {
	first := q.items[0]
	q.remove(0)
	return first
}

// remove takes item i out.
func (q *timerQueue) remove(i int) {
	last := len(q.items) - 1
	x := q.items[last]
	q.items = q.items[:last]
	if i == last {
		return
	}
	for {
		c := 2*i + 1
		if c >= last {
			break
		}
		if c+1 < last && q.items[c+1].less(q.items[c]) {
			c++
		}
		if !q.items[c].less(x) {
			break
		}
		q.items[i] = q.items[c]
		i = c
	}
	q.up(i, x)
}

// up puts x at i or, where that is later than x, above it.
func (q *timerQueue) up(i int, x queueItem) {
	for i > 0 {
		parent := (i - 1) / 2
		if !x.less(q.items[parent]) {
			break
		}
		q.items[i] = q.items[parent]
		i = parent
	}
	q.items[i] = x
}

// Stale items are left where they are until their time comes, which may be far: once
// they are half of the queue, every push pays for a look at some others, whose turn
// comes round. So the queue stays below a few times the entries that there are, and
// never stops the actor to be swept.
const (
	looksPerPush = 4
	tidyFrom     = 1 << 10 // a shorter queue is left alone
)

// tidy drops stale items of a queue that must have many.
func (q *timerQueue) tidy(t *table) {
	for ; q.owed > 0 && len(q.items) > tidyFrom+2*t.live(); q.owed-- {
		if q.hand >= len(q.items) {
			q.hand = 0
		}
		if t.stale(q.items[q.hand]) {
			q.remove(q.hand)
		} else {
			q.hand++
		}
	}
	q.owed = 0
}
