package driver

import (
	"errors"
	"fmt"
	"io"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/stream/spi"
)

// A reader of spec.Records hands out the values of Avro files as they are. Its positions are those of Parquet files: they
// count records, and have the checksum of the JSON lines that a Go job reads.

// countsRows reports whether positions count rows and not bytes.
func (r *reader) countsRows() bool { return r.rowJSON != nil || r.keepsAvro() }

func (r *reader) keepsAvro() bool { return r.content == avroFormat && r.env.Elem == spec.RecordType }

// avroChunkValues bounds a chunk of small values.
const avroChunkValues = 4096

// An avroQueue puts the values of one file into chunks.
type avroQueue struct {
	*visit
	values []avro.Value
	bytes  int

	last [markBytes]avro.Value // a ring of the values as they were written, whatever the reader schema is
	read int
	file *avro.File
}

// queueAvro queues the values of a file, from the first one that was not queued yet.
func (v *visit) queueAvro() error {
	q := &avroQueue{visit: v, file: avro.NewFile(v.text, v.readerSchema)}
	if err := q.skipRead(); err != nil {
		return err
	}
	for {
		value, err := q.next()
		if err == nil && len(value.Data) > v.maxLine {
			why := fmt.Errorf("the record has %d bytes, more than max_record_bytes %d", len(value.Data), v.maxLine)
			text := value.Text(nil)
			err = &avro.UnresolvedError{JSON: text[:min(len(text), badPrefix)], Err: why}
		}
		if err == nil {
			q.values, q.bytes = append(q.values, value), q.bytes+len(value.Data)
			if len(q.values) < avroChunkValues && q.bytes < chunkBytes {
				continue
			}
		}
		if err := q.flush(); err != nil {
			return err
		}
		if bad, ok := errors.AsType[*avro.UnresolvedError](err); ok {
			err = v.putFault(bad.JSON, 1, bad)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// skipRead moves past the values that were queued before, and checks that the last of them are still the same.
func (q *avroQueue) skipRead() error {
	for range q.line {
		if _, err := q.next(); errors.Is(err, io.EOF) {
			return errAnew
		} else if err != nil && !errors.As(err, new(*avro.UnresolvedError)) {
			return err
		}
	}
	before, tail := q.split.before, q.tail()
	if q.line > 0 && before.n > 0 && endOf(tail[max(len(tail)-before.n, 0):]) != before {
		return errAnew
	}
	return nil
}

func (q *avroQueue) next() (avro.Value, error) {
	value, err := q.file.Next()
	if err == nil || errors.As(err, new(*avro.UnresolvedError)) {
		q.last[q.read%len(q.last)] = q.file.Written()
		q.read++
	}
	return value, err
}

func (q *avroQueue) tail() []byte {
	return tailOf(nil, q.read, func(i int) []byte { return q.last[i%len(q.last)].Text(nil) })
}

func (q *avroQueue) flush() error {
	n := int64(len(q.values))
	if n == 0 {
		return nil
	}
	c := chunk{split: q.split, rows: q.rows, values: q.values, at: q.at, line: q.line}
	q.at, q.line, q.before = q.at+n, q.line+n, endOf(q.tail())
	q.values, q.bytes = make([]avro.Value, 0, n), 0
	return q.put(c)
}

// handOutAvro appends up to most values of the head to b.
func (r *reader) handOutAvro(b spi.Batch, most int) (n int) {
	h, first := &r.head, b.Len()
	taken, skipping := min(most, len(h.values)-h.row), r.env.Skips.Any()
	out := unsafe.Slice((*spec.Record)(b.Extend(taken)), taken)
	for i, v := range h.values[h.row : h.row+taken] {
		line := h.line + int64(i) + 1
		if skipping && r.skip(h, line, line, v.Text(nil)) {
			continue
		}
		headers := h.rows.described[v.Type]
		if headers == nil {
			headers = []spec.Header{{Key: spec.AvroHeader, Value: v.Type.Describe("")}}
			h.rows.described[v.Type] = headers
		}
		out[n] = spec.Record{Value: v.Data, Split: h.path, Offset: line, Headers: headers}
		if r.filter != nil && r.filter.Drops(h.recordAt(line, h.at), spi.Pointer(&out[n]), nil) {
			out[n] = spec.Record{}
			continue
		}
		n++
	}
	b.Truncate(first + n)
	r.advance(taken, len(h.values))
	return n
}

// writeAvroLines writes each value of a file as a line of JSON.
func writeAvroLines(to io.Writer, file *avro.File) error {
	var line []byte
	for value, err := range file.Values {
		if err == nil {
			line, err = value.AppendJSON(line[:0], nil)
		}
		if err == nil {
			_, err = to.Write(append(line, '\n'))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
