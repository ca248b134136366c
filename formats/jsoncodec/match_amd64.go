package jsoncodec

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

var hasAVX2 = cpu.X86.HasAVX2 && cpu.X86.HasBMI1

// match is matchPortable, with AVX2 where the processor has it.
func match(members []templateMember, src []byte, i int) int {
	const pageBytes = 4096
	last := uintptr(unsafe.Pointer(unsafe.SliceData(src))) + uintptr(len(src)) - 1
	if hasAVX2 && last%pageBytes < pageBytes-2*vectorBytes {
		return matchAVX2(members, src, i)
	}
	return matchPortable(members, src, i)
}

// matchAVX2 loads up to two vectors beyond the end of src, so those must lie in the page of its last byte. They have no
// effect on the result.
//
//go:noescape
func matchAVX2(members []templateMember, src []byte, i int) int
