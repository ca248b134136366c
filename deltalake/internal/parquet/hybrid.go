package parquet

import (
	"encoding/binary"
	"slices"
)

// A hybridReader decodes the RLE / bit-packing hybrid, as far as it is asked to.
type hybridReader[T uint8 | int32] struct {
	src   []byte // the runs after the current one
	width int

	left   int    // values of the current run
	value  T      // that it repeats, if packed is nil
	packed []byte // its bits, and all bytes after them
	bit    int    // of the next value in packed
}

// hybrid appends the first n values of src to dst.
func hybrid[T uint8 | int32](dst []T, src []byte, width, n int) ([]T, error) {
	r := hybridReader[T]{src: src, width: width}
	return r.read(dst, n)
}

// fill starts the next run if the current one is used up.
func (r *hybridReader[T]) fill() error {
	if r.width == 0 {
		r.left = maxPageValues
	}
	if r.left > 0 {
		return nil
	}
	head, k := binary.Uvarint(r.src)
	count := int(min(head>>1, maxPageValues))
	if k <= 0 || count == 0 || r.width > 32 {
		return errPage
	}
	src, size := r.src[k:], (r.width+7)/8
	if len(src) < size {
		return errPage
	}
	if head&1 == 0 {
		r.left, r.value, r.packed = count, T(bitsAt(src, 0, 8*size)), nil
	} else {
		if count > len(src)/r.width+1 {
			return errPage
		}
		size = min(count*r.width, len(src)) // some writers cut the last group
		r.left, r.packed, r.bit = 8*size/r.width, src, 0
	}
	r.src = src[size:]
	return nil
}

// repeats reports whether the next n values are one run of a value.
func (r *hybridReader[T]) repeats(value T, n int) bool {
	return r.fill() == nil && r.packed == nil && r.value == value && r.left >= n
}

// read appends the next n values to dst.
func (r *hybridReader[T]) read(dst []T, n int) ([]T, error) {
	err := r.advance(n, func(k int) {
		dst = slices.Grow(dst, k)[:len(dst)+k]
		r.peek(dst[len(dst)-k:])
	})
	return dst, err
}

// advance passes over n values. It first calls visit with the number of those in each run.
func (r *hybridReader[T]) advance(n int, visit func(k int)) error {
	for n > 0 {
		if err := r.fill(); err != nil {
			return err
		}
		k := min(n, r.left)
		visit(k)
		n, r.left, r.bit = n-k, r.left-k, r.bit+k*r.width
	}
	return nil
}

// peek decodes the next values of the current run.
func (r *hybridReader[T]) peek(out []T) {
	src, value, bit, width := r.packed, r.value, uint(r.bit), uint(r.width)
	if src == nil {
		for i := range out {
			out[i] = value
		}
		return
	}
	mask, i := uint64(1)<<width-1, 0
	for ; i < len(out) && bit/8+8 <= uint(len(src)); i, bit = i+1, bit+width {
		out[i] = T(binary.LittleEndian.Uint64(src[bit/8:bit/8+8]) >> (bit % 8) & mask)
	}
	for ; i < len(out); i, bit = i+1, bit+width {
		out[i] = T(bitsAt(src, int(bit), int(width)))
	}
}
