package driver

import (
	"errors"
	"path/filepath"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// A reader of record.Rows hands out the columns of Parquet files as they are. It resumes by the number of rows, which
// a position holds as its line, because the offset in the JSON text of the file is not known without making that text.

// withinRows is the position's offset of a file that such a reader has begun and not finished.
const withinRows = -1

// batches queues the rows of a Parquet file, from the first one that was not queued yet.
func (v *visit) batches(file textfile.File) error {
	info, err := file.Stat()
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}
	return v.readByRows(info.Size(), v.queueBatches)
}

// readByRows is the visit of a file whose position counts rows.
func (v *visit) readByRows(size int64, queue func() error) error {
	s := v.split
	v.size, v.at, v.line, v.rows = size, s.from, s.fromLine, &rows{described: map[*avro.Type][]spec.Header{}}
	v.rows.headers = v.headers
	switch err := queue(); {
	case err == nil:
		return v.leave(v.size, false)
	case v.ctx.Err() != nil:
		return errStopped
	case errors.Is(err, errAnew):
		return v.differs(err)
	default:
		return v.fault(err, v.final) // unless the file has rested, its footer may still be on the way
	}
}

func (v *visit) queueBatches() error {
	skip, before := v.line, v.split.before
	var tail []byte
	for b, err := range deltalake.ReadParquet(v.ctx, deltalake.NewFolderStore(filepath.Dir(v.copied)), filepath.Base(v.copied)) {
		if err != nil {
			return err
		}
		if n := int(min(skip, int64(b.Len))); n > 0 {
			tail, skip = v.tail(tail, b.Slice(0, n)), skip-int64(n)
			if skip == 0 && before.n > 0 && endOf(tail[max(len(tail)-before.n, 0):]) != before {
				return errAnew
			}
			b = b.Slice(n, b.Len)
		}
		if b.Len == 0 {
			continue
		}
		c := chunk{split: v.split, rows: v.rows, batch: b, at: v.at, line: v.line}
		tail = v.tail(tail, b)
		v.at, v.line, v.before = v.at+int64(b.Len), v.line+int64(b.Len), endOf(tail)
		if err := v.put(c); err != nil {
			return err
		}
	}
	if skip > 0 {
		return errAnew
	}
	return nil
}

func (r *reader) tail(before []byte, b *deltalake.Batch) []byte {
	return tailOf(before, b.Len, func(i int) []byte { return r.rowText(record.Row{Batch: b, At: int32(i)}) })
}

// tailOf returns the end of the file's JSON text after some rows, given its end before. Positions have its checksum.
func tailOf(before []byte, rows int, rowText func(i int) []byte) (text []byte) {
	for i := rows - 1; i >= 0 && len(text) < markBytes; i-- {
		text = slices.Concat(rowText(i), []byte{'\n'}, text)
	}
	text = slices.Concat(before, text)
	return text[max(len(text)-markBytes, 0):]
}

// rowText returns a row as JSON, or as it is shown to people if JSON cannot hold it.
func (r *reader) rowText(row record.Row) []byte {
	text, err := r.rowJSON.Append(nil, spi.Pointer(&row))
	if err != nil {
		return []byte(row.String())
	}
	return text
}

// handOut appends up to most rows of the head, which is a batch, to b.
func (r *reader) handOut(b spi.Batch, most int) (n int) {
	h, first := &r.head, b.Len()
	taken := min(most, h.batch.Len-h.row)
	out, origins := unsafe.Slice((*record.Row)(b.Extend(taken)), taken), make([]record.Origin, taken)
	skipping, filtering := r.env.Skips.Any(), r.filters()
	for i := range taken {
		row, line := record.Row{Batch: h.batch, At: int32(h.row + i), From: &origins[n]}, h.line+int64(i)+1
		if filtering && r.filter.Drops(h.recordAt(line, h.at), nil, r.rowText(row)) {
			continue
		}
		if !skipping || !r.skip(h, line, line, r.rowText(row)) {
			out[n], origins[n] = row, record.Origin{Split: h.path, Offset: line}
			n++
		}
	}
	b.Truncate(first + n)
	r.advance(taken, h.batch.Len)
	return n
}

// advance moves the position past some of all rows of the head.
func (r *reader) advance(taken, all int) {
	h := &r.head
	h.row, h.at, h.line = h.row+taken, h.at+int64(taken), h.line+int64(taken)
	r.mu.Lock()
	h.split.next, h.split.line, h.split.ended, h.split.of = h.at, h.line, mark{}, h.file
	h.split.proof.handedOut = h.digest
	r.mu.Unlock()
	if h.row == all {
		r.head = chunk{}
	}
}
