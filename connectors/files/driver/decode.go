package driver

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// Poll decodes records of the oldest chunk into b.
func (r *reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	if r.head.split == nil && !r.next() {
		r.mu.Lock()
		defer r.mu.Unlock()
		return 0, 0, r.failure
	}
	if r.env.Until != nil {
		if most = r.limitHead(most); most == 0 {
			r.env.Wake() // other files may follow
			return 0, 0, nil
		}
	}
	index, file := r.head.split.at, r.head.rows
	switch {
	case r.head.batch != nil:
		n = r.handOut(b, most)
	case r.head.values != nil:
		n = r.handOutAvro(b, most)
	case r.head.fault != nil || len(r.head.data) == 0:
		err = r.note(bad)
	case r.head.lines != nil && !r.env.Skips.Any() && !r.filters():
		n = r.handOutLines(b, most)
		// The records of one Poll are decoded together. Two batches of columns would cost each later operator a copy.
		for n < most && r.continuesWithLines(file) {
			n += r.handOutLines(b, most-n)
		}
	default:
		r.head.lines = nil
		n, err = r.decode(b, most, bad)
	}
	if n > 0 && file.headers != nil {
		addHeaders(b, n, file.headers)
	}
	if err == nil && n == 0 {
		r.env.Wake() // what was read held no row, but there may be more
	}
	return index, n, err
}

// Place implements spi.Placer.
func (r *reader) Place(split int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.splits[split]
	line := s.line
	if r.unended {
		line++
	}
	if line > 0 {
		return fmt.Sprintf("%s line %d", s.path, line) + r.env.SkipHint(s.path, line)
	}
	return fmt.Sprintf("%s, the record that ends at byte %d", s.path, s.next)
}

// next makes the oldest queued chunk the head.
func (r *reader) next() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 || !r.step.takes(&r.queue[0]) {
		return false
	}
	r.head = r.queue[0]
	r.queue[0] = chunk{}
	r.queue = r.queue[1:]
	r.held -= r.head.size()
	if !r.head.last {
		r.head.split.begun = true
	}
	r.changed.Broadcast()
	return true
}

// note takes a head without records: a fault, the end of what a file has, or its beginning anew.
func (r *reader) note(bad *[]spi.Rejected) error {
	h := r.head
	if h.fault != nil && !(h.rows != nil && r.skips(&h, h.line, h.data)) {
		if err := r.reject(&h, h.at, h.data, h.fault, bad); err != nil {
			return err
		}
		if h.rows == nil && r.bad == spi.BadDrop {
			r.env.Log.Warn("files source: a file is passed over from here on", "path", h.path, "offset", h.at, "error", h.fault)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := h.split
	switch {
	case h.last:
		s.ended = h.before
		// A last line without a line end is read by the second visit. A file that always has one must not stop time.
		s.begun = s.begun && h.visit == 1 && h.pending
		s.next, s.line, s.done = h.at, h.line, !s.queued && h.visit == s.visits
		s.gone = s.gone || s.lost && s.done
	case h.fault == nil:
		s.next, s.line, s.ended = 0, 0, mark{}
	case h.rows != nil:
		s.next, s.line, s.ended = h.end, h.line+1, mark{}
	}
	if h.fault == nil || h.rows != nil {
		s.of, s.proof.handedOut, s.proof.ofHead = h.file, h.digest, nil
	}
	r.head = chunk{}
	return nil
}

// decode appends up to most rows of the head to b.
func (r *reader) decode(b spi.Batch, most int, bad *[]spi.Rejected) (n int, err error) {
	h := &r.head
	first := b.Len()
	form := h.rows.form.Dialect
	if !h.quotes {
		form.Separator = 0 // a line is a record
	}
	records := min(most, bytes.Count(h.data, []byte{form.End})+1)
	base, size := b.Extend(records), b.Elem().Size()
	locate := r.shape.Locate
	if r.columns != nil {
		r.columns.begin(records)
		locate = r.columns.locate
	}
	data, line := h.data, h.line
	skipping, filtering := r.env.Skips.Any(), r.filters()
	for n < records && len(data) > 0 {
		whole := form.Record(data, true)
		record := form.Trim(data[:whole])
		if r.exact {
			record = bytes.TrimSuffix(data[:whole], []byte{form.End})
		}
		p := unsafe.Add(base, uintptr(n)*size)
		empty, e, at := true, error(nil), h.at+int64(len(h.data)-len(data))
		if skipping {
			record = r.env.Skips.Corrected(h.path, line+1, record)
		}
		if !skipping || !r.skips(h, line, record) {
			empty, e = r.row(h.rows, record, r.shape.Value(p))
		}
		if e != nil {
			reflect.NewAt(b.Elem(), p).Elem().SetZero()
			if err = r.reject(h, at, record, fmt.Errorf("cannot decode the line%s: %w", option.As(r.shape.Elem), e), bad); err != nil {
				break
			}
		} else if !empty && filtering && r.dropsLine(h.recordAt(line+1, at), p, record) {
			reflect.NewAt(b.Elem(), p).Elem().SetZero()
		} else if !empty {
			locate(p, h.path, line+1)
			n++
		}
		switch {
		case form.Separator != 0:
			line += count(data[:whole], form.End)
		case data[whole-1] == form.End:
			line++
		}
		data = data[whole:]
	}
	b.Truncate(first + n)
	if err != nil {
		return n, err
	}
	r.skipTo(data, line)
	return n, nil
}

// skipTo notes that only data is left of the head, and that so many lines precede it.
func (r *reader) skipTo(data []byte, line int64) {
	h := &r.head
	read := h.data[:len(h.data)-len(data)]
	h.at += int64(len(read))
	h.line = line
	h.data, r.unended = data, len(read) > 0 && read[len(read)-1] != h.rows.form.End
	r.mu.Lock()
	h.split.next, h.split.line, h.split.ended = h.at, h.line, mark{}
	h.split.of = h.file
	// The digest of a part is left to Snapshot, which rarely needs it.
	p := &h.split.proof
	p.handedOut, p.ofHead = h.digest, nil
	if left := int(h.end - h.at); left > 0 && r.proves() {
		p.handedOut, p.ofHead = h.atStart, h.original[:len(h.original)-left]
	}
	if len(read) > 0 && !isEnd(read[len(read)-1]) {
		h.split.ended = endOf(read)
	}
	r.mu.Unlock()
	if len(data) == 0 {
		r.head = chunk{}
	}
}

// row decodes a record into the zero row at p. empty tells that it holds nothing.
func (r *reader) row(rows *rows, record []byte, p unsafe.Pointer) (empty bool, err error) {
	switch {
	case len(record) == 0 && !r.exact:
		return true, nil
	case rows.told && bytes.Contains(record, []byte("\ufffd")):
		return false, fmt.Errorf("the text is not in the encoding %s", r.form.Encoding)
	case rows.cells != nil:
		return rows.cells.Decode(record, p, r.arena)
	case r.spaces && record[0] <= ' ' && len(bytes.TrimSpace(record)) == 0:
		return true, nil
	case r.rescuer != nil:
		record = r.rescuer.rewrite(record)
	}
	if r.shares {
		*(*[]byte)(p) = record[:len(record):len(record)]
		return false, nil
	}
	return false, r.env.Value.Decode(record, p, r.arena)
}

// reject treats a record by the policy; its error fails the attempt.
func (r *reader) reject(h *chunk, at int64, record []byte, why error, bad *[]spi.Rejected) error {
	if r.filter != nil && h.rows != nil && r.filter.DropsRejected(h.recordAt(0, at), nil, h.rows.letterText(record)) {
		return nil
	}
	path := h.path
	if h.fault == nil && !utf8.Valid(record) && r.form.Encoding == "" && (!r.form.AnyBytes || r.form.Cells) {
		why = fmt.Errorf("%w: set the option encoding to the file's, such as windows-1252", why)
	}
	if h.rows != nil && h.rows.cells == nil && !r.shape.Located && len(record) > 0 && bytes.IndexByte([]byte("[]"), record[0]) >= 0 {
		why = fmt.Errorf("%w: records stand one a line, without the brackets of an array: weir sql \"select * from 'FILE'\" -o json writes them so", why)
	}
	where, hint, line := fmt.Sprintf("at byte %d", at), "", int64(0)
	if h.rows != nil {
		line = h.line + 1
		if at > h.at {
			line += count(h.data[:at-h.at], h.rows.form.End)
		}
		if where = fmt.Sprintf("line %d", line); r.bad == spi.BadFail {
			hint = r.env.SkipHint(path, line)
		}
	}
	switch r.bad {
	case spi.BadDrop:
		r.env.Count("bad_records_total", 1)
		return nil
	case spi.BadRoute:
		r.env.Count("bad_records_total", 1)
		rejected := spi.Rejected{Source: path, Split: path, Offset: at, Error: where + ": " + why.Error(), Value: bytes.Clone(record)}
		if h.fault == nil {
			rejected.Value = h.rows.letterText(rejected.Value)
		}
		if line > 0 && option.Untyped(r.env.Elem) { // the offsets of a flow's records are lines
			rejected.Offset, rejected.Error = line, why.Error()
		}
		if exact, ok := errors.AsType[*textfile.OffsetError](why); ok {
			rejected.Offset, rejected.Error = exact.Offset, why.Error()
		} else if h.rows == nil && r.content == avroFormat {
			rejected.Error = why.Error() // it counts records
		}
		*bad = append(*bad, rejected)
		return nil
	}
	if h.rows == nil { // the file as a whole
		return fmt.Errorf("%s: %s: %w", sourceWho, path, why)
	}
	return fmt.Errorf("%s: %s %s: %w: %s%s", sourceWho, path, where, why, option.Cure("files", r.env.Elem), hint)
}

func count(data []byte, end byte) int64 { return int64(bytes.Count(data, []byte{end})) }
