package kernel

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// indexBytes is what the index is taken to cost per entry.
const indexBytes = 16

// entryBytes is what one entry is taken to cost: what is there now, not what its
// chunks, which are kept for reuse, could hold.
func (t *table) entryBytes() int64 {
	n := int64(t.lay.size) + indexBytes
	if t.lay.linked {
		n += indexBytes
	}
	if live := t.live(); live > 0 {
		n += t.arena.used / int64(live)
		t.estimates++
		if t.lay.deep && (live > 2*t.inners || 2*live < t.inners || t.lay.sized && t.estimates%remeasureEvery == 0) {
			t.measure(live)
		}
	}
	return n + t.inner
}

// isDeep reports whether what is stored of a state of type t lies, in part, behind
// pointers. Parameters are the factory's, and a time points to what all times share.
func isDeep(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return hasPointers(t)
	}
	if t == reflect.TypeFor[time.Time]() {
		return false
	}
	for i := range t.NumField() {
		if f := t.Field(i); !isParam(f) && isDeep(f.Type) {
			return true
		}
	}
	return false
}

// A sized state says how much memory it has behind its pointers. Asking is cheap, so a table of such states notices
// when they grow although their number does not.
type sized interface{ HeapBytes() int }

// remeasureEvery is the number of estimates after which sized states are sampled again.
const remeasureEvery = 64

// measure estimates what states hold behind their pointers: from what they say, or else from the size of their
// encoding.
func (t *table) measure(live int) {
	t.inners = live
	samples := uint32(32)
	if t.lay.sized {
		samples = 256
	}
	var bytes, n int64
	step := max(1, t.n/samples)
	for id := uint32(1); id <= t.n; id += step {
		p := t.at(id)
		if !t.holds(id) || id == t.largest {
			continue
		}
		if t.lay.sized {
			bytes += int64(reflect.NewAt(t.lay.state, t.stateOf(p)).Interface().(sized).HeapBytes())
			n++
			continue
		}
		b, err := t.appendValue(t.sample[:0], p)
		if err != nil {
			continue // the freeze will say so
		}
		t.sample = b
		bytes += int64(len(b))
		n++
	}
	if !t.lay.sized {
		bytes = bytes * 3 / 2 // growth and rounding of allocations
	}
	if n > 0 {
		t.inner = bytes / n
	}
}

func (t *table) memory() (total, dirty int64) {
	per := t.entryBytes()
	total = int64(t.live())*per + int64(t.whole.used)*indexBytes
	held := t.held()
	if t.frozen != nil {
		dirty = t.frozen.sideBytes
		total += dirty
	}
	return total, dirty + int64(held)*per
}

// held returns how many entries are dirty or frozen.
func (t *table) held() int {
	n := t.ndirty
	if t.frozen != nil {
		n += len(t.frozen.refs) - t.again
	}
	return min(n, t.live())
}

// evict drops clean entries until n bytes are freed or none is left. stays has the
// last word on each; nil: none must stay.
func (t *table) evict(n int64, stays func(p unsafe.Pointer) bool) (freed int64) {
	per := t.entryBytes()
	if used := t.whole.used; used > t.live() { // most of it is of owners that have nothing
		t.whole.init()
		n -= int64(used) * indexBytes
		defer func() { freed += int64(used) * indexBytes }()
	}
	if freed = int64(t.bury(int(n/per)+1)) * per; freed >= n {
		return freed
	}
	if t.live() <= t.held() || t.swept && t.live() > sweptFrom && t.loaded*16 < t.live() {
		return freed
	}
	t.swept, t.loaded = false, 0
	for range 2 * t.n {
		if freed >= n {
			break
		}
		t.hand++
		if t.hand > t.n {
			t.hand = 1
		}
		p := t.at(t.hand)
		h := (*head)(p)
		if h.flags&flagUsed == 0 || t.busy(h) || h.ref == pinned {
			continue
		}
		if h.ref != 0 {
			h.ref = 0
			continue
		}
		ours := t.groups.owns(h.hash)
		if ours && stays != nil && stays(p) {
			continue
		}
		if ours && h.flags&flagAbsent == 0 {
			t.groups.evicted(h.hash)
			if t.lay.linked {
				t.whole.remove(h.hash, wholeMark)
			}
		}
		t.remove(t.hand)
		freed += per
	}
	t.swept = freed < n
	return freed
}

// sweptFrom is the number of entries from which a sweep that found too little to
// evict is not repeated before there may be more: a host over its budget asks
// every turn.
const sweptFrom = 1 << 16

// busy reports whether the entry is dirty or frozen.
func (t *table) busy(h *head) bool {
	return h.gen == t.gen || t.frozen != nil && h.gen == t.frozen.gen || h.flags&flagTomb != 0
}

// A groupSet knows for which of the owned key groups a table is complete: nothing
// was evicted since the store was empty, so that a miss is an absence.
type groupSet struct {
	from, total int
	complete    []bool
}

func newGroupSet(h spi.Host, id dataflow.StateID) groupSet {
	owned, total := h.Groups()
	g := groupSet{from: owned.From, total: total, complete: make([]bool, max(owned.Len(), 0))}
	for i := range g.complete {
		g.complete[i] = h.Empty(id, owned.From+i)
	}
	return g
}

func (g *groupSet) owned() dataflow.KeyGroups {
	return dataflow.KeyGroups{From: g.from, To: g.from + len(g.complete)}
}

// owns reports whether keys of that hash are of an owned group. Others are left from before a move.
func (g *groupSet) owns(hash uint32) bool {
	return uint(dataflow.GroupOf(hash, g.total)-g.from) < uint(len(g.complete))
}

// known reports whether a key of that hash which is not in the table is nowhere.
func (g *groupSet) known(hash uint32) bool {
	return g.complete[dataflow.GroupOf(hash, g.total)-g.from]
}

func (g *groupSet) evicted(hash uint32) {
	g.complete[dataflow.GroupOf(hash, g.total)-g.from] = false
}
