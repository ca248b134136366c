package btree

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// This file defines the byte layout of a B+ tree page, and searches, inserts and removes its entries. The layout is the
// same in memory and in checkpoints. A page has no pointers, so the garbage collector does not scan it.
//
//	| entries | offset table: the end of each entry, 4 bytes | number of entries, 4 bytes |
//
// An entry is a payload followed by a key. All payloads of a page have the same width, which the caller supplies.
// Entries lie next to each other without gaps, and a page without entries has no bytes.

// A Page is a list of entries. Methods that return a page change it in place if they can, as append does.
type Page []byte

// PageBytes is the size of the largest pages, unless their entries are larger.
const (
	pageBits  = 12
	PageBytes = 1 << pageBits
)

// Uint32 returns the little-endian number of 4 bytes at an offset.
func (p Page) Uint32(at int) int { return int(binary.LittleEndian.Uint32(p[at:])) }

// SetUint32 writes the number that Uint32 reads.
func (p Page) SetUint32(at, n int) { binary.LittleEndian.PutUint32(p[at:], uint32(n)) }

// Len returns the number of entries.
func (p Page) Len() int {
	if len(p) == 0 {
		return 0
	}
	return p.Uint32(len(p) - 4)
}

// offsetTable returns where the entries end and the offset table begins. The page must not be empty.
func (p Page) offsetTable() int { return len(p) - 4 - 4*p.Len() }

// start returns where entry i begins, given the result of offsetTable.
func (p Page) start(table, i int) int {
	if i == 0 {
		return 0
	}
	return p.Uint32(table + 4*i - 4)
}

// Entry returns entry i, which shares the memory of the page.
func (p Page) Entry(i int) []byte {
	table := p.offsetTable()
	return p[p.start(table, i):p.Uint32(table+4*i)]
}

// search returns the position of the first entry from low on whose key is not less than key.
func (p Page) search(low, width int, key []byte) (i int, found bool) {
	high := p.Len()
	if low >= high {
		return low, false
	}
	table := p.offsetTable()
	// This binary search probes the last entry first, because keys often arrive in ascending order.
	for i = high - 1; low < high; i = (low + high) / 2 {
		other := p[p.start(table, i)+width : p.Uint32(table+4*i)]
		// The first 8 bytes usually decide, and comparing them as numbers saves a call.
		if len(key) >= 8 && len(other) >= 8 {
			a, b := binary.BigEndian.Uint64(other), binary.BigEndian.Uint64(key)
			if a < b {
				low = i + 1
				continue
			} else if a > b {
				high = i
				continue
			}
		}
		switch c := bytes.Compare(other, key); {
		case c == 0:
			return i, true
		case c < 0:
			low = i + 1
		default:
			high = i
		}
	}
	return low, false
}

// reallocate copies the page into new memory of the given length.
func (p Page) reallocate(size int) Page {
	capacity := size
	// Most pages never get a second entry, so only a page that already has one gets spare capacity.
	if len(p) > 0 && size <= PageBytes {
		capacity = 1 << bits.Len(uint(size-1))
	}
	copied := make(Page, size, capacity)
	copy(copied, p)
	return copied
}

// insert adds an entry with a zero payload at position i.
func (p Page) insert(i, width int, key []byte) Page {
	n, size := p.Len(), width+len(key)
	table := max(len(p)-4-4*n, 0)
	at := p.start(table, i)
	total := table + size + 4*n + 8
	if total <= cap(p) {
		p = p[:total]
	} else {
		p = p.reallocate(total)
	}
	// Move the offsets of the later entries first and from the back, before the copy below overwrites them.
	for k := n; k > i; k-- {
		p.SetUint32(table+size+4*k, p.Uint32(table+4*k-4)+size)
	}
	copy(p[at+size:], p[at:table+4*i])
	clear(p[at : at+width])
	copy(p[at+width:], key)
	p.SetUint32(table+size+4*i, at+size)
	p.SetUint32(len(p)-4, n+1)
	return p
}

// remove deletes the entries [from, to).
func (p Page) remove(from, to int) Page {
	n, table := p.Len(), p.offsetTable()
	if to-from == n {
		return p[:0]
	}
	at := p.start(table, from)
	size := p.start(table, to) - at
	copy(p[at:], p[at+size:table+4*from])
	next := table - size + 4*from
	for k := to; k < n; k++ {
		p.SetUint32(next, p.Uint32(table+4*k)-size)
		next += 4
	}
	p.SetUint32(next, n-(to-from))
	// Free the memory of a page that has shrunk to less than a quarter of its capacity.
	if next < cap(p)/4 {
		return p.reallocate(next + 4)
	}
	return p[:next+4]
}

// Counter returns the signed 8-byte number at an offset in an entry.
func Counter(entry []byte, at int) int64 { return int64(binary.LittleEndian.Uint64(entry[at:])) }

// SetCounter writes the number that Counter reads.
func SetCounter(entry []byte, at int, n int64) { binary.LittleEndian.PutUint64(entry[at:], uint64(n)) }

// CounterBytes is the width of a counter.
const CounterBytes = 8
