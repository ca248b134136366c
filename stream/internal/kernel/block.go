package kernel

import "unsafe"

// A Block gives the processor of a keyed operator the state of many keys in one call.
//
// Invariants:
//   - entries stay where they are until the call has returned;
//   - a held entry is alive and pinned, so it is neither evicted nor reaped until it is released.
type Block struct {
	core  *Core
	ids   []uint32
	held  []uint32
	since int64 // processing time at which the first of them was held

	times  []int64 // the event time for each of ids; nil: one for all
	timers bool    // keys have event-time timers
}

// pinned is the head.ref of an entry that must not be evicted.
const pinned = 2

// Len returns the number of keys, which need not differ.
func (b *Block) Len() int { return len(b.ids) }

// choose makes key i the current one.
func (b *Block) choose(i int) *head {
	c := b.core
	c.id = b.ids[i]
	c.entry = c.tab.at(c.id)
	if b.times != nil {
		c.Now, c.Sides.At = b.times[i], b.times[i]
	}
	return (*head)(c.entry)
}

// Read makes key i the current one and returns its state, which must not be changed. It returns nil if there is none.
func (b *Block) Read(i int) unsafe.Pointer {
	if b.choose(i).flags&flagAbsent != 0 {
		return nil
	}
	return b.core.tab.stateOf(b.core.entry)
}

// Change makes key i the current one and returns its state for writing. A new key has the zero state.
func (b *Block) Change(i int) unsafe.Pointer {
	h, c := b.choose(i), b.core
	c.tab.touch(c.entry, c.id)
	c.tab.revive(h)
	return c.tab.stateOf(c.entry)
}

// Hold adds the current key, which has a state, to those of the next release. It reports whether the key is new there.
func (b *Block) Hold() bool {
	h := (*head)(b.core.entry)
	if h.ref == pinned {
		return false
	}
	if h.flags&flagAbsent != 0 {
		panic("stream: Hold of a key without state: call Change first")
	}
	if len(b.held) == 0 {
		b.since = b.core.host.Now()
	}
	h.ref, b.held = pinned, append(b.held, b.core.id)
	return true
}

// Held reports whether the current key is.
func (b *Block) Held() bool { return (*head)(b.core.entry).ref == pinned }

// Drop removes the state and the timers of the current key, but not what state handles have of it.
func (b *Block) Drop() {
	c := b.core
	if b.Held() {
		panic("stream: Drop of a key that is held: drop it in Release")
	}
	c.tab.touch(c.entry, c.id)
	c.tab.kill(c.entry, c.id)
	if t, ok := c.processingTimers().(*clockTimers); ok {
		t.clear()
	}
}

// expiryTimer is the name of a key's only timer.
const expiryTimer = "expiry"

// SetExpiry sets the processing time at which the current key expires.
func (b *Block) SetExpiry(at int64) {
	c := b.core
	if c.queue == nil || b.timers {
		panic("stream: SetExpiry in an operator whose keys do not expire: set KeyedSpec.Expires")
	}
	c.tab.touch(c.entry, c.id)
	c.SetTimer(expiryTimer, at)
	c.queue.enqueue(c.tab.timersOf(c.entry), c.id)
}
