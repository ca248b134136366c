package exec

import (
	"encoding/binary"
	"errors"
	"io"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/internal/hashsort"
	"github.com/weirstream/weir/stream"
)

// A bulkCodec encodes the rows of one input for a temporary file, which only the same value decodes.
type bulkCodec[T any] interface {
	encode(dst []byte, row *T) []byte
	// decode appends rows that share no memory with the records.
	decode(dst []T, records [][]byte) ([]T, error)
}

// portionBytes ends a portion of sorted rows before it has outputRows.
const portionBytes = 256 << 10

// A bulkSorter implements stream.RowSorter. The lowest bit of a hash is replaced by the input, so that the right rows
// of a key come first. A left or anti join then emits no row that it must retract at once.
type bulkSorter[T any] struct {
	hashsort.Sorter
	codecs  [2]bulkCodec[T]
	buffer  []byte
	portion [2][][]byte // by input: the records that were read and are not yet returned
	rows    []T
}

// Add implements stream.RowSorter.
func (s *bulkSorter[T]) Add(input int, hashes []uint32, rows []T) (full bool, err error) {
	for i := 0; i < len(rows) && err == nil; i++ {
		s.buffer = s.codecs[input].encode(s.buffer[:0], &rows[i])
		err = s.Sorter.Add(hashes[i]&^1|uint32(1-input), s.buffer)
	}
	return s.Full(), err
}

// Next implements stream.RowSorter.
func (s *bulkSorter[T]) Next() (input int, rows []T, err error) {
	if len(s.portion[0]) == 0 {
		err = s.readPortion()
	}
	if len(s.portion[1]) > 0 {
		input = 1
	}
	records := s.portion[input]
	if err != nil || len(records) == 0 {
		return 0, nil, err
	}
	s.portion[input] = records[:0]
	s.rows, err = s.codecs[input].decode(s.rows[:0], records)
	return input, s.rows, err
}

func (s *bulkSorter[T]) readPortion() error {
	s.buffer = s.buffer[:0]
	for n := 0; n < outputRows && len(s.buffer) < portionBytes; n++ {
		hash, longer, err := s.Sorter.Next(s.buffer)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		input := 1 - hash&1
		s.portion[input] = append(s.portion[input], longer[len(s.buffer):])
		s.buffer = longer
	}
	return nil
}

// A rowCodec is for the rows of a keying. A record is the kind of change and the packed row.
type rowCodec struct {
	schema *column.Schema
	layout *column.Layout
	packed []column.Packed
}

func newRowCodec() bulkCodec[Row] { return new(rowCodec) }

func (c *rowCodec) encode(dst []byte, r *Row) []byte {
	if c.schema == nil {
		c.schema, c.layout = r.Batch.Schema, column.NewLayout(r.Batch.Schema)
	}
	return c.layout.Append(append(dst, byte(r.Change)), r.Batch.Columns, int(r.At))
}

func (c *rowCodec) decode(dst []Row, records [][]byte) ([]Row, error) {
	batch := column.NewBatch(c.schema)
	batch.Len, c.packed = len(records), c.packed[:0]
	for i, r := range records {
		dst = append(dst, Row{Batch: batch, At: int32(i), Change: stream.ChangeKind(r[0])})
		c.packed = append(c.packed, column.Packed(view(r[1:])))
	}
	return dst, c.layout.Unpack(batch.Columns, c.packed...)
}

// A partialCodec's record is the number of rows, the memory of the slots, and the key.
type partialCodec struct{ calls int }

func (u *updating) newPartialCodec() bulkCodec[partial] { return partialCodec{len(u.calls)} }

// slotBytes returns the memory of slots, which have no pointers.
func slotBytes(slots []expr.Slot) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(slots))), len(slots)*int(unsafe.Sizeof(expr.Slot{})))
}

func (partialCodec) encode(dst []byte, p *partial) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(p.Rows))
	return append(append(dst, slotBytes(p.Slots)...), p.Key...)
}

func (c partialCodec) decode(dst []partial, records [][]byte) ([]partial, error) {
	var keys column.Packer
	slots := make([]expr.Slot, c.calls*len(records))
	for i, r := range records {
		p := partial{Rows: counter(r, 0), Slots: slots[i*c.calls : (i+1)*c.calls]}
		n := copy(slotBytes(p.Slots), r[counterBytes:])
		p.Key = keys.Keep(r[counterBytes+n:])
		dst = append(dst, p)
	}
	return dst, nil
}
