package exec

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// A keyedRow is a packed row on its way to a keyed operator. Its strings share memory with those of its neighbors.
type keyedRow struct {
	Key string
	Row column.Packed
}

// A rowPacker makes the strings of the rows of a batch.
type rowPacker struct {
	column.Packer
	buf []byte
}

func (p *rowPacker) key(r Row, columns []int) string {
	p.buf = appendKey(p.buf[:0], r.Batch.Columns, columns, int(r.At))
	return p.Keep(p.buf)
}

func (p *rowPacker) row(r Row, layout *column.Layout) column.Packed {
	p.buf = layout.Append(p.buf[:0], r.Batch.Columns, int(r.At))
	return column.Packed(p.Keep(p.buf))
}

// pack adds an operator that emits what f makes of each row, unless f returns false.
func pack[T any](rows Rows, name string, f func(p *rowPacker, r Row) (T, bool)) stream.Stream[T] {
	return stream.ProcessMany(rows, name, func(out stream.Emitter[T], rows []Row) error {
		var p rowPacker
		for i, r := range rows {
			if packed, ok := f(&p, r); ok {
				out.For(i)
				out.Emit(packed)
			}
		}
		return nil
	})
}

// unpack adds the operator that turns the results of a keyed operator into columns. fill adds a row for each result.
// kind may be nil for results that are only added.
func unpack[T any](results stream.Stream[T], name string, schema *column.Schema, kind func(T) stream.ChangeKind, fill func(to []*column.Vector, results []T) error) Rows {
	return unpackCounted(results, name, schema, kind, func([]T) int64 { return 0 }, fill)
}

// unpackCounted is unpack for results that share their memory, so that their columns can be much larger. bytes returns
// the size of those columns.
func unpackCounted[T any](results stream.Stream[T], name string, schema *column.Schema, kind func(T) stream.ChangeKind,
	bytes func([]T) int64, fill func(to []*column.Vector, results []T) error,
) Rows {
	return stream.ProcessMany(results, name+" rows", func(out stream.Emitter[Row], results []T) error {
		if !(&expansion{out: out}).add(1, bytes(results)) {
			return errNoMemory
		}
		batch := column.NewBatch(schema)
		batch.Len = len(results)
		if err := fill(batch.Columns, results); err != nil {
			return err
		}
		made := out.Extend(0, len(results))
		for i := range made {
			made[i].Batch, made[i].At = batch, int32(i)
			if kind != nil {
				made[i].Change = kind(results[i])
			}
		}
		return nil
	})
}

func kindOf[T any](c stream.Change[T]) stream.ChangeKind { return c.Kind }

// unpackEach adds to the columns the packed row that each result has.
func unpackEach[T any](to []*column.Vector, layout *column.Layout, results []T, row func(*T) column.Packed) error {
	rows := make([]column.Packed, len(results))
	for i := range results {
		rows[i] = row(&results[i])
	}
	return layout.Unpack(to, rows...)
}

// unpackBatch returns packed rows as a batch.
func unpackBatch(schema *column.Schema, layout *column.Layout, rows ...column.Packed) (*column.Batch, error) {
	batch := column.NewBatch(schema)
	batch.Len = len(rows)
	return batch, layout.Unpack(batch.Columns, rows...)
}

// fewRows are emitted at once, because InPortions is not worth its cost for them.
const fewRows = 256

// must fails the job from a function that cannot return an error.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
