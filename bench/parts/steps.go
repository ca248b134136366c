package parts

import (
	"context"
	"hash/maphash"
	"reflect"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/codec"
)

// Costs are the CPU time of the parts, in nanoseconds for each event of the workload.
type Costs struct {
	Make   float64 `json:"make_ns"` // generate or decode
	Hash   float64 `json:"hash_ns"`
	Update float64 `json:"update_ns"`
	Encode float64 `json:"encode_ns"`
}

// Sum returns them together.
func (c Costs) Sum() float64 { return c.Make + c.Hash + c.Update + c.Encode }

// A meter belongs to one measurement, on one thread.
type meter struct {
	Costs
	ctx    context.Context
	events int64
	block  int64 // rows; a source may change it before the first
	err    error
}

// time adds what f takes to one of the costs.
func (m *meter) time(part *float64, f func()) {
	var before, after unix.Timespec
	m.note(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before))
	f()
	m.note(unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after))
	*part += float64(after.Nano()-before.Nano()) / float64(m.events)
}

// note keeps the first error.
func (m *meter) note(err error) {
	if m.err == nil {
		m.err = err
	}
}

// blockRows go through one step after the other.
const blockRows = 2048

// A source returns what sets rows to those from a number on.
type source[T any] func(m *meter) func(rows []T, first int64)

// A step returns what takes each block of rows, and none at the end.
type step[T any] func(m *meter) func(rows []T)

// of returns the measurement of a workload.
func of[T any](from source[T], steps ...step[T]) func(*meter) {
	return func(m *meter) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		m.block = blockRows
		fill := from(m)
		block := make([]T, m.block)
		var takers []func([]T)
		for _, s := range steps {
			takers = append(takers, s(m))
		}
		for first, more := int64(0), true; more && m.err == nil; first += m.block {
			rows := block[:max(0, min(m.block, m.events-first))]
			fill(rows, first)
			for _, take := range takers {
				take(rows)
			}
			m.note(m.ctx.Err())
			more = len(rows) > 0
		}
	}
}

// generated are the rows that a function makes, which begin returns.
func generated[T any](begin func() func(i int64, row *T)) source[T] {
	return func(m *meter) func([]T, int64) {
		fill := begin()
		return func(rows []T, first int64) {
			m.time(&m.Make, func() {
				clear(rows)
				for i := range rows {
					fill(first+int64(i), &rows[i])
				}
			})
		}
	}
}

// What becomes of a table.
const (
	freed = false // as time goes on
	kept  = true  // a checkpoint encodes each value, once
)

// keyed hashes the key of each row that has one, and updates that key's value in a table.
func keyed[T any, K comparable, V any](keeps bool, key func(*T) (K, bool), update func(*V, *T)) step[T] {
	type hashed struct {
		key       K
		hash, row uint32
	}
	return func(m *meter) func([]T) {
		seed, t, keys := maphash.MakeSeed(), newTable[K, V](), make([]hashed, 0, m.block)
		return func(rows []T) {
			m.time(&m.Hash, func() {
				keys = keys[:0]
				for i := range rows {
					if k, ok := key(&rows[i]); ok {
						keys = append(keys, hashed{k, uint32(maphash.Comparable(seed, k)), uint32(i)})
					}
				}
			})
			m.time(&m.Update, func() {
				for i := range keys {
					t.prefetch(keys[i].hash)
				}
				for i := range keys {
					update(t.value(keys[i].key, keys[i].hash), &rows[keys[i].row])
				}
			})
			if len(rows) == 0 && keeps {
				encode := avro[V](m)
				m.time(&m.Encode, func() {
					for id := range t.len {
						encode(&t.entry(id).value)
					}
				})
			}
		}
	}
}

// avro returns what encodes a value as state is.
func avro[V any](m *meter) func(*V) {
	c, err := codec.Of(reflect.TypeFor[V]())
	if m.note(err); err != nil {
		return func(*V) {}
	}
	var buf []byte
	return func(v *V) {
		if buf, err = c.Append(buf[:0], unsafe.Pointer(v)); err != nil {
			m.note(err)
		}
	}
}

// stored encodes what a workload keeps of each row, if that is not nil.
func stored[T, V any](keep func(*T) *V) step[T] {
	return func(m *meter) func([]T) {
		encode := avro[V](m)
		return func(rows []T) {
			m.time(&m.Encode, func() {
				for i := range rows {
					if v := keep(&rows[i]); v != nil {
						encode(v)
					}
				}
			})
		}
	}
}

// parquet writes a file of a Delta table with the columns of Row, in memory. add appends a row to them, or does not.
func parquet[Row, T any](add func(b *deltalake.Batch, row *T) bool) step[T] {
	return func(m *meter) func([]T) {
		w, b, err := newFile[Row](m.ctx)
		if m.note(err); err != nil {
			return nil // no block is made
		}
		return func(rows []T) {
			m.time(&m.Encode, func() {
				b.Reset()
				for i := range rows {
					if add(b, &rows[i]) {
						b.Len++
					}
				}
				if len(rows) > 0 {
					m.note(w.Write(b))
					return
				}
				_, err := w.Close()
				m.note(err)
			})
		}
	}
}

func newFile[Row any](ctx context.Context) (*deltalake.FileWriter, *deltalake.Batch, error) {
	store := deltalake.NewMemoryStore(func() time.Time { return time.Time{} })
	schema, err := deltalake.SchemaOf[Row]()
	if err != nil {
		return nil, nil, err
	}
	table, err := deltalake.Create(ctx, store, deltalake.CreateOptions{Schema: schema})
	if err != nil {
		return nil, nil, err
	}
	w, err := deltalake.NewFileWriter(ctx, store, table.Latest().FileSpec(), nil, deltalake.FileOptions{})
	return w, deltalake.NewBatch(schema), err
}
