package frame

import (
	"math/bits"
	"sync"
)

// This file pools the byte buffers in which frames are built and received, to spare the garbage collector. There is
// one pool for each power of two from 16 KiB to 1 MiB. Smaller buffers are cheap to allocate, and larger ones are
// rare.
//
// Invariant: every buffer in the pool of class c has a capacity of at least 2^c bytes. Buffer therefore rounds a size
// up to find its class, and Free rounds a capacity down.

const (
	minSizeClass = 14 // 16 KiB
	maxSizeClass = 20 // 1 MiB
)

var buffers [maxSizeClass - minSizeClass + 1]sync.Pool

// Buffer returns an empty buffer with a capacity of at least n bytes. Its memory is not zeroed.
func Buffer(n int) []byte {
	class := bits.Len(uint(max(1, n) - 1))
	if class < minSizeClass || class > maxSizeClass {
		return make([]byte, 0, n)
	}
	if b, ok := buffers[class-minSizeClass].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, 1<<class)
}

// Free returns b to a pool. b need not come from Buffer. The caller must not use b, or any slice of it, afterwards.
func Free(b []byte) {
	class := bits.Len(uint(cap(b))) - 1
	if class >= minSizeClass && class <= maxSizeClass {
		buffers[class-minSizeClass].Put(&b)
	}
}
