package jsoncodec

import (
	"math"
	"unsafe"

	"golang.org/x/sys/cpu"
)

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasBMI1

// matchLimit returns the limit of a record's cursor. matchAVX2 loads up to two vectors beyond it, without effect on its
// result. Those must lie in the record, or in the page of its last byte.
func matchLimit(src []byte) int32 {
	const pageBytes = 4096
	n := min(len(src), math.MaxInt32)
	restOfPage := -(uintptr(unsafe.Pointer(unsafe.SliceData(src))) + uintptr(n)) % pageBytes
	return int32(max(0, min(n, n+int(restOfPage)-2*vectorBytes)))
}

// match is matchPortable, with AVX2 where the processor has it.
func match(key *jsonField, records [][]byte, cursors []cursor) valueClass {
	if !hasAVX2 || len(key.key) > vectorBytes || len(cursors) == 0 {
		return matchPortable(key, records, cursors)
	}
	var padded [vectorBytes]byte
	n := copy(padded[:], key.key)
	return matchAVX2(&padded, n, records[:len(cursors)], &cursors[0])
}

//go:noescape
func matchAVX2(key *[vectorBytes]byte, keyLen int, records [][]byte, cursors *cursor) valueClass
