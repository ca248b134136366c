package kernel

import (
	"fmt"
	"reflect"
	"strconv"
	"unsafe"
)

// A KeyFunc is the key function of a keyed edge. It is immutable once the job is built, and shared by all subtasks.
type KeyFunc struct {
	Show func(key any) string // returns a key in one line; nil: as Go prints it

	key       *keyType
	rows      RowType
	extract   func(keys unsafe.Pointer, rows array, n int) // sets n keys to those of the rows
	normalize func(keys unsafe.Pointer, n int)             // nil: keys have one representation
	wildcard  *wildcard                                    // nil: the edge has none
	// scatter appends row i to dests[to[i]].
	scatter func(dests []dest, rows unsafe.Pointer, times []int64, hashes []uint32, to []int32)
}

// NewKeyFunc returns the KeyFunc of key. With an error, which is that of CheckKey, no operator can be made of it.
func NewKeyFunc[T any, K comparable](key func(T) K) (f *KeyFunc, err error) {
	f = &KeyFunc{rows: RowsOf[T](), normalize: normalizerOfMany[K]()}
	f.extract = func(keys unsafe.Pointer, rows array, n int) {
		dst := unsafe.Slice((*K)(keys), n)
		for i := range dst {
			dst[i] = key(*(*T)(rows.at(i)))
		}
	}
	f.scatter = func(dests []dest, rows unsafe.Pointer, times []int64, hashes []uint32, to []int32) {
		src := unsafe.Slice((*T)(rows), len(to))
		for i, t := range to {
			d := &dests[t]
			at := d.n
			d.times[at], d.hashes[at] = times[i], hashes[i]
			*(*T)(d.values.at(at)) = src[i]
			d.n = at + 1
		}
	}
	f.key, err = newKeyType(reflect.TypeFor[K]())
	return f, err
}

// Normalized returns the function whose keys are normalized: see NormalizerOf.
func (f *KeyFunc) Normalized() *KeyFunc {
	if f.normalize == nil {
		return f
	}
	normalized := *f
	normalized.extract = func(keys unsafe.Pointer, rows array, n int) {
		f.extract(keys, rows, n)
		f.normalize(keys, n)
	}
	return &normalized
}

// orZero returns the function that gives a row the zero key where f panics.
func (f *KeyFunc) orZero() *KeyFunc {
	zero := f.key.new()
	one := func(key unsafe.Pointer, row array) {
		defer func() {
			if recover() != nil {
				f.key.copy(key, zero)
			}
		}()
		f.extract(key, row, 1)
	}
	guarded := *f
	guarded.extract = func(keys unsafe.Pointer, rows array, n int) {
		for i := range n {
			one(array{keys, f.key.size}.at(i), rows.from(i))
		}
	}
	return &guarded
}

// text returns the key of the first row as people read it, in one line.
func (f *KeyFunc) text(rows array) string {
	p := f.key.new()
	f.extract(p, rows, 1)
	k := f.key.value(p)
	if f.Show != nil {
		return f.Show(k)
	}
	text := fmt.Sprintf("%+v", k)
	if quoted := strconv.Quote(text); k == any(text) || quoted != `"`+text+`"` {
		return quoted
	}
	return text
}

// A keyBlock holds the keys of up to blockRows rows.
type keyBlock struct {
	array
	hashes [blockRows]uint32
}

// read takes the keys of rows [i, i+n) and returns their hashes, which it computes unless the rows have them.
func (b *keyBlock) read(f *KeyFunc, in rowView, i, n int) []uint32 {
	if !in.hashed() {
		b.hash(f, in.from(i), b.hashes[:n])
		return b.hashes[:n]
	}
	b.extract(f, in.from(i), n)
	return in.Hashes[i : i+n]
}

// hash takes the keys of as many rows as there are hashes, and sets those.
func (b *keyBlock) hash(f *KeyFunc, rows array, hashes []uint32) {
	b.extract(f, rows, len(hashes))
	f.key.hash(hashes, b.array)
}

func (b *keyBlock) extract(f *KeyFunc, rows array, n int) {
	if b.base == nil {
		b.array = f.key.alloc(blockRows)
	}
	f.extract(b.base, rows, n)
}
