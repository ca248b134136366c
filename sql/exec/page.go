package exec

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// A page is a list of entries in one block of memory, which the garbage collector need not look into:
//
//	| entries | where each entry ends, 4 bytes | their number, 4 bytes |
//
// An entry is a payload, whose width is the same in the whole page, and a key. A page without entries has no bytes.
// The methods that return a page change it in place if they can, as append does.
type page []byte

// pageBytes is the size of the largest pages, unless their entries are larger.
const (
	pageBits  = 12
	pageBytes = 1 << pageBits
)

func (p page) number(at int) int { return int(binary.LittleEndian.Uint32(p[at:])) }

func (p page) setNumber(at, n int) { binary.LittleEndian.PutUint32(p[at:], uint32(n)) }

func (p page) len() int {
	if len(p) == 0 {
		return 0
	}
	return p.number(len(p) - 4)
}

// ends returns where the entries end and their table begins. The page must not be empty.
func (p page) ends() int { return len(p) - 4 - 4*p.len() }

// start returns where entry i begins, given the result of ends.
func (p page) start(ends, i int) int {
	if i == 0 {
		return 0
	}
	return p.number(ends + 4*i - 4)
}

func (p page) entry(i int) []byte {
	ends := p.ends()
	return p[p.start(ends, i):p.number(ends+4*i)]
}

// search returns the position of the first entry from low on whose key is not less than key.
func (p page) search(low, width int, key []byte) (i int, found bool) {
	high := p.len()
	if low >= high {
		return low, false
	}
	ends := p.ends()
	for i = high - 1; low < high; i = (low + high) / 2 { // the last first, because keys often rise
		other := p[p.start(ends, i)+width : p.number(ends+4*i)]
		if len(key) >= 8 && len(other) >= 8 { // these mostly decide, without a call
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

// moved returns the page with another length in new memory.
func (p page) moved(size int) page {
	room := size
	if len(p) > 0 && size <= pageBytes { // most pages never get a second entry
		room = 1 << bits.Len(uint(size-1))
	}
	moved := make(page, size, room)
	copy(moved, p)
	return moved
}

// insert adds an entry with a zero payload at position i.
func (p page) insert(i, width int, key []byte) page {
	n, size := p.len(), width+len(key)
	ends := max(len(p)-4-4*n, 0)
	at := p.start(ends, i)
	total := ends + size + 4*n + 8
	if total <= cap(p) {
		p = p[:total]
	} else {
		p = p.moved(total)
	}
	for k := n; k > i; k-- {
		p.setNumber(ends+size+4*k, p.number(ends+4*k-4)+size)
	}
	copy(p[at+size:], p[at:ends+4*i])
	clear(p[at : at+width])
	copy(p[at+width:], key)
	p.setNumber(ends+size+4*i, at+size)
	p.setNumber(len(p)-4, n+1)
	return p
}

// remove deletes the entries [from, to).
func (p page) remove(from, to int) page {
	n, ends := p.len(), p.ends()
	if to-from == n {
		return p[:0]
	}
	at := p.start(ends, from)
	size := p.start(ends, to) - at
	copy(p[at:], p[at+size:ends+4*from])
	next := ends - size + 4*from
	for k := to; k < n; k++ {
		p.setNumber(next, p.number(ends+4*k)-size)
		next += 4
	}
	p.setNumber(next, n-(to-from))
	if next < cap(p)/4 {
		return p.moved(next + 4)
	}
	return p[:next+4]
}

// counter returns the signed number of 8 bytes at a place in an entry.
func counter(entry []byte, at int) int64 { return int64(binary.LittleEndian.Uint64(entry[at:])) }

func setCounter(entry []byte, at int, n int64) { binary.LittleEndian.PutUint64(entry[at:], uint64(n)) }

// counterBytes is the width of a counter.
const counterBytes = 8
