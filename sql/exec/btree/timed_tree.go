package btree

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
)

// This file implements the timed tree: a B+ tree of rows that are sorted by the event time at which they expire or
// become due (Until), then by their own time (At), and then by arrival. Times are in microseconds.
//
//	| mark, 1 byte | Until, 8 bytes | At, 8 bytes | arrival, 4 bytes | packed row |
//
// The mark is the payload, and the rest is the key. Times are big-endian with the sign bit flipped, so that keys sort
// as bytes. The rows that a watermark expires are thus a prefix of the tree, and whole leaves of them are deleted
// without being read.
//
// No row's Until exceeds its At by more than the tree's Span. That lets a search by At stop early.

// A TimedRow is a row that is kept until the watermark has reached Until. Times include the lag of their columns.
type TimedRow = timedRow

// Stored: schemas have the name timedRow and its exported fields. Never rename them.
type timedRow struct {
	Row       column.Packed
	At, Until int64
	Matched   bool
}

// A TimedTree is the part of a timed tree that is kept in the state of its key.
type TimedTree = timedTree

// Stored: schemas have the name timedTree and its exported fields. Never rename them.
type timedTree struct {
	Tree
	Span  int64  // an upper bound of Until - At over all rows
	Added uint32 // the last arrival number, which tells equal rows apart; it wraps around
}

// A TimedEntry is an entry of a timed tree. Its mark is 1 if the row is Matched.
type TimedEntry []byte

const markBytes = 1

// Mark returns the byte that is set to 1 when the row is matched.
func (e TimedEntry) Mark() *byte { return &e[0] }

// Marked reports whether the mark is set.
func (e TimedEntry) Marked() bool { return e[0] != 0 }

// Until returns the time at which the row expires.
func (e TimedEntry) Until() int64 { return int64(binary.BigEndian.Uint64(e[1:])) ^ math.MinInt64 }

func (e TimedEntry) at() int64 { return int64(binary.BigEndian.Uint64(e[9:])) ^ math.MinInt64 }

// Row returns the packed row, which shares the memory of the page.
func (e TimedEntry) Row() column.Packed { return column.Packed(operator.StringView(e[21:])) }

// timedPrefix returns the first 16 bytes of a key. No stored row has operator.Never as its At, so timedPrefix(t,
// operator.Never) sorts after all rows whose Until is t.
func timedPrefix(until, at int64) (key [16]byte) {
	binary.BigEndian.PutUint64(key[:], uint64(until^math.MinInt64))
	binary.BigEndian.PutUint64(key[8:], uint64(at^math.MinInt64))
	return key
}

// A TimedForest has the operations on timed trees.
type TimedForest struct {
	Forest
	key []byte // scratch buffer
}

// Insert adds a copy of a row.
func (f *TimedForest) Insert(t *TimedTree, r TimedRow) {
	span := operator.AddTime(r.Until, -r.At)
	if t.Empty() || span > t.Span {
		t.Span = span
	}
	t.Added++
	prefix := timedPrefix(r.Until, r.At)
	f.key = binary.BigEndian.AppendUint32(append(f.key[:0], prefix[:]...), t.Added)
	f.key = append(f.key, r.Row...)
	e := TimedEntry(f.Put(&t.Tree, f.key))
	if r.Matched {
		*e.Mark() = 1
	}
}

// Delete deletes one row.
func (f *TimedForest) Delete(t *TimedTree, e TimedEntry) { f.Remove(&t.Tree, e[markBytes:]) }

// Through yields, in order, the rows whose Until is at most now.
func (f *TimedForest) Through(t *TimedTree, now int64) iter.Seq[TimedEntry] {
	return func(yield func(TimedEntry) bool) {
		f.EntriesFrom(&t.Tree, RootPage, t.Height, nil, func(_ int64, _ int, e []byte) bool {
			return TimedEntry(e).Until() <= now && yield(e)
		})
	}
}

// maxScannedEntries is the size up to which scanning a tree is faster than searching it.
const maxScannedEntries = 8

// Near yields the rows whose interval [At, Until] overlaps [at, until]. With edit, the caller may set their marks.
func (f *TimedForest) Near(t *TimedTree, at, until int64, edit bool) iter.Seq[TimedEntry] {
	return func(yield func(TimedEntry) bool) {
		if t.Height == 0 && t.Root.Len() <= maxScannedEntries {
			for i := range t.Root.Len() {
				e := TimedEntry(t.Root.Entry(i))
				if e.Until() >= at && e.at() <= until && !yield(e) {
					return
				}
			}
			return
		}
		from := timedPrefix(at, math.MinInt64)
		f.EntriesFrom(&t.Tree, RootPage, t.Height, from[:], func(leaf int64, i int, entry []byte) bool {
			e := TimedEntry(entry)
			if e.at() > until {
				// Rows are sorted by Until, so a later row may still have an At that fits, as long as Span allows it.
				return e.Until() != operator.Never && e.Until() <= operator.AddTime(until, t.Span)
			}
			if edit {
				entry = f.Edit(&t.Tree, leaf).Entry(i)
			}
			return yield(entry)
		})
	}
}

// LastThrough returns the last row whose Until is not after a time, or nil.
func (f *TimedForest) LastThrough(t *TimedTree, now int64) TimedEntry {
	end := timedPrefix(now, operator.Never)
	return f.lastBefore(&t.Tree, t.Root, t.Height, end[:])
}

func (f *TimedForest) lastBefore(t *Tree, p Page, height int32, key []byte) (e TimedEntry) {
	if height == 0 {
		i, _ := p.search(0, markBytes, key)
		if i > 0 {
			return p.Entry(i - 1)
		}
		return nil
	}
	// The key's own child may have no smaller entry. The result is then the last entry of the child before it.
	for i := f.childIndex(p, key); i >= 0 && e == nil; i-- {
		e = f.lastBefore(t, f.read(t, childAt(p, i)), height-1, key)
	}
	return e
}

// NextExpiry returns when the first row expires, or operator.Never. Without exact, it returns when the whole first leaf
// has expired, which needs fewer timers.
func (f *TimedForest) NextExpiry(t *TimedTree, exact bool) int64 {
	if t.Empty() {
		return operator.Never
	}
	p := t.Root
	for range t.Height {
		p = f.read(&t.Tree, childAt(p, 0))
	}
	if exact {
		return TimedEntry(p.Entry(0)).Until()
	}
	return TimedEntry(p.Entry(p.Len() - 1)).Until()
}

// Expire deletes the rows whose Until is not after a time. It reads at most one leaf for that.
func (f *TimedForest) Expire(t *TimedTree, now int64) {
	end := timedPrefix(now, operator.Never)
	f.removeBefore(&t.Tree, RootPage, t.Height, end[:])
	f.collapseRoot(&t.Tree)
	if t.Empty() {
		t.Root, t.Added = nil, 0
	}
}

// removeBefore deletes the entries less than key below a page, and reports whether the page has become empty.
func (f *TimedForest) removeBefore(t *Tree, id int64, height int32, key []byte) bool {
	p, n := f.read(t, id), 0
	if height == 0 {
		n, _ = p.search(0, markBytes, key)
	} else {
		for last := f.childIndex(p, key); n < last; n++ {
			f.removeBelow(t, childAt(p, n), height-1, nil)
			f.delete(t, childAt(p, n))
		}
		if f.removeBefore(t, childAt(p, n), height-1, key) {
			f.delete(t, childAt(p, n))
			n++
		}
	}
	if n == 0 {
		return false
	}
	edited := f.Edit(t, id)
	*edited = edited.remove(0, n)
	return len(*edited) == 0
}
