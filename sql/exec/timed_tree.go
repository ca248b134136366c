package exec

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/weirstream/weir/deltalake/column"
)

// A timedRow is a row that is kept until the watermark has reached Until. Times include the lag of their columns.
type timedRow struct {
	Row       column.Packed
	At, Until int64
	Matched   bool
}

// A timedTree has timed rows in the order of Until, then of At, and then of their arrival.
type timedTree struct {
	tree
	Span  int64  // no row's Until is further after its At
	Added uint32 // counts arrivals, and wraps around
}

// A timedEntry is an entry of such a tree. Its payload is the mark, which is 1 for Matched.
//
//	| mark, 1 byte | Until, 8 bytes | At, 8 bytes | arrival, 4 bytes | packed row |
type timedEntry []byte

const markBytes = 1

func (e timedEntry) mark() *byte        { return &e[0] }
func (e timedEntry) marked() bool       { return e[0] != 0 }
func (e timedEntry) until() int64       { return int64(binary.BigEndian.Uint64(e[1:])) ^ math.MinInt64 }
func (e timedEntry) at() int64          { return int64(binary.BigEndian.Uint64(e[9:])) ^ math.MinInt64 }
func (e timedEntry) row() column.Packed { return column.Packed(view(e[21:])) }

// timedPrefix returns the beginning of a key. No stored row has never as its At, so that is behind all rows of a time.
func timedPrefix(until, at int64) (key [16]byte) {
	binary.BigEndian.PutUint64(key[:], uint64(until^math.MinInt64))
	binary.BigEndian.PutUint64(key[8:], uint64(at^math.MinInt64))
	return key
}

// A timedForest is the forest of such trees.
type timedForest struct {
	forest
	key []byte
}

// keep adds a copy of a row.
func (f *timedForest) keep(t *timedTree, r timedRow) {
	span := later(r.Until, -r.At)
	if t.empty() || span > t.Span {
		t.Span = span
	}
	t.Added++
	prefix := timedPrefix(r.Until, r.At)
	f.key = binary.BigEndian.AppendUint32(append(f.key[:0], prefix[:]...), t.Added)
	f.key = append(f.key, r.Row...)
	e := timedEntry(f.put(&t.tree, f.key))
	if r.Matched {
		*e.mark() = 1
	}
}

// discard deletes one row.
func (f *timedForest) discard(t *timedTree, e timedEntry) { f.remove(&t.tree, e[markBytes:]) }

// through yields the rows whose Until is not after a time.
func (f *timedForest) through(t *timedTree, now int64) iter.Seq[timedEntry] {
	return func(yield func(timedEntry) bool) {
		f.entriesFrom(&t.tree, rootPage, t.Height, nil, func(_ int64, _ int, e []byte) bool {
			return timedEntry(e).until() <= now && yield(e)
		})
	}
}

// fewEntries are tested faster than they are searched.
const fewEntries = 8

// near yields the rows that are not after until and do not expire before at. With edit, their marks may be set.
func (f *timedForest) near(t *timedTree, at, until int64, edit bool) iter.Seq[timedEntry] {
	return func(yield func(timedEntry) bool) {
		if t.Height == 0 && t.Root.len() <= fewEntries {
			for i := range t.Root.len() {
				e := timedEntry(t.Root.entry(i))
				if e.until() >= at && e.at() <= until && !yield(e) {
					return
				}
			}
			return
		}
		from := timedPrefix(at, math.MinInt64)
		f.entriesFrom(&t.tree, rootPage, t.Height, from[:], func(leaf int64, i int, entry []byte) bool {
			e := timedEntry(entry)
			if e.at() > until {
				return e.until() != never && e.until() <= later(until, t.Span) // a further row may have an earlier At
			}
			if edit {
				entry = f.edit(&t.tree, leaf).entry(i)
			}
			return yield(entry)
		})
	}
}

// lastThrough returns the last row whose Until is not after a time, or nil.
func (f *timedForest) lastThrough(t *timedTree, now int64) timedEntry {
	end := timedPrefix(now, never)
	return f.lastBefore(&t.tree, t.Root, t.Height, end[:])
}

func (f *timedForest) lastBefore(t *tree, p page, height int32, key []byte) (e timedEntry) {
	if height == 0 {
		i, _ := p.search(0, markBytes, key)
		if i > 0 {
			return p.entry(i - 1)
		}
		return nil
	}
	for i := f.route(p, key); i >= 0 && e == nil; i-- {
		e = f.lastBefore(t, f.read(t, childAt(p, i)), height-1, key)
	}
	return e
}

// due returns when the first row expires, or never. Unless it must be punctual, that row waits for the others of its
// leaf, which saves timers.
func (f *timedForest) due(t *timedTree, punctual bool) int64 {
	if t.empty() {
		return never
	}
	p := t.Root
	for range t.Height {
		p = f.read(&t.tree, childAt(p, 0))
	}
	if punctual {
		return timedEntry(p.entry(0)).until()
	}
	return timedEntry(p.entry(p.len() - 1)).until()
}

// expire deletes the rows whose Until is not after a time. It reads at most one leaf for that.
func (f *timedForest) expire(t *timedTree, now int64) {
	end := timedPrefix(now, never)
	f.cutBefore(&t.tree, rootPage, t.Height, end[:])
	f.lower(&t.tree)
	if t.empty() {
		t.Root, t.Added = nil, 0
	}
}

// cutBefore reports whether the page has become empty.
func (f *timedForest) cutBefore(t *tree, id int64, height int32, key []byte) bool {
	p, n := f.read(t, id), 0
	if height == 0 {
		n, _ = p.search(0, markBytes, key)
	} else {
		for last := f.route(p, key); n < last; n++ {
			f.removeBelow(t, childAt(p, n), height-1, nil)
			f.delete(t, childAt(p, n))
		}
		if f.cutBefore(t, childAt(p, n), height-1, key) {
			f.delete(t, childAt(p, n))
			n++
		}
	}
	if n == 0 {
		return false
	}
	edited := f.edit(t, id)
	*edited = edited.remove(0, n)
	return len(*edited) == 0
}
