package kernel

import (
	"slices"
	"unsafe"
)

// The timer index finds keys by buckets of many seconds, and a bucket may have more keys than
// memory holds. So a key whose bucket was popped is evicted like any other, but leaves a reminder:
// its key and the time of its earliest timer. It is loaded again when that time has come.
//
// Reminders are not stored. The index rows of a bucket stay until its reminders are gone, and a
// restore pops them again.

// reminders are those of one operator, by time. One may be early, or of a key that is gone.
type reminders struct {
	// The id of an item is its key's hash, so that keys of one time are loaded in the order of the
	// store; its push is its place in refs.
	queue timerQueue
	refs  []keyRef
	free  []uint32 // places
	keys  keyArena
	woken int64 // keys were loaded for timers up to it: those stay until they have fired
	buf   []byte
}

// reminded is set in timers.push while a reminder that is not later than that element is still
// there: a key that comes and goes leaves one reminder, not one each time.
const reminded = 1 << 31

// wakeBatch is how many keys are loaded for their reminders in one Advance.
const wakeBatch = 2 * popBatch

func (r *reminders) add(v *view, p unsafe.Pointer, at int64) {
	r.buf = v.appendKey(r.buf[:0], p)
	place := uint32(len(r.refs))
	if n := len(r.free); n > 0 {
		place, r.free = r.free[n-1], r.free[:n-1]
	} else {
		r.refs = append(r.refs, keyRef{})
	}
	r.refs[place] = r.keys.add(unsafe.String(unsafe.SliceData(r.buf), len(r.buf)))
	r.queue.push(queueItem{at, (*head)(p).hash, place})
}

// take removes up to n reminders that are due at wm, the earliest first.
func (r *reminders) take(wm int64, n int) (due []dueKey) {
	for len(due) < n && len(r.queue.items) > 0 && r.queue.next() <= wm {
		it := r.queue.pop()
		due = append(due, dueKey{noTimer, it.id, slices.Clone(r.keys.get(r.refs[it.push]))})
		r.keys.drop(r.refs[it.push])
		r.free, r.woken = append(r.free, it.push), max(r.woken, it.at)
	}
	if len(r.queue.items) == 0 {
		*r = reminders{woken: r.woken}
	}
	return due
}

func (r *reminders) memory() int64 {
	return r.queue.memory() + int64(len(r.queue.items))*int64(unsafe.Sizeof(keyRef{})) + r.keys.used
}

// stays is asked before the entry at p is evicted, and leaves a reminder where one is needed.
func (x *actors) stays(p unsafe.Pointer) bool {
	switch tm := x.table.timersOf(p); {
	case tm.at == noTimer || bucketOf(tm.at) > max(x.index.floor, bucketOf(x.passed)):
	case tm.at <= x.asleep.woken, tm.queued > tm.at: // only the queue knows that it waits for the next watermark
		return true
	case tm.push&reminded == 0:
		x.asleep.add(&x.table.view, p, tm.at)
	}
	return false
}

// pending returns a time before which no timer is left, but for those of buckets to be popped.
func (x *actors) pending() int64 { return min(x.timer.pending(), x.asleep.queue.next()) }
