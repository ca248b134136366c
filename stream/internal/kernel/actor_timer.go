package kernel

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// popTimer looks at the entry that the queue names and fires its earliest timer
// if that is due. fired is false for stale elements.
func (x *actors) popTimer() (fired bool) {
	it := x.timer.pop()
	t := &x.table
	if t.stale(it) || !t.groups.owns(t.head(it.id).hash) {
		return false
	}
	tm := t.timersOf(t.at(it.id))
	tm.queued = noTimer
	if tm.at > it.at {
		x.timer.enqueue(tm, it.id)
		return false
	}
	x.fire(it.id)
	return true
}

// fire fires the earliest timer of an entry.
func (x *actors) fire(id uint32) {
	t := &x.table
	p := t.at(id)
	h, tm := (*head)(p), t.timersOf(p)
	at := tm.at
	a := x.begin(id, at)
	name := x.names[h.name]
	if tm.more == 0 {
		tm.at = noTimer
	} else {
		t.dropFirst(p)
	}
	x.spec.Timer(a, &x.Run, x.called(name, at), at)
	if x.rest == nil || x.goOn() {
		x.finish()
	}
}

// Overtake implements spi.Overtaker. A row of rules is for all keys, and what is due of them
// comes before it.
func (x *actors) Overtake(wm int64) bool {
	if slices.ContainsFunc(x.handles, func(b boundHandle) bool { _, shared := b.impl.(interface{ extra() []byte }); return shared }) {
		return false
	}
	x.passed = max(x.passed, wm)
	return true
}

// overdue returns the watermark up to which timers may be due before the rows in hand.
func (x *actors) overdue() int64 {
	if x.queue == nil || x.passed <= x.host.Watermark() {
		return dataflow.MinTime
	}
	return x.passed
}

// fireFirst fires what is due by wm of the keys of the next n rows, and returns how many of the
// rows are next.
func (x *actors) fireFirst(n int, wm int64) int {
	x.reach(wm)
	for j, id := range x.ids[:n] {
		if x.table.timersOf(x.table.at(id)).queued <= wm && !x.fireOwn(id, wm) {
			n = j
			break
		}
	}
	if x.next != nil || x.err != nil {
		return 0 // a call that is suspended goes on as one that fires
	}
	x.reached()
	if x.spec.Bundle != nil {
		n = min(n, (x.room()-x.out.len()+1)/2)
	}
	return n
}

// firedForRow is how many timers of its key fire before a row. If there are more, it waits until
// Advance has fired them.
const firedForRow = 64

// fireOwn fires what is due of an entry by wm. It reports whether that was all.
func (x *actors) fireOwn(id uint32, wm int64) bool {
	for range firedForRow {
		if tm := x.table.timersOf(x.table.at(id)); tm.at > wm {
			tm.queued = noTimer // its element is stale: what the row sets is not due
			x.timer.enqueue(tm, id)
			return true
		}
		x.fire(id)
		if x.next != nil || x.err != nil || x.room() <= x.out.len() {
			return false
		}
	}
	return false
}

// popBatch is how many keys of the timer index are loaded in one Advance.
const popBatch = 512

// dueKey is a key found in the timer index, or by a reminder.
type dueKey struct {
	bucket int64 // noTimer: of a reminder
	hash   uint32
	key    []byte
}

// popStored brings the keys whose index row is due at wm into the cache. more is
// true when it should be called again.
func (x *actors) popStored(wm int64) (more bool, err error) {
	due := wm >> bucketBits
	x.index.floor = max(x.index.floor, due)
	if x.index.earliest() > due {
		return false, nil
	}
	n := 0
	for i, b := range x.index.next {
		if n == popBatch {
			break
		}
		if b > due {
			continue
		}
		var found []dueKey
		if _, err := x.index.scan(x.host, i, due, popBatch-n, func(k dataflow.RowKey, b int64) error {
			found = append(found, dueKey{b, k.Hash, append([]byte(nil), k.Key...)})
			return nil
		}); err != nil {
			return false, err
		}
		n += len(found)
		if err := x.recall(found); err != nil {
			return false, err
		}
	}
	return x.index.earliest() <= due, nil
}

// recall makes sure that the keys found in the timer index are in the cache and
// queued, and will have an index row again if their timers are later.
func (x *actors) recall(found []dueKey) error {
	t := &x.table
	x.miss.reset()
	var absent []int
	keys := t.lay.key.alloc(len(found))
	for i, d := range found {
		if !t.groups.owns(d.hash) {
			continue // the reminder of a key that has moved
		}
		k := keys.at(i)
		if !decodeKey(d.key, k, t.lay.key.steps) {
			return fmt.Errorf("stream: the timer index has key %x, which is not a %v", d.key, t.lay.key.typ)
		}
		id := t.find(d.hash, k)
		if id == 0 {
			if !t.groups.known(d.hash) {
				absent = append(absent, i)
				x.miss.add(t, d.hash, d.key)
			}
			continue
		}
		x.recheck(id, d.bucket)
	}
	return x.miss.load(x.host, func(j int, row []byte) error {
		d, k := found[absent[j]], keys.at(absent[j])
		id := t.find(d.hash, k) // two buckets may name one key
		if row == nil {
			return nil
		}
		if id == 0 {
			id = t.add(d.hash, k)
			if err := t.load(t.at(id), row); err != nil {
				return err
			}
		}
		x.recheck(id, d.bucket)
		return nil
	})
}

func (x *actors) recheck(id uint32, bucket int64) {
	p := x.table.at(id)
	tm := x.table.timersOf(p)
	tm.push &^= reminded
	if tm.at == noTimer {
		return
	}
	if bucketOf(tm.at) > bucket {
		x.table.touch(p, id)
	}
	if tm.queued == noTimer { // else the queue knows when to look at it
		x.timer.enqueue(tm, id)
	}
}
