package frame

import (
	"math/bits"
	"sync"
)

// Buffers of 16 KiB to 1 MiB are used again, by powers of two. Smaller ones cost little, and larger
// ones are rare.
const (
	minSizeClass = 14
	maxSizeClass = 20
)

var buffers [maxSizeClass - minSizeClass + 1]sync.Pool

// Buffer returns an empty buffer with room for n bytes. What is in its memory is undefined.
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

// Free lets others use the memory of b, whoever made it. Nobody may look at it any more.
func Free(b []byte) {
	class := bits.Len(uint(cap(b))) - 1
	if class >= minSizeClass && class <= maxSizeClass {
		buffers[class-minSizeClass].Put(&b)
	}
}
