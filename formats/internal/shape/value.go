package shape

import (
	"fmt"
	"reflect"
	"unsafe"
)

// MaxDepth bounds the nesting of values: a value that points to itself must end
// somewhere, and so must hostile bytes.
const MaxDepth = 1000

// ErrDepth reports a value that is nested deeper than MaxDepth.
var ErrDepth = fmt.Errorf("values are nested more than %d deep: does one point to itself?", MaxDepth)

// SliceHeader is what a slice of any type looks like.
type SliceHeader struct {
	Data     unsafe.Pointer
	Len, Cap int
}

// NewSlice makes room for n elements of slice shape s.
func NewSlice(s *Shape, n int) unsafe.Pointer {
	if n > 0 && s.Elem.Flat && s.Elem.Size > 0 {
		return unsafe.Pointer(unsafe.SliceData(make([]uint64, (uintptr(n)*s.Elem.Size+7)/8)))
	}
	if s.Elem.Kind == String && n > 0 {
		return unsafe.Pointer(unsafe.SliceData(make([]string, n)))
	}
	return reflect.MakeSlice(s.Type, n, n).UnsafePointer()
}
