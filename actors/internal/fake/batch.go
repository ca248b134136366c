// Package fake provides test doubles for package actors and its subpackages: a batch, a source, a few operators, a
// transactional sink and a state store. All are in memory and deterministic, so that tests can check exactly-once
// results under simulated failures.
//
// Concurrency: each double follows the rules of its interface in package spi. World and Table are safe for concurrent
// use.
//
// Durability: none. World and Table stand for the external systems that survive a simulated crash.
package fake

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// This file has the rows and batches of the fake job, and the router that partitions them by key. A batch always has
// one event time for each row. It has either a hash for each row or none.

// Row is the row type of all fake operators.
type Row struct {
	Key uint64
	Val int64
}

// Batch is a batch of values of T.
type Batch[T any] struct {
	Values []T
	head   spi.Head
}

var _ spi.Batch = (*Batch[Row])(nil)

// NewBatch returns an empty batch.
func NewBatch[T any](capacity int) *Batch[T] {
	return &Batch[T]{Values: make([]T, 0, capacity), head: spi.Head{Times: make([]int64, 0, capacity)}}
}

// Len implements spi.Batch, as do the methods below.
func (b *Batch[T]) Len() int { return len(b.Values) }

// Head returns times, hashes and watermark.
func (b *Batch[T]) Head() *spi.Head { return &b.head }

// Elem returns the type T.
func (b *Batch[T]) Elem() reflect.Type { return reflect.TypeFor[T]() }

// Base returns the address of the first row.
func (b *Batch[T]) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b.Values)) }

// Extend appends n zero rows, and returns the address of the first.
func (b *Batch[T]) Extend(n int) unsafe.Pointer {
	at := len(b.Values)
	b.Values = append(b.Values, make([]T, n)...)
	b.head.Times = append(b.head.Times, make([]int64, n)...)
	b.head.Hashes = b.head.Hashes[:0]
	return unsafe.Pointer(&b.Values[at])
}

// Append appends rows of src.
func (b *Batch[T]) Append(src spi.Batch, from, to int) {
	s := src.(*Batch[T])
	if len(s.head.Hashes) > 0 && len(b.head.Hashes) == len(b.Values) {
		b.head.Hashes = append(b.head.Hashes, s.head.Hashes[from:to]...)
	} else {
		b.head.Hashes = b.head.Hashes[:0]
	}
	b.Values = append(b.Values, s.Values[from:to]...)
	b.head.Times = append(b.head.Times, s.head.Times[from:to]...)
}

// Push appends one row.
func (b *Batch[T]) Push(v T, time int64) {
	b.Values = append(b.Values, v)
	b.head.Times = append(b.head.Times, time)
}

// Truncate drops the rows from index n on.
func (b *Batch[T]) Truncate(n int) {
	b.Values, b.head.Times = b.Values[:n], b.head.Times[:n]
	b.head.Hashes = b.head.Hashes[:min(n, len(b.head.Hashes))]
}

// Reset drops all rows.
func (b *Batch[T]) Reset() {
	clear(b.Values)
	b.Truncate(0)
	b.head.Watermark = 0
}

// New returns an empty batch of T.
func (b *Batch[T]) New(capacity int) spi.Batch { return NewBatch[T](capacity) }

// Router sends each row to the owner of its key group. Groups is the number of key groups.
type Router struct{ Groups int }

var _ spi.Router = Router{}

// NewBatch returns an empty batch.
func (Router) NewBatch(capacity int) spi.Batch { return NewBatch[Row](capacity) }

// Hash is the hash of a key.
func Hash(key uint64) uint32 { return uint32((key*0x9e3779b97f4a7c15 + 0x632be59bd9b4e019) >> 32) }

// Route implements spi.Router. It stops at the first row whose receiver has no room.
func (r Router) Route(in spi.Batch, from int, owner []int32, room []int, out []spi.Batch) int {
	b := in.(*Batch[Row])
	for i := from; i < len(b.Values); i++ {
		h := Hash(b.Values[i].Key)
		to := owner[uint64(h)*uint64(r.Groups)>>32] // maps the hash to its key group
		if room[to] == 0 {
			return i - from
		}
		room[to]--
		o := out[to].(*Batch[Row])
		o.Push(b.Values[i], b.head.Times[i])
		o.head.Hashes = append(o.head.Hashes, h)
	}
	return len(b.Values) - from
}
