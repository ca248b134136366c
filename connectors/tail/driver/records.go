package driver

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

const (
	longest    = 16 << 20 // record
	longPrefix = 1 << 10  // of one that is longer, kept for its dead letter
	// goesOn is how long a record may wait for lines that go on with it.
	goesOn = time.Second
)

// A chunk is some whole records of a part.
type chunk struct {
	log    *log
	part   *part
	data   []byte
	ends   []int  // of records in data
	before []byte // the text before data
	at     int64  // offset of data
	line   int64  // lines before it
	mod    int64  // when the file was written last
	file   samefile.ID
	long   bool  // data is the beginning of a record that is too long
	done   bool  // the part was rotated, and had no more behind this
	gone   bool  // it is not looked at any more
	past   int64 // of the log; 0: as it was
	behind *part // nil: none; this one goes on where part, its copy, ended
}

var errStopped = errors.New("tail source: closed")

// advance hands on the whole records that are new in a part. more tells that there were some.
func (r *reader) advance(l *log, p *part) (more bool, err error) {
	for most := chunkBytes; ; most *= 2 {
		text, cut, err := p.news(most)
		if err != nil {
			return false, fmt.Errorf("%s: log %s: %w", who, l.name, err)
		}
		if !cut && len(text) > 0 && p.from == 0 && p.packed == nil && !p.over {
			if cut, err = l.copiedSince(p); err != nil {
				return false, err
			}
			if p.cut, p.first = cut, text[:min(len(text), knownBy)]; cut {
				p.mod = p.opened
			}
		}
		if cut || len(text) == 0 {
			return false, nil // rotated looks after it
		}
		if p.long {
			end := bytes.IndexByte(text, '\n') + 1
			p.long = end == 0
			if end == 0 {
				end = len(text)
			}
			p.pass(text[:end], int64(bytes.Count(text[:end], []byte{'\n'})))
			return true, nil
		}
		ends := r.whole(p, text)
		switch {
		case len(ends) > 0:
			return true, r.hand(l, p, text[:ends[len(ends)-1]], ends)
		case len(text) < most:
			return false, nil
		case most >= longest:
			p.long = true
			return true, r.hand(l, p, text, []int{len(text)})
		}
	}
}

// whole returns where the records of a text end to which no more comes.
func (r *reader) whole(p *part, text []byte) (ends []int) {
	lines := lineEnds(text)
	if ends = r.records(text, lines); r.begins == nil || len(ends) == 0 {
		return ends
	}
	now := r.clock.Monotonic()
	if end := p.from + int64(lines[len(lines)-1]); end != p.held {
		p.held, p.since = end, now
	}
	if now-p.since < goesOn {
		ends = ends[:len(ends)-1]
	}
	return ends
}

func lineEnds(text []byte) (ends []int) {
	for at := 0; ; {
		i := bytes.IndexByte(text[at:], '\n')
		if i < 0 {
			return ends
		}
		at += i + 1
		ends = append(ends, at)
	}
}

// records returns where records end that are one line each, or begin with a line that says so.
func (r *reader) records(text []byte, lines []int) (ends []int) {
	if r.begins == nil || len(lines) == 0 {
		return lines
	}
	for i, end := range lines[:len(lines)-1] {
		if r.begins.Match(bytes.TrimRight(text[end:lines[i+1]], "\r\n")) {
			ends = append(ends, end)
		}
	}
	return append(ends, lines[len(lines)-1])
}

// rest hands on what a part had when it was rotated, though its last record may not have ended.
func (r *reader) rest(l *log, p *part) error {
	text, _, err := p.news(longest)
	if err != nil {
		return fmt.Errorf("%s: log %s: %w", who, l.name, err)
	}
	if len(text) > 0 && !p.long {
		lines := lineEnds(text)
		if len(lines) == 0 || lines[len(lines)-1] < len(text) {
			lines = append(lines, len(text))
		}
		if err := r.hand(l, p, text, r.records(text, lines)); err != nil {
			return err
		}
	}
	p.sent = true
	return r.put(&chunk{log: l, part: p, done: true})
}

// hand queues records, the last of which ends with the text.
func (r *reader) hand(l *log, p *part, text []byte, ends []int) error {
	c := &chunk{log: l, part: p, data: text, ends: ends, before: p.recent, at: p.from, line: p.line, mod: p.mod, file: p.id, long: p.long}
	p.pass(text, int64(bytes.Count(text, []byte{'\n'})))
	return r.put(c)
}

// Poll decodes records of the oldest chunk.
func (r *reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	c := r.next()
	if c == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		return 0, 0, r.failure
	}
	from, size := b.Len(), b.Elem().Size()
	some := c.ends[:min(most, len(c.ends))]
	base := b.Extend(len(some))
	at, line := 0, c.line
	for _, end := range some {
		record := c.data[at:end]
		p := unsafe.Add(base, uintptr(n)*size)
		empty, fault := r.row(c, record, line, p)
		if fault != nil {
			reflect.NewAt(b.Elem(), p).Elem().SetZero()
			if err = r.reject(c, record, line, fault, bad); err != nil {
				break
			}
		} else if !empty {
			n++
		}
		at, line = end, line+int64(bytes.Count(record, []byte{'\n'}))
	}
	b.Truncate(from + n)
	r.took(c, at, line, len(some))
	if err == nil && n == 0 {
		r.env.Wake()
	}
	return c.log.at, n, err
}

// row decodes a record into the zero row at p. empty tells that it holds nothing.
func (r *reader) row(c *chunk, record []byte, line int64, p unsafe.Pointer) (empty bool, err error) {
	if c.long {
		return false, fmt.Errorf("the record is longer than %d MiB", longest>>20)
	}
	record = bytes.TrimRight(bytes.TrimLeft(record, "\x00"), "\r\n") // a log that was cut begins with zeros if its program writes on where it was
	if len(record) == 0 && !r.keepEmpty {
		return true, nil
	}
	if r.match != nil {
		if record, err = jsoncodec.Groups(r.match, record); err != nil {
			return false, err
		}
	}
	r.shape.Locate(p, c.log.name, line+1)
	return false, r.env.Value.Decode(record, r.shape.Value(p), &r.arena)
}

// reject treats a record by the policy; its error fails the attempt.
func (r *reader) reject(c *chunk, record []byte, line int64, why error, bad *[]spi.Rejected) error {
	if r.bad != spi.BadDrop && r.bad != spi.BadRoute {
		return fmt.Errorf("%s: log %s line %d: %w: %.200q: %s", who, c.log.name, line+1, why, record, option.Cure("tail", r.env.Elem))
	}
	r.env.Count("bad_records_total", 1)
	if r.bad == spi.BadRoute {
		if c.long {
			record = record[:longPrefix]
		}
		*bad = append(*bad, spi.Rejected{Source: c.log.name, Split: c.log.name, Offset: line + 1, Error: why.Error(), Value: record})
	}
	return nil
}
