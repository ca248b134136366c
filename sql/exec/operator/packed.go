package operator

import (
	"sync"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file converts between the two forms of a row. Stateless operators work on batches of columns. Many keyed
// operators work on packed rows (column.Packed), which are byte strings like Flink's BinaryRowData, and can be
// compared, stored and sent one by one:
//
//	columns -> Pack -> (exchange) -> keyed operator -> Unpack -> columns
//
// The packed rows of a batch share blocks of memory. An operator should clone a row that it keeps in state, or the row
// keeps its whole block alive.
//
// The file also has the record types that several such operators share. State schemas contain their unexported names,
// so they are exported through aliases.

// A KeyedRow is a packed row on its way to a keyed operator. Its strings share memory with those of its neighbors.
type KeyedRow struct {
	Key string
	Row column.Packed
}

// A RowPacker packs the keys and rows of a batch into shared blocks of memory.
type RowPacker struct {
	column.Packer
	Buf []byte
}

// Key returns the binary key of some columns of a row.
func (p *RowPacker) Key(r Row, columns []int) string {
	p.Buf = rowkey.Append(p.Buf[:0], r.Batch.Columns, columns, int(r.At))
	return p.Keep(p.Buf)
}

// Row returns a row in packed form.
func (p *RowPacker) Row(r Row, layout *column.Layout) column.Packed {
	p.Buf = layout.Append(p.Buf[:0], r.Batch.Columns, int(r.At))
	return column.Packed(p.Keep(p.Buf))
}

// Pack adds an operator that emits what f makes of each row, unless f returns false.
func Pack[T any](rows Rows, name string, f func(p *RowPacker, r Row) (T, bool)) stream.Stream[T] {
	return stream.ProcessMany(rows, name, func(out stream.Emitter[T], rows []Row) error {
		var p RowPacker
		for i, r := range rows {
			if packed, ok := f(&p, r); ok {
				out.For(i)
				out.Emit(packed)
			}
		}
		return nil
	})
}

// Unpack adds the operator that turns the results of a keyed operator into columns. fill must append one row for each
// result. kind returns the change kind of a result, and may be nil if all are insertions.
func Unpack[T any](
	results stream.Stream[T], name string, schema *column.Schema, kind func(T) stream.ChangeKind,
	fill func(to []*column.Vector, results []T) error,
) Rows {
	return UnpackCounted(results, name, schema, kind, func([]T) int64 { return 0 }, fill)
}

// UnpackCounted is Unpack for results that share memory, so that their columns can be much larger than they are. bytes
// returns the size of those columns, which is checked against the memory limit first.
func UnpackCounted[T any](results stream.Stream[T], name string, schema *column.Schema, kind func(T) stream.ChangeKind,
	bytes func([]T) int64, fill func(to []*column.Vector, results []T) error,
) Rows {
	return stream.ProcessMany(results, name+" rows", func(out stream.Emitter[Row], results []T) error {
		if !(&Expansion{Reserver: out}).Add(1, bytes(results)) {
			return ErrNoMemory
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

// KindOf returns the kind of a change, for Unpack.
func KindOf[T any](c stream.Change[T]) stream.ChangeKind { return c.Kind }

// UnpackEach appends the packed row of each result to the columns.
func UnpackEach[T any](to []*column.Vector, layout *column.Layout, results []T, row func(*T) column.Packed) error {
	rows := make([]column.Packed, len(results))
	for i := range results {
		rows[i] = row(&results[i])
	}
	return layout.Unpack(to, rows...)
}

// UnpackBatch returns packed rows as a batch.
func UnpackBatch(schema *column.Schema, layout *column.Layout, rows ...column.Packed) (*column.Batch, error) {
	batch := column.NewBatch(schema)
	batch.Len = len(rows)
	return batch, layout.Unpack(batch.Columns, rows...)
}

// FewRows is the number of rows up to which an actor emits them all at once. See InPortionsIf.
const FewRows = 256

// Must panics with an error, which fails the job. It is for callbacks that cannot return one.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// A KeyChange is a row that is added to its key, or retracted from it if Gone is set.
type KeyChange = keyChange

// Stored: schemas have the name keyChange and its exported fields. Never rename them.
type keyChange struct {
	Key    string
	Gone   bool
	Row    column.Packed
	Steady column.Packed // the columns by which a retraction finds its row; empty if that is all columns
}

// KeyOfKeyChange is the key function for stream.KeyBy.
func KeyOfKeyChange(c KeyChange) string { return c.Key }

// A PackedChange is one row of the changelog that a keyed operator emits.
type PackedChange = packedChange

// Stored: schemas have the name packedChange and its exported fields. Never rename them.
type packedChange struct {
	Kind stream.ChangeKind
	Row  column.Packed
}

// UnpackChanges adds the operator that turns packed changes into the rows of a node.
func UnpackChanges(changes stream.Stream[PackedChange], n *plan.Node, layout *column.Layout) Rows {
	kind := func(c PackedChange) stream.ChangeKind { return c.Kind }
	return Unpack(changes, n.Name, n.Schema, kind, func(to []*column.Vector, results []PackedChange) error {
		return UnpackEach(to, layout, results, func(c *PackedChange) column.Packed { return c.Row })
	})
}

// A CountedRow is a distinct row of a key, with its number of copies. Count is negative while retractions are ahead of
// their insertions. It is zero for a key that only an earlier query has written. Steady is as in KeyChange.
type CountedRow = version

// Stored: schemas have the name version and its exported fields. Never rename them.
type version struct {
	Row, Steady column.Packed
	Count       int64
}

// A scratch holds one row while a keyed operator needs it as columns.
type scratch struct {
	*column.Batch
	Buf []byte
}

// Scratches is a pool of such buffers, which the subtasks of an operator share.
type Scratches struct{ sync.Pool }

// NewScratches returns a pool of batches with a schema.
func NewScratches(s *column.Schema) *Scratches {
	return &Scratches{sync.Pool{New: func() any { return &scratch{Batch: column.NewBatch(s)} }}}
}

// Get returns an empty scratch. The caller returns it with Put.
func (p *Scratches) Get() *scratch {
	s := p.Pool.Get().(*scratch)
	s.Reset()
	return s
}
