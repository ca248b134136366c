package rowkey

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// This file has the operator that prepares rows for a keyed operator which works on columns. It computes the binary key
// of each row, appends it as the last column, and partitions the stream by it:
//
//	(shop, price) with Columns [0] and Skip 1  =>  (price, *key)
//
// The key is computed once, for a whole batch, and is then read without a copy (OfRow). The other columns are shared
// with the input batch where that is cheaper than copying the rows.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

var keyField = column.Col("*key", column.Of(column.KindBinary))

// Unmatchable is the key of a row that can match no other, such as one with a null join key. No binary key begins with
// this byte.
const Unmatchable = "\xff"

// A Column describes the key column that KeyBy appends.
type Column struct {
	In      *column.Schema
	Columns []int // the positions of the key's columns
	Skip    int   // the number of leading input columns that the output omits

	// A row with a null in one of the columns NotNull gets the key Unmatchable. If DropNulls is set, it is dropped.
	NotNull   []int
	DropNulls bool
}

// KeyBy adds the operator that appends the key column.
func (k Column) KeyBy(rows Rows, name string) stream.Keyed[string, Row] {
	schema := &column.Schema{Fields: append(slices.Clone(k.In.Fields[k.Skip:]), keyField)}
	return stream.KeyBy(stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		for from, run := range record.Runs(rows) {
			k.emit(out, rows, from, run, schema)
		}
		return nil
	}), OfRow)
}

// emit emits a run of rows with their key column. The run begins at rows[from].
func (k Column) emit(out stream.Emitter[Row], rows []Row, from int, run record.Run, schema *column.Schema) {
	if !worthSharing(run) {
		run = record.Run{Batch: run.Pick(nil), At: column.AllRows(len(run.At))}
	}
	keys, nulls := k.keys(run)
	columns := append(slices.Clip(run.Batch.Columns[k.Skip:len(k.In.Fields)]), keys)
	batch := &column.Batch{Schema: schema, Len: run.Batch.Len, Columns: columns}
	if !nulls || !k.DropNulls {
		for i, made := 0, out.Extend(from, len(run.At)); i < len(made); i++ {
			made[i].Batch, made[i].At, made[i].Change = batch, run.At[i], rows[from+i].Change
		}
		return
	}
	for i, at := range run.At {
		r := (Row{Batch: batch, At: at, Change: rows[from+i].Change})
		if OfRow(r) != Unmatchable {
			out.For(from + i)
			out.Emit(r)
		}
	}
}

// worthSharing reports whether a run has at least a quarter of its batch, in order and with each row once. A key column
// for the whole batch then costs less than a copy of the run.
func worthSharing(run record.Run) bool {
	for i := 1; i < len(run.At); i++ {
		if run.At[i] <= run.At[i-1] {
			return false
		}
	}
	return 4*len(run.At) >= run.Batch.Len
}

// keys returns a key column as long as the run's batch, and whether any key is Unmatchable. Only the keys of the run's
// rows are valid. Those rows must be in ascending order.
func (k Column) keys(run record.Run) (keys *column.Vector, nulls bool) {
	all := run.Batch.Columns
	notNull := slices.DeleteFunc(slices.Clone(k.NotNull), func(c int) bool { return all[c].Valid == nil })
	size, single := 0, true
	for _, c := range k.Columns {
		v := all[c]
		size += estimateKeyBytes(v)
		single = single && v.Valid == nil && isText(v) && allTextsEqual(v)
	}
	offsets := make([]int32, 1, run.Batch.Len+1)
	// If all rows have the same key, encode it once.
	if single && len(notNull) == 0 {
		key := Append(nil, all, k.Columns, 0)
		for i := range run.Batch.Len {
			offsets = append(offsets, int32((i+1)*len(key)))
		}
		return keyColumn(offsets, bytes.Repeat(key, run.Batch.Len)), false
	}
	data := make([]byte, 0, size*len(run.At))
	for _, at := range run.At {
		// Rows that are not in the run get empty keys.
		for len(offsets) <= int(at) {
			offsets = append(offsets, int32(len(data)))
		}
		if len(notNull) > 0 && AnyNull(Row{Batch: run.Batch, At: at}, notNull) {
			data, nulls = append(data, Unmatchable...), true
		} else {
			data = Append(data, all, k.Columns, int(at))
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

// estimateKeyBytes estimates the size of one value of a non-empty column in a binary key, to size a buffer.
func estimateKeyBytes(v *column.Vector) int {
	switch {
	case isText(v):
		return int(v.Offsets[v.Len]-v.Offsets[0])/v.Len + 4
	case v.Type.Kind == column.KindDecimal:
		return 18
	}
	return 9
}

// OfRow returns the key column of a row. The result shares its memory with the batch, which never changes.
func OfRow(r Row) string { return stringView(r.Batch.Columns[len(r.Batch.Columns)-1].Bytes(int(r.At))) }
