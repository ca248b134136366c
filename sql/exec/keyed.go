package exec

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// Aggregates, joins and top-n without windows are operators of stream.ProcessKeyed. They get rows as columns, with the
// binary key as one more, and emit columns.
//
// A retraction may overtake its own insertion. They therefore count rows with signed numbers, and a row is there while
// its number is above zero. With a TTL, a retraction that finds no row is dropped instead: its row has expired.

// unmatchedRetractions counts those that were dropped.
const unmatchedRetractions = "unmatched_retractions_total"

// outputRows is the size of the batches that those operators emit.
const outputRows = 1024

// heldBytes bounds the memory for the earlier results of the keys that an operator holds.
const heldBytes = 8 << 20

var keyField = column.Col("*key", column.Of(column.KindBinary))

// holdsNothing completes a stream.KeyedProcessor that neither holds keys nor lets them expire.
type holdsNothing[S, Out any] struct{}

func (holdsNothing[S, Out]) Full() bool                        { return false }
func (holdsNothing[S, Out]) Release(stream.Keys[S, Out]) error { return nil }
func (holdsNothing[S, Out]) Expire(stream.Keys[S, Out])        {}

// unmatchable is the key of a row that equals no other. No binary key begins like it.
const unmatchable = "\xff"

// A keying says how rows get their key column.
type keying struct {
	in      *column.Schema
	columns []int // of the key
	skip    int   // so many first columns are left out

	// A row that is null in one of the columns notNull gets the key unmatchable, or is dropped.
	notNull   []int
	dropNulls bool
}

// apply adds the operator that appends the key column.
func (k keying) apply(rows Rows, name string) stream.Keyed[string, Row] {
	schema := &column.Schema{Fields: append(slices.Clone(k.in.Fields[k.skip:]), keyField)}
	return stream.KeyBy(stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			k.emit(out, rows, from, run, schema)
		}
		return nil
	}), keyOfRow)
}

func (k keying) emit(out stream.Emitter[Row], rows []Row, from int, run record.Run, schema *column.Schema) {
	if !worthSharing(run) {
		run = record.Run{Batch: run.Pick(nil), At: column.AllRows(len(run.At))}
	}
	keys, nulls := k.keys(run)
	batch := &column.Batch{Schema: schema, Len: run.Batch.Len, Columns: append(slices.Clip(run.Batch.Columns[k.skip:len(k.in.Fields)]), keys)}
	if !nulls || !k.dropNulls {
		for i, made := 0, out.Extend(from, len(run.At)); i < len(made); i++ {
			made[i].Batch, made[i].At, made[i].Change = batch, run.At[i], rows[from+i].Change
		}
		return
	}
	for i, at := range run.At {
		r := (Row{Batch: batch, At: at, Change: rows[from+i].Change})
		if keyOfRow(r) != unmatchable {
			out.For(from + i)
			out.Emit(r)
		}
	}
}

// worthSharing reports whether a run has much of its batch, in order and each row once. A new column for the whole
// batch then costs less than a copy of the run.
func worthSharing(run record.Run) bool {
	for i := 1; i < len(run.At); i++ {
		if run.At[i] <= run.At[i-1] {
			return false
		}
	}
	return 4*len(run.At) >= run.Batch.Len
}

// keys returns the key column of a run's batch, whose other rows are arbitrary, and whether any key is unmatchable.
func (k keying) keys(run record.Run) (keys *column.Vector, nulls bool) {
	all := run.Batch.Columns
	notNull := slices.DeleteFunc(slices.Clone(k.notNull), func(c int) bool { return all[c].Valid == nil })
	size, single := 0, true
	for _, c := range k.columns {
		v := all[c]
		size += keyBytes(v)
		single = single && v.Valid == nil && isText(v) && singleText(v)
	}
	offsets := make([]int32, 1, run.Batch.Len+1)
	if single && len(notNull) == 0 {
		key := appendKey(nil, all, k.columns, 0)
		for i := range run.Batch.Len {
			offsets = append(offsets, int32((i+1)*len(key)))
		}
		return keyColumn(offsets, bytes.Repeat(key, run.Batch.Len)), false
	}
	data := make([]byte, 0, size*len(run.At))
	for _, at := range run.At {
		for len(offsets) <= int(at) {
			offsets = append(offsets, int32(len(data)))
		}
		if len(notNull) > 0 && anyNull(Row{Batch: run.Batch, At: at}, notNull) {
			data, nulls = append(data, unmatchable...), true
		} else {
			data = appendKey(data, all, k.columns, int(at))
		}
		offsets = append(offsets, int32(len(data)))
	}
	for len(offsets) <= run.Batch.Len {
		offsets = append(offsets, int32(len(data)))
	}
	return keyColumn(offsets, data), nulls
}

func keyColumn(offsets []int32, data []byte) *column.Vector {
	return &column.Vector{Type: keyField.Type, Len: len(offsets) - 1, Offsets: offsets, Data: data}
}

// keyBytes estimates the size of a key of a column that is not empty.
func keyBytes(v *column.Vector) int {
	switch {
	case isText(v):
		return int(v.Offsets[v.Len]-v.Offsets[0])/v.Len + 4
	case v.Type.Kind == column.KindDecimal:
		return 18
	}
	return 9
}

// keyOfRow returns the key column of a row. The result shares its memory with the batch, which never changes.
func keyOfRow(r Row) string { return view(r.Batch.Columns[len(r.Batch.Columns)-1].Bytes(int(r.At))) }

// view returns bytes as a string without a copy. They must not change while the string is in use.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// signOf returns 1 for a row that is added, and -1 for one that is retracted.
func signOf(r Row) int64 {
	if r.Gone() {
		return -1
	}
	return 1
}

// emitBatch emits the rows of a batch, each with its kind of change.
func emitBatch[S any](keys stream.Keys[S, Row], batch *column.Batch, kinds []stream.ChangeKind) {
	batch.Len = len(kinds)
	for i, kind := range kinds {
		keys.Emit(Row{Batch: batch, At: int32(i), Change: kind})
	}
}

// gather adds the first columns of rows to empty columns. It skips those that are nil.
func gather(to []*column.Vector, rows []Row) {
	for c, v := range to {
		if v != nil && v.Offsets != nil && v.Children == nil && rows[0].Batch != rows[len(rows)-1].Batch {
			size := 0
			for _, r := range rows {
				size += len(r.Batch.Columns[c].Bytes(int(r.At)))
			}
			v.Data, v.Offsets = slices.Grow(v.Data, size), slices.Grow(v.Offsets, len(rows))
		}
	}
	for _, run := range record.Runs(rows) {
		for c, v := range to {
			if v != nil {
				v.Gather(run.Batch.Columns[c], run.At)
			}
		}
	}
}
