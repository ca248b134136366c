package btree

import (
	"encoding/binary"
	"iter"
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
)

// A TimedRow is a row that is kept until the watermark has reached Until. Times include the lag of their columns.
type TimedRow = timedRow

// Stored: schemas have the name timedRow and its exported fields. Never rename them.
type timedRow struct {
	Row       column.Packed
	At, Until int64
	Matched   bool
}

// A TimedTree has timed rows in the order of Until, then of At, and then of their arrival.
type TimedTree = timedTree

// Stored: schemas have the name timedTree and its exported fields. Never rename them.
type timedTree struct {
	Tree
	Span  int64  // no row's Until is further after its At
	Added uint32 // counts arrivals, and wraps around
}

// A TimedEntry is an entry of such a tree. Its payload is the mark, which is 1 for Matched.
//
//	| mark, 1 byte | Until, 8 bytes | At, 8 bytes | arrival, 4 bytes | packed row |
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

// timedPrefix returns the beginning of a key. No stored row has never as its At, so that is behind all rows of a time.
func timedPrefix(until, at int64) (key [16]byte) {
	binary.BigEndian.PutUint64(key[:], uint64(until^math.MinInt64))
	binary.BigEndian.PutUint64(key[8:], uint64(at^math.MinInt64))
	return key
}

// A TimedForest is the forest of such trees.
type TimedForest struct {
	Forest
	key []byte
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

// Through yields the rows whose Until is not after a time.
func (f *TimedForest) Through(t *TimedTree, now int64) iter.Seq[TimedEntry] {
	return func(yield func(TimedEntry) bool) {
		f.EntriesFrom(&t.Tree, RootPage, t.Height, nil, func(_ int64, _ int, e []byte) bool {
			return TimedEntry(e).Until() <= now && yield(e)
		})
	}
}

// maxScannedEntries are tested faster than they are searched.
const maxScannedEntries = 8

// Near yields the rows that are not after until and do not expire before at. With edit, their marks may be set.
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
				// a further row may have an earlier At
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
	for i := f.childIndex(p, key); i >= 0 && e == nil; i-- {
		e = f.lastBefore(t, f.read(t, childAt(p, i)), height-1, key)
	}
	return e
}

// NextExpiry returns when the first row expires, or never. Unless it must be punctual, that row waits for the others of
// its leaf, which saves timers.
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

// removeBefore reports whether the page has become empty.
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
