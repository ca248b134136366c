package kernel

import (
	"fmt"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Rows is a batch of rows of type T; *Rows[T] is the spi.Batch of every typed
// job.
//
// Values and Meta.Times always have the same length. Code that holds a batch may
// append to both; to shorten it call Truncate or Reset, which keep the invariant
// that memory behind the last row holds no pointers.
type Rows[T any] struct {
	Values []T
	Meta   spi.Head

	pointers bool
}

// A RowType makes batches of one type of rows.
type RowType interface {
	Elem() reflect.Type
	New(capacity int) spi.Batch
}

// RowsOf returns the RowType of T.
func RowsOf[T any]() RowType { return (*Rows[T])(nil) }

// A growable is a Rows of any type.
type growable interface{ Grow(n int) int }

// An array addresses consecutive values of one type.
type array struct {
	base unsafe.Pointer
	size uintptr
}

// at returns the address of value i, which must exist.
func (a array) at(i int) unsafe.Pointer { return unsafe.Add(a.base, uintptr(i)*a.size) }

// from returns the values from i on. Value i must exist.
func (a array) from(i int) array { return array{a.at(i), a.size} }

// A rowView reads a batch without knowing its type. It is valid until the batch changes.
type rowView struct {
	array
	*spi.Head
}

// viewOf panics unless b has rows of type t.
func viewOf(b spi.Batch, t RowType) rowView {
	elem := b.Elem()
	if elem != t.Elem() {
		panic(fmt.Sprintf("stream: an operator for rows of %v is given rows of %v", t.Elem(), elem))
	}
	return rowView{array{b.Base(), elem.Size()}, b.Head()}
}

func (v rowView) len() int { return len(v.Times) }

// hashed reports whether the rows come with the hashes of their keys.
func (v rowView) hashed() bool { return len(v.Hashes) == len(v.Times) }

// NewRows returns an empty batch with room for capacity rows.
func NewRows[T any](capacity int) *Rows[T] { return RowsOf[T]().New(capacity).(*Rows[T]) }

// Len implements spi.Batch.
func (r *Rows[T]) Len() int { return len(r.Values) }

// Head implements spi.Batch.
func (r *Rows[T]) Head() *spi.Head { return &r.Meta }

// Elem implements spi.Batch.
func (r *Rows[T]) Elem() reflect.Type { return reflect.TypeFor[T]() }

// Base implements spi.Batch.
func (r *Rows[T]) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(r.Values)) }

// Add appends one row.
func (r *Rows[T]) Add(v T, time int64) {
	r.Values = append(r.Values, v)
	r.Meta.Times = append(r.Meta.Times, time)
}

// Grow appends n rows and times, whose content is undefined, and returns the
// index of the first of them: the caller sets them all. Hashes are dropped.
func (r *Rows[T]) Grow(n int) int {
	at := len(r.Values)
	if missing := at + n - cap(r.Values); missing > 0 {
		r.Values = append(r.Values[:cap(r.Values)], make([]T, missing)...)
	}
	r.Values = r.Values[:at+n]
	growHead(&r.Meta, n)
	return at
}

//go:noinline
func growHead(h *spi.Head, n int) {
	h.Times = slices.Grow(h.Times, n)[:len(h.Times)+n]
	h.Hashes = h.Hashes[:0]
}

// Extend implements spi.Batch.
func (r *Rows[T]) Extend(n int) unsafe.Pointer {
	at := r.Grow(n)
	clear(r.Values[at:])
	clear(r.Meta.Times[at:])
	if n == 0 {
		return r.Base()
	}
	return unsafe.Pointer(&r.Values[at])
}

// Append implements spi.Batch. It panics if src holds rows of another type.
func (r *Rows[T]) Append(src spi.Batch, from, to int) {
	s := src.(*Rows[T])
	appendHead(&r.Meta, &s.Meta, from, to)
	r.Values = append(r.Values, s.Values[from:to]...)
}

func appendHead(h, src *spi.Head, from, to int) {
	if len(src.Hashes) == len(src.Times) && len(h.Hashes) == len(h.Times) {
		h.Hashes = append(h.Hashes, src.Hashes[from:to]...)
	} else {
		h.Hashes = h.Hashes[:0]
	}
	h.CopyChanges(len(h.Times), src, from, to-from)
	h.Times = append(h.Times, src.Times[from:to]...)
}

// Truncate implements spi.Batch.
func (r *Rows[T]) Truncate(n int) {
	if r.pointers {
		clear(r.Values[n:])
	}
	poison(r, n, r.pointers)
	r.Values = r.Values[:n]
	truncateHead(&r.Meta, n)
}

//go:noinline
func truncateHead(h *spi.Head, n int) {
	h.Times = h.Times[:n]
	h.Hashes = h.Hashes[:min(n, len(h.Hashes))]
	h.Changes = h.Changes[:min(n, len(h.Changes))]
}

// Reset implements spi.Batch.
func (r *Rows[T]) Reset() {
	r.Truncate(0)
	r.Meta.Watermark = dataflow.MinTime
}

// New implements spi.Batch.
func (r *Rows[T]) New(capacity int) spi.Batch {
	b := &Rows[T]{pointers: hasPointers(r.Elem())}
	b.Meta.Watermark = dataflow.MinTime
	if capacity > 0 {
		b.Values = make([]T, 0, capacity)
		b.Meta.Times = make([]int64, 0, capacity)
	}
	return b
}

// hasPointers reports whether the collector has to look into values of t.
func hasPointers(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Bool, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr,
		reflect.Float32, reflect.Float64, reflect.Complex64, reflect.Complex128:
		return false
	case reflect.Array:
		return t.Len() > 0 && hasPointers(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if hasPointers(t.Field(i).Type) {
				return true
			}
		}
		return false
	default:
		return true
	}
}
