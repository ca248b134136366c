package operator

import (
	"errors"
	"io"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/hashsort"
	"github.com/weirstream/weir/stream"
)

// This file has the external sorter for bulk processing. A keyed operator with a large state defers its input
// rows here, and reads them back before the next checkpoint, sorted by the hash of their keys. It then loads the state
// of a key once for all its rows. bulk.go decides which operators may do that.
//
// The sorter is empty at each checkpoint, so the encoding of its temporary files is not a stored format.

// A BulkCodec encodes the rows of one input for a temporary file. Only the same instance decodes them.
type BulkCodec[T any] interface {
	Encode(dst []byte, row *T) []byte
	// Decode appends rows that share no memory with the records.
	Decode(dst []T, records [][]byte) ([]T, error)
}

// portionBytes limits the encoded size of a portion, the rows that are read back at once. OutputRows limits their
// number.
const portionBytes = 256 << 10

// A bulkSorter implements stream.RowSorter. It replaces the lowest bit of a hash by 0 for the right input and 1 for the
// left, so that the right rows of a key come first. A left or anti join then emits no row that it must retract at once.
type bulkSorter[T any] struct {
	hashsort.Sorter
	codecs  [2]BulkCodec[T]
	buffer  []byte
	portion [2][][]byte // by input: the records that were read and are not yet returned
	rows    []T
}

// Add implements stream.RowSorter.
func (s *bulkSorter[T]) Add(input int, hashes []uint32, rows []T) (full bool, err error) {
	for i := 0; i < len(rows) && err == nil; i++ {
		s.buffer = s.codecs[input].Encode(s.buffer[:0], &rows[i])
		err = s.Sorter.Add(hashes[i]&^1|uint32(1-input), s.buffer)
	}
	return s.Full(), err
}

// Next implements stream.RowSorter. For each portion, it returns the rows of the right input and then those of the
// left.
func (s *bulkSorter[T]) Next() (input int, rows []T, err error) {
	// Left rows are returned last, so the portion is used up when there are none.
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
	s.rows, err = s.codecs[input].Decode(s.rows[:0], records)
	return input, s.rows, err
}

// readPortion reads the next sorted records, and splits them by input.
func (s *bulkSorter[T]) readPortion() error {
	s.buffer = s.buffer[:0]
	for n := 0; n < OutputRows && len(s.buffer) < portionBytes; n++ {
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

// A rowCodec encodes the rows that rowkey.Column.KeyBy emits. A record has the change kind and the packed row. The
// codec takes its schema from the first row that it encodes.
type rowCodec struct {
	schema *column.Schema
	layout *column.Layout
	packed []column.Packed
}

// NewRowCodec returns the BulkCodec of rows.
func NewRowCodec() BulkCodec[Row] { return new(rowCodec) }

func (c *rowCodec) Encode(dst []byte, r *Row) []byte {
	if c.schema == nil {
		c.schema, c.layout = r.Batch.Schema, column.NewLayout(r.Batch.Schema)
	}
	return c.layout.Append(append(dst, byte(r.Change)), r.Batch.Columns, int(r.At))
}

func (c *rowCodec) Decode(dst []Row, records [][]byte) ([]Row, error) {
	batch := column.NewBatch(c.schema)
	batch.Len, c.packed = len(records), c.packed[:0]
	for i, r := range records {
		dst = append(dst, Row{Batch: batch, At: int32(i), Change: stream.ChangeKind(r[0])})
		c.packed = append(c.packed, column.Packed(StringView(r[1:])))
	}
	return dst, c.layout.Unpack(batch.Columns, c.packed...)
}
