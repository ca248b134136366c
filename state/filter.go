package state

import (
	"sync"
	"sync/atomic"
)

// This file has the absence filter, an in-memory Bloom filter over the keys of a whole store. It lets Load skip Pebble
// for keys that were never written. Pebble's own filters would have to be asked file by file.
//
// The number of keys is not known in advance, so the filter is a list of layers. When the newest layer is full, one
// that is four times as large is appended. A lookup asks every layer. A key that some layer already claims is not added
// again, so rewriting the same rows does not fill the filter. Each layer is a blocked Bloom filter: all bits of a key
// lie in one block of 32 bytes, so that it costs one cache miss.
//
// Invariant: there are no false negatives. Bits and layers are only ever added. The keys of deleted rows therefore stay
// until the store builds a new filter (see filter_build.go).

// A filter is a growing set of 64-bit key hashes, with false positives. has takes no lock, and may run concurrently
// with add.
type filter struct {
	layers atomic.Pointer[[]*filterLayer] // oldest first; copied on write

	mu   sync.Mutex // serializes add, and guards the fields below
	keys int64      // the number of keys added
	size int64      // in bytes
}

// A filterLayer is one blocked Bloom filter. A key sets 8 bits, one in each half of the 4 words of its block.
type filterLayer struct {
	words  []uint64
	blocks uint64
	room   int64 // the number of keys that it can still take
}

const (
	filterBitsPerKey     = 12
	filterBlockWords     = 4
	filterFirstLayerKeys = 16 << 10 // at least
	filterGrowth         = 4
)

// filterSalts are odd multipliers, one per bit that a key sets.
var filterSalts = [8]uint32{
	0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f, 0x165667b1, 0xd3a2646d, 0xfd7046c5, 0xb55a4f09,
}

// newFilter returns a filter whose first layer has room for that many keys.
func newFilter(keys int64) *filter {
	f := &filter{}
	first := []*filterLayer{newFilterLayer(max(keys, filterFirstLayerKeys))}
	f.layers.Store(&first)
	f.size = first[0].bytes()
	return f
}

func newFilterLayer(keys int64) *filterLayer {
	blocks := (keys*filterBitsPerKey + 64*filterBlockWords - 1) / (64 * filterBlockWords)
	return &filterLayer{words: make([]uint64, blocks*filterBlockWords), blocks: uint64(blocks), room: keys}
}

func (l *filterLayer) bytes() int64 { return int64(len(l.words)) * 8 }

// block returns the block of a hash. The upper 32 bits choose it, with a multiplication and a shift in place of a
// modulo.
func (l *filterLayer) block(h uint64) *[filterBlockWords]uint64 {
	i := (h >> 32) * l.blocks >> 32 * filterBlockWords
	return (*[filterBlockWords]uint64)(l.words[i:])
}

// filterMask returns the two bits that the lower half of a hash sets in word i of its block. The top 5 bits of each
// product choose one of 32 positions.
func filterMask(low uint32, i int) uint64 {
	return 1<<(low*filterSalts[2*i]>>27) | 1<<(32+low*filterSalts[2*i+1]>>27)
}

func (l *filterLayer) has(h uint64) bool {
	b, low := l.block(h), uint32(h)
	for i := range b {
		m := filterMask(low, i)
		if atomic.LoadUint64(&b[i])&m != m {
			return false
		}
	}
	return true
}

func (l *filterLayer) add(h uint64) {
	b, low := l.block(h), uint32(h)
	for i := range b {
		m := filterMask(low, i)
		// This read need not be atomic, because filter.mu admits only one writer.
		if b[i]&m != m {
			atomic.OrUint64(&b[i], m)
		}
	}
	l.room--
}

// has reports whether the key may have been added. False is certain.
func (f *filter) has(h uint64) bool {
	layers := *f.layers.Load()
	for i := len(layers) - 1; i >= 0; i-- {
		if layers[i].has(h) {
			return true
		}
	}
	return false
}

// prefetchKeys is the number of keys that are prefetched at once. Their blocks fit into the processor's cache.
const prefetchKeys = 64

// prefetch reads the blocks of the first prefetchKeys hashes, so that the processor's cache misses overlap.
func (f *filter) prefetch(hashes []uint64) {
	for _, l := range *f.layers.Load() {
		for _, h := range hashes[:min(len(hashes), prefetchKeys)] {
			atomic.LoadUint64(&l.block(h)[0])
		}
	}
}

// add adds keys and returns by how many bytes the filter grew.
func (f *filter) add(hashes []uint64) (grown int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	layers := *f.layers.Load()
	top := layers[len(layers)-1]
	for i, h := range hashes {
		if i%prefetchKeys == 0 {
			f.prefetch(hashes[i:])
		}
		if f.has(h) {
			continue
		}
		if top.room <= 0 {
			keys := int64(len(top.words)) * 64 / filterBitsPerKey * filterGrowth
			top = newFilterLayer(keys)
			// Limiting the capacity forces a copy, because has may be reading the old list.
			layers = append(layers[:len(layers):len(layers)], top)
			f.layers.Store(&layers)
			grown += top.bytes()
		}
		top.add(h)
		f.keys++
	}
	f.size += grown
	return grown
}

func (f *filter) stats() (keys, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys, f.size
}
