package driver

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
)

// A part is one set of partition values with the rows that wait for its file.
type part struct {
	key    string
	values map[string]*string

	// Owned by the turn.
	batch *deltalake.Batch // rows of this part alone that wait; nil: none
	rows  []int32          // of the batch at hand
	bytes int64            // what batch counts for in splitter.bytes

	// Owned by the filer.
	file  *deltalake.FileWriter
	tail  *deltalake.FileWriter // what the epoch at hand added to file; nil: nothing
	tails []*deltalake.AddFile  // what former epochs added to file
}

// knownParts is how many parts are remembered without rows that wait.
const knownParts = 1024

// A textFunc writes a partition value as the log does, a keyFunc appends what tells
// values apart. The row is told by its place and its number among the rows at hand.
type (
	textFunc func(row unsafe.Pointer, i int) (*string, error)
	keyFunc  func(dst []byte, row unsafe.Pointer, i int) ([]byte, error)
)

// A splitter finds the part of each row. It belongs to the turn.
//
// A part that gets many rows at a time has a batch of its own. The rows of all others
// wait in one batch, mixed, for a batch per part would be mostly overhead where parts
// are many and rows few.
type splitter struct {
	cols  []rowtype.Column
	keys  []keyFunc
	texts []textFunc
	names []string
	parts map[string]*part
	bytes int64 // of the batches of parts, roughly
	last  *part

	// Partition columns that rows lack are computed for all rows at hand at once.
	compute func(*deltalake.Batch) (*deltalake.Batch, error) // nil: rows lack none
	from    *deltalake.Batch                                 // what it reads of the rows at hand
	fillers []filler                                         // of from
	missing *deltalake.Batch                                 // of the rows at hand

	mixed  *deltalake.Batch
	owners []*part // of the rows in mixed
	buf    []byte
}

func newSplitter(cols []rowtype.Column, spec *deltalake.FileSpec) (*splitter, error) {
	s := &splitter{cols: cols, parts: map[string]*part{}}
	missing := 0
	for _, f := range spec.PartitionFields() {
		s.names = append(s.names, f.Name)
		if c := columnFor(cols, f.Name); c != nil {
			text := textOf(c, f.Type)
			s.texts = append(s.texts, text)
			s.keys = append(s.keys, keyOf(c, text))
			continue
		}
		k := missing
		missing++
		s.texts = append(s.texts, func(_ unsafe.Pointer, i int) (*string, error) {
			return deltalake.FormatPartitionValue(s.missing.Columns[k], i), nil
		})
		s.keys = append(s.keys, func(dst []byte, _ unsafe.Pointer, i int) ([]byte, error) {
			return appendKey(dst, s.missing.Columns[k], i), nil
		})
	}
	return s, s.follow(spec)
}

// follow lets the table's rules as spec has them make the partition columns that rows
// lack. After an error the former ones hold.
func (s *splitter) follow(spec *deltalake.FileSpec) error {
	has := func(column string) bool { return columnFor(s.cols, column) != nil }
	for _, f := range spec.PartitionFields() {
		if !has(f.Name) && !makes(&f) {
			return fmt.Errorf("the rows have no column %q, by which the table is partitioned and which it does not generate: add it to the rows", f.Name)
		}
	}
	from, compute, err := spec.MissingPartitions(has)
	if err != nil || compute == nil {
		return err
	}
	s.compute, s.from, s.fillers = compute, deltalake.NewBatch(from), nil
	for _, f := range from.Fields {
		s.fillers = append(s.fillers, compile(columnFor(s.cols, f.Name), f.Type))
	}
	return nil
}

// complete computes what the rows at hand lack, before find is asked for each of them.
func (s *splitter) complete(rows *rowsAt) (err error) {
	if s.compute == nil {
		return nil
	}
	s.from.Reset()
	for i, fill := range s.fillers {
		if err := fill(s.from.Columns[i], rows); err != nil {
			return err
		}
	}
	s.from.Len = len(rows.at)
	if s.missing, err = s.compute(s.from); err != nil {
		return fmt.Errorf("%s: %w", who, err)
	}
	return nil
}

// textOf is for a column that rows have.
func textOf(c *rowtype.Column, t *deltalake.Type) textFunc {
	one, v := compileOne(c, t), deltalake.NewVector(t)
	return func(row unsafe.Pointer, _ int) (*string, error) {
		v.Reset()
		if err := one(v, row); err != nil {
			return nil, err
		}
		return deltalake.FormatPartitionValue(v, 0), nil
	}
}

// keyOf is for a column that rows have, fast for the common kinds.
func keyOf(c *rowtype.Column, text textFunc) keyFunc {
	switch c.Type {
	case rowtype.ColString:
		return func(dst []byte, row unsafe.Pointer, _ int) ([]byte, error) {
			q := c.Value(row)
			if q == nil {
				return append(dst, 0), nil
			}
			return appendText(dst, c.Bytes(q)), nil
		}
	case rowtype.ColInt, rowtype.ColLong:
		return func(dst []byte, row unsafe.Pointer, _ int) ([]byte, error) {
			q := c.Value(row)
			if q == nil {
				return append(dst, 0), nil
			}
			return binary.LittleEndian.AppendUint64(append(dst, 1), uint64(c.Int64(q))), nil
		}
	}
	return func(dst []byte, row unsafe.Pointer, i int) ([]byte, error) {
		s, err := text(row, i)
		if err != nil || s == nil {
			return append(dst, 0), err
		}
		return appendText(dst, *s), nil
	}
}

// appendKey does what a keyFunc does, for row i of a vector.
func appendKey(dst []byte, v *deltalake.Vector, i int) []byte {
	switch {
	case v.Null(i):
		return append(dst, 0)
	case v.Ints != nil:
		return binary.LittleEndian.AppendUint32(append(dst, 1), uint32(v.Ints[i]))
	case v.Longs != nil:
		return binary.LittleEndian.AppendUint64(append(dst, 1), uint64(v.Longs[i]))
	}
	return appendText(dst, *deltalake.FormatPartitionValue(v, i))
}

func appendText[T string | []byte](dst []byte, text T) []byte {
	dst = binary.AppendUvarint(append(dst, 1), uint64(len(text)))
	return append(dst, text...)
}

// find returns the part of the row at p, which is row i of those at hand, a new one if
// there is none.
func (s *splitter) find(p unsafe.Pointer, i int) (*part, error) {
	buf := s.buf[:0]
	var err error
	for _, key := range s.keys {
		if buf, err = key(buf, p, i); err != nil {
			return nil, err
		}
	}
	s.buf = buf
	if s.last != nil && s.last.key == string(buf) {
		return s.last, nil
	}
	pt := s.parts[string(buf)]
	if pt == nil {
		pt = &part{key: string(buf), values: map[string]*string{}}
		for k, text := range s.texts {
			if pt.values[s.names[k]], err = text(p, i); err != nil {
				return nil, err
			}
		}
		s.parts[pt.key] = pt
	}
	s.last = pt
	return pt, nil
}

// ownRows is how many rows of one run give a part a batch of its own.
const ownRows = 32

// What an empty vector and a part take.
const vectorBytes, partBytes = 320, 768

// counted notes what the rows that wait in p take: their vectors, which grow by
// doubling.
func (s *splitter) counted(p *part) {
	n := int64(0)
	if p.batch != nil {
		n = p.batch.Bytes()*3/2 + int64(len(p.batch.Columns))*vectorBytes
	}
	s.bytes += n - p.bytes
	p.bytes = n
}

// waiting is the memory of all rows that wait and of what is known of their parts.
func (s *splitter) waiting() int64 {
	n := s.bytes + int64(len(s.parts))*partBytes + int64(len(s.owners))*12
	if s.mixed != nil {
		n += s.mixed.Bytes() * 3 / 2
	}
	return n
}

// sort sets rows of each part to its rows in mixed and returns all parts with rows
// that wait, those with most first, and what each has.
func (s *splitter) sort() (parts []*part, bytes []int64) {
	perRow := int64(0)
	if len(s.owners) > 0 {
		perRow = s.mixed.Bytes()*3/2/int64(len(s.owners)) + 12
	}
	for i, p := range s.owners {
		if len(p.rows) == 0 && p.batch == nil {
			parts = append(parts, p)
		}
		p.rows = append(p.rows, int32(i))
	}
	for _, p := range s.parts {
		if p.batch != nil {
			parts = append(parts, p)
		}
	}
	size := func(p *part) int64 { return p.bytes + int64(len(p.rows))*perRow }
	slices.SortFunc(parts, func(a, b *part) int { return cmp.Or(cmp.Compare(size(b), size(a)), cmp.Compare(a.key, b.key)) })
	for _, p := range parts {
		bytes = append(bytes, size(p))
	}
	return parts, bytes
}

// keep makes the given rows all that is mixed.
func (s *splitter) keep(parts []*part) {
	old := s.mixed
	s.mixed, s.owners = nil, s.owners[:0]
	if len(parts) == 0 && old != nil && old.Bytes() < 1<<20 {
		old.Reset()
		s.mixed = old
		return
	}
	for _, p := range parts {
		if len(p.rows) > 0 {
			if s.mixed == nil {
				s.mixed = deltalake.NewBatch(old.Schema)
			}
			s.mixed.Gather(old, p.rows)
			for range p.rows {
				s.owners = append(s.owners, p)
			}
		}
		p.rows = nil
	}
}

// tidy forgets parts without rows that wait, when there are many.
func (s *splitter) tidy() {
	if len(s.parts) <= knownParts {
		return
	}
	wait := map[*part]bool{}
	for _, p := range s.owners {
		wait[p] = true
	}
	for k, p := range s.parts {
		if p.batch == nil && !wait[p] {
			delete(s.parts, k)
		}
	}
	s.last = nil
}
