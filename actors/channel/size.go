package channel

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// This file estimates the size of rows in memory without encoding them. Flow control uses the estimate to bound the
// bytes in flight, so it must be cheap, and need not be exact. Reflection finds the offsets of a row type's strings
// and byte slices once. After that, a batch costs only reading those lengths in a sample of its rows.

// A Sizer estimates the bytes of rows of one type: their fixed size, plus the contents of their strings and byte
// slices. It follows nested structs and short arrays. Each pointer, map, interface or other slice counts as 64 bytes.
type Sizer struct {
	fixed   int64     // the estimate for a row whose strings and byte slices are empty
	strings []uintptr // offsets of the strings in a row
	slices  []uintptr // offsets of the byte slices in a row
	size    uintptr   // distance between two rows of a batch
}

// indirectBytes is the assumed size of a value that the Sizer does not follow.
const indirectBytes = 64

// NewSizer compiles the sizer of a row type.
func NewSizer(t reflect.Type) *Sizer {
	s := &Sizer{fixed: int64(t.Size()) + 8, size: t.Size()} // 8 bytes for the row's event time
	s.walk(t, 0)
	return s
}

// walk adds a value of type t at offset at of the row.
func (s *Sizer) walk(t reflect.Type, at uintptr) {
	switch t.Kind() {
	case reflect.String:
		s.strings = append(s.strings, at)
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			s.slices = append(s.slices, at)
		} else {
			s.fixed += indirectBytes
		}
	case reflect.Pointer, reflect.Map, reflect.Interface:
		s.fixed += indirectBytes
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			s.walk(f.Type, at+f.Offset)
		}
	case reflect.Array:
		if t.Len() <= 16 { // longer arrays count only with their fixed size
			for i := range t.Len() {
				s.walk(t.Elem(), at+uintptr(i)*t.Elem().Size())
			}
		}
	}
}

// samples is roughly how many rows of a batch are inspected.
const samples = 16

// Bytes estimates rows [from, to) of b from a sample of them.
func (s *Sizer) Bytes(b spi.Batch, from, to int) int64 {
	n := to - from
	if n <= 0 {
		return 0
	}
	if len(s.strings)+len(s.slices) == 0 {
		return s.fixed * int64(n)
	}
	base := b.Base()
	step := max(1, n/samples)
	var sum, seen int64
	for i := from; i < to; i += step {
		row := unsafe.Add(base, uintptr(i)*s.size)
		for _, at := range s.strings {
			sum += int64(len(*(*string)(unsafe.Add(row, at))))
		}
		for _, at := range s.slices {
			sum += int64(len(*(*[]byte)(unsafe.Add(row, at))))
		}
		seen++
	}
	return s.fixed*int64(n) + sum*int64(n)/seen
}
