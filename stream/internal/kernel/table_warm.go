package kernel

import (
	"reflect"
	"unsafe"
)

// A large table costs a row several misses of the processor's cache, each of which waits for the
// one before. Warming reads the memory that a block of rows will need level by level, so that the
// misses of many keys overlap. The sums have no meaning: they keep the reads alive.

// warmFrom is the number of entries from which their memory is likely not to be in
// the processor's cache.
const warmFrom = 1 << 14

const (
	cacheLine = 64
	warmBytes = 4 * cacheLine // of an entry, or of the room in a list
)

// A tail is a slice in a state. Its last element is warmed: that is where most grow.
type tail struct{ off, elem uintptr }

// tailsOf appends the first few slices in a value of type t, but for those of bytes and parameters.
func tailsOf(tails []tail, t reflect.Type, at uintptr) []tail {
	switch {
	case len(tails) == 2:
	case t.Kind() == reflect.Slice && t.Elem().Size() > 1:
		return append(tails, tail{at, t.Elem().Size()})
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); !isParam(f) {
				tails = tailsOf(tails, f.Type, at+f.Offset)
			}
		}
	}
	return tails
}

const mostLists = 8

// listsOf appends the first few strings and slices in a value of type t, but for parameters.
func listsOf(lists []tail, t reflect.Type, at uintptr) []tail {
	switch {
	case len(lists) == mostLists:
	case t.Kind() == reflect.String:
		return append(lists, tail{at, 1})
	case t.Kind() == reflect.Slice:
		return append(lists, tail{at, t.Elem().Size()})
	case t.Kind() == reflect.Array:
		for i := range min(t.Len(), mostLists) {
			lists = listsOf(lists, t.Elem(), at+uintptr(i)*t.Elem().Size())
		}
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if !isParam(f) {
				lists = listsOf(lists, f.Type, at+f.Offset)
			}
		}
	}
	return lists
}

// warm warms what rows of these hashes, blockRows at most, will look at.
func (t *table) warm(hashes []uint32) {
	if t.live() < warmFrom || t.lay.linked { // the entries of a map are not found by these
		return
	}
	var sum uint32
	for _, h := range hashes {
		s := &t.index.shards[h&t.index.mask]
		sum += uint32(s.slots[h>>shardBits&uint32(len(s.slots)-1)])
	}
	var at [blockRows]unsafe.Pointer
	var recent [16]uint32 // hot keys are warmed once
	n := 0
	for _, h := range hashes {
		if r := &recent[h%uint32(len(recent))]; *r != h {
			*r = h
			if id := t.index.first(h); id != 0 {
				at[n] = t.at(id)
				n++
			}
		}
	}
	for _, p := range at[:n] {
		sum += t.lay.warm(p)
	}
	if t.lay.key.shape >= shapeString || len(t.lay.tails) > 0 {
		for _, p := range at[:n] {
			sum += t.warmBehind(p)
		}
	}
	t.warmed += sum
}

// warm reads the entry at p. It leaves out its timers, which the writer of a freeze may change.
func (l *layout) warm(p unsafe.Pointer) uint32 {
	sum := (*head)(p).hash + uint32(*(*byte)(unsafe.Add(p, l.size-1)))
	for off := l.offK + cacheLine/2; off < min(l.size, warmBytes); off += cacheLine {
		sum += uint32(*(*byte)(unsafe.Add(p, off)))
	}
	return sum
}

// warmBehind reads what the entry at p points to.
func (t *table) warmBehind(p unsafe.Pointer) (sum uint32) {
	if t.lay.key.shape >= shapeString {
		if key := t.keyBytes(p); len(key) > 0 {
			sum += uint32(key[0])
		}
	}
	state := t.stateOf(p)
	for _, x := range t.lay.tails {
		if s := *(*[]byte)(unsafe.Add(state, x.off)); len(s) > 0 { // any slice has this header
			sum += uint32(*(*byte)(unsafe.Add(unsafe.Pointer(unsafe.SliceData(s)), uintptr(len(s)-1)*x.elem)))
		}
	}
	if t.lay.headed {
		data := (*listCell)(state).Data
		room := data[len(data):cap(data)]
		for i := 0; i < min(len(room), warmBytes); i += cacheLine {
			sum += uint32(room[i])
		}
	}
	return sum
}
