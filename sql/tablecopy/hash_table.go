package tablecopy

import (
	"encoding/binary"
	"hash/maphash"
	"iter"
	"unsafe"
)

const (
	blockBytes = 256 << 10
	linkBytes  = 8
	slotBytes  = 28 // that a key takes in hashTable.last, when that has just grown
)

// An address is the place of an entry in a hashTable.
type address struct{ block, offset uint32 }

// A hashTable holds entries in blocks without pointers, which the garbage collector need not scan.
//
// An entry is a link, four varints (file, row, and the lengths of key and value), the key and the value. The links join
// the entries of a hash to a ring, in the order in which they were added. Only links ever change.
type hashTable struct {
	seed   maphash.Seed
	last   map[uint32]address // of each ring, by hash
	blocks [][]byte
	size   int // the capacity of all blocks
}

func newHashTable() *hashTable {
	return &hashTable{seed: maphash.MakeSeed(), last: map[uint32]address{}}
}

func (t *hashTable) bytes() int64 { return int64(t.size + slotBytes*len(t.last)) }

func (t *hashTable) add(e entry) {
	need, n := linkBytes+4*binary.MaxVarintLen64+len(e.key)+len(e.value), len(t.blocks)-1
	if n < 0 || cap(t.blocks[n])-len(t.blocks[n]) < need {
		size := max(need, min(t.size, blockBytes))
		t.blocks, t.size, n = append(t.blocks, make([]byte, 0, size)), t.size+size, n+1
	}
	b := t.blocks[n]
	at := address{uint32(n), uint32(len(b))}
	b = b[:len(b)+linkBytes]
	for _, number := range [...]uint64{uint64(e.file), uint64(e.row), uint64(len(e.key)), uint64(len(e.value))} {
		b = binary.AppendUvarint(b, number)
	}
	t.blocks[n] = append(append(b, e.key...), e.value...)

	hash, first := uint32(maphash.String(t.seed, e.key)), at
	if last, ok := t.last[hash]; ok {
		first = t.next(last)
		t.link(last, at)
	}
	t.link(at, first)
	t.last[hash] = at
}

func (t *hashTable) from(at address) []byte { return t.blocks[at.block][at.offset:] }

func (t *hashTable) link(at, next address) {
	binary.LittleEndian.PutUint64(t.from(at), uint64(next.block)<<32|uint64(next.offset))
}

func (t *hashTable) next(at address) address {
	link := binary.LittleEndian.Uint64(t.from(at))
	return address{uint32(link >> 32), uint32(link)}
}

// cutEntry returns the first entry of b, whose strings share its memory.
func cutEntry(b []byte) (e entry, rest []byte) {
	b = b[linkBytes:]
	number := func() uint64 {
		x, n := binary.Uvarint(b)
		b = b[n:]
		return x
	}
	file, row, key, value := number(), number(), number(), number()
	text := unsafe.String(unsafe.SliceData(b), len(b))
	return entry{text[:key], text[key : key+value], position{fileID(file), int64(row)}}, b[key+value:]
}

// get calls yield with the entries of a key, oldest first, until it returns false.
func (t *hashTable) get(key []byte, yield func(entry) bool) {
	last, more := t.last[uint32(maphash.Bytes(t.seed, key))]
	for at := last; more; more = at != last {
		at = t.next(at)
		if e, _ := cutEntry(t.from(at)); e.key == string(key) && !yield(e) {
			return
		}
	}
}

// all yields all entries, oldest first.
func (t *hashTable) all() iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for _, b := range t.blocks {
			for len(b) > 0 {
				var e entry
				if e, b = cutEntry(b); !yield(e) {
					return
				}
			}
		}
	}
}
