package rowkey

import (
	"bytes"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

var keyField = column.Col("*key", column.Of(column.KindBinary))

// Unmatchable is the key of a row that equals no other. No binary key begins like it.
const Unmatchable = "\xff"

// A Column says how rows get their key column.
type Column struct {
	In      *column.Schema
	Columns []int // of the key
	Skip    int   // so many first columns are left out

	// A row that is null in one of the columns notNull gets the key unmatchable, or is dropped.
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
	if single && len(notNull) == 0 {
		key := Append(nil, all, k.Columns, 0)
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

// estimateKeyBytes estimates the size of a key of a column that is not empty.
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
