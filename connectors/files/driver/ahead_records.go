package driver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/clock"
)

// records queues the records up to the end of the text. rest is the bytes behind the
// last of them.
func (v *visit) records() (rest int, err error) {
	var held []byte // of a record that is not whole
	for {
		buf, reuse := v.newBuffer(len(held) + max(v.room(), len(held)))
		copy(buf, held)
		n, err := io.ReadFull(v.text, buf[len(held):])
		end := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
		if err != nil && !end && !errors.Is(err, textfile.ErrCut) {
			return 0, err
		}
		buf = buf[:len(held)+n]
		last := end && v.final && !v.growing(buf)
		whole, quotes := v.rows.form.Whole(buf, last)
		if v.ahead -= v.ahead / 4; whole == 0 {
			v.ahead = len(buf)
		}
		if whole == 0 && len(buf) > v.maxLine {
			if held, err = v.oversized(buf); err != nil {
				return 0, err
			}
			continue
		}
		held = buf[whole:]
		if reuse != nil {
			held = bytes.Clone(held) // the buffer may be reused as soon as its records are queued
		}
		if e := v.putRecords(buf[:whole:whole], quotes, reuse); e != nil {
			return 0, e
		}
		if last || end && !v.final || errors.Is(err, textfile.ErrCut) {
			v.endsWithObject = v.rows.cells == nil && isObject(held)
			return len(held), notEnd(err)
		}
	}
}

// bufferBytes has room for a chunk behind the beginning of a record of usual length.
const bufferBytes = chunkBytes + 8<<10

var buffers = sync.Pool{New: func() any { return (*[bufferBytes]byte)(uncleared(bufferBytes)) }}

// newBuffer returns n bytes with any content. reuse, unless it is nil, offers them to a later call.
func (v *visit) newBuffer(n int) (buf []byte, reuse func()) {
	if v.lend == nil || n < chunkBytes || n > bufferBytes {
		return uncleared(n), nil
	}
	pooled := buffers.Get().(*[bufferBytes]byte)
	return pooled[:n], func() { buffers.Put(pooled) }
}

// uncleared returns n new bytes with any content. Unlike make, a strings.Builder does not clear what a read is about to
// overwrite.
func uncleared(n int) []byte {
	var b strings.Builder
	b.Grow(n)
	b.WriteByte(0) // an empty string need not have an address
	return unsafe.Slice(unsafe.StringData(b.String()), n)
}

func notEnd(err error) error {
	if errors.Is(err, textfile.ErrCut) {
		return err
	}
	return nil
}

// room is the size of the next read: small files need little.
func (v *visit) room() int {
	if v.text.Plain {
		if size, err := v.text.Size(); err == nil && size-v.at < chunkBytes {
			return int(max(size-v.at, 0)) + 512
		}
	}
	return max(chunkBytes, v.ahead)
}

// growing waits a moment for a file that was written just now and ends within a line.
// It tells whether to read on.
func (v *visit) growing(buf []byte) bool {
	if n := len(buf); n == 0 || buf[n-1] == v.rows.form.End || v.waited || !v.text.Plain {
		return false
	}
	if _, inStore := v.disk.(*objects); inStore { // the text is a copy
		return false
	}
	written, err := v.text.Written()
	age := v.clock.Now().Sub(written)
	if _, far := v.disk.(remote); far && age.Abs() < time.Minute {
		age = 0 // its clock is another, and tells seconds
	}
	if err != nil || age < 0 || age >= fresh {
		return false
	}
	v.waited = true
	return clock.Sleep(v.ctx, v.clock, fresh-age) == nil
}

// putRecords queues whole records, those that are too long by themselves. reuse is that of their buffer.
func (v *visit) putRecords(data []byte, quotes bool, reuse func()) error {
	form := v.rows.form
	if v.goesOn && len(data) > 0 {
		n := form.Record(data, true)
		v.addToDigest(data[:n])
		if err := v.putFault(data[:min(n, badPrefix)], int64(n), errGoesOn); err != nil {
			return err
		}
		v.goesOn, data, reuse = false, data[n:], nil
	}
	for v.maxLine < len(data) {
		// A record may be too long only where the chunk is: look for it.
		from, n := 0, 0
		for from < len(data) {
			if n = form.Record(data[from:], true); n > v.maxLine && len(form.Trim(data[from:from+n])) > v.maxLine {
				break
			}
			from += n
		}
		if from == len(data) {
			break
		}
		if err := v.putChunk(data[:from:from], quotes, nil); err != nil {
			return err
		}
		v.addToDigest(data[from : from+n])
		if err := v.putOversized(data[from:from+min(n, badPrefix)], int64(n), int64(len(form.Trim(data[from:from+n])))); err != nil {
			return err
		}
		data, reuse = data[from+n:], nil // several chunks share the buffer
	}
	return v.putChunk(data, quotes, reuse)
}

func (v *visit) putChunk(data []byte, quotes bool, reuse func()) error {
	if len(data) == 0 {
		return nil
	}
	c := chunk{split: v.split, rows: v.rows, quotes: quotes, data: data, at: v.at, line: v.line}
	v.at += int64(len(data))
	c.end, c.atStart, c.original = v.at, v.digest, data
	v.addToDigest(data)
	v.before = endOf(data)
	c.lines = v.plainLines(data)
	if c.lines != nil {
		v.line, c.reuse = v.line+int64(len(c.lines)), reuse
	} else {
		v.line += count(data, v.rows.form.End)
	}
	return v.put(c)
}

// putOversized queues the beginning of a record of n bytes, length of them without its
// line end.
func (v *visit) putOversized(begin []byte, n, length int64) error {
	return v.putFault(begin, n, fmt.Errorf("the line has %d bytes, more than max_record_bytes %d", length, v.maxLine))
}

var errGoesOn = errors.New("this goes on with a line that was read without it: files may grow by whole lines")

// putFault queues the beginning of a bad record of n bytes.
func (v *visit) putFault(begin []byte, n int64, why error) error {
	c := chunk{split: v.split, rows: v.rows, data: begin, at: v.at, line: v.line, end: v.at + n, fault: why}
	v.at += n
	v.before = mark{}
	v.line++
	return v.put(c)
}

// oversized passes over a record that is too long to be kept, of which buf was read,
// and returns what was read behind it.
func (v *visit) oversized(buf []byte) (rest []byte, err error) {
	form := v.rows.form
	if n := form.Record(buf, true); n < len(buf) { // a quote that is never closed
		return buf[n:], v.putChunk(buf[:n:n], true, nil)
	}
	length, more := int64(len(buf)), make([]byte, chunkBytes)
	v.addToDigest(buf)
	for {
		n, err := v.text.Read(more)
		if i := bytes.IndexByte(more[:n], form.End); i >= 0 {
			length += int64(i)
			v.addToDigest(more[:i+1])
			return append([]byte(nil), more[i+1:n]...), v.putOversized(buf[:min(len(buf), badPrefix)], length+1, length)
		}
		length += int64(n)
		v.addToDigest(more[:n])
		if errors.Is(err, io.EOF) {
			return nil, v.putOversized(buf[:min(len(buf), badPrefix)], length, length)
		}
		if err != nil {
			return nil, err
		}
	}
}
