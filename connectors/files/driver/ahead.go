package driver

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/landing"
	"github.com/weirstream/weir/internal/sftp"
	"github.com/weirstream/weir/stream/spi"
)

const (
	chunkBytes = 256 << 10
	aheadBytes = 4 << 20 // read and not yet decoded
	markBytes  = 64      // at most, of which a mark is the checksum
	badPrefix  = 1 << 10 // of an oversized record that is kept for its dead letter

	// settled is how long a file must rest before the text behind its last line end
	// counts as a line, or packed data that end early as cut off.
	settled = 2 * time.Second
	// fresh is the same for a source that ends: it cannot wait for long.
	fresh = 200 * time.Millisecond
)

// A chunk is some whole records of a file, or a fault of it.
type chunk struct {
	split   *split
	path    string      // of its file
	file    samefile.ID // that it is of
	before  mark        // with last: of the text before at
	rows    *rows
	quotes  bool          // cells of data have quotes
	data    []byte        // of an oversized record only its beginning
	lines   []int32       // the length of each line of data, with its end; nil unless all are plain
	reuse   func()        // for reader.lend, if data has a buffer to itself; else nil
	batch   *column.Batch // in place of data
	values  []avro.Value  // likewise
	row     int           // of batch or values: the first that was not handed out
	at      int64         // offset of data in the text
	line    int64         // lines before it, if it has rows
	end     int64         // with data or a fault: offset behind what it is about
	fault   error
	last    bool // the file had no more
	visit   int  // with last: which of its visits found that
	pending bool // with last: as in its split

	digest   digest // at its end
	atStart  digest // with data
	original []byte // data, of which nothing is handed out

	age age // of its records, if the reader has a filter
}

// size is the memory that the records take.
func (c *chunk) size() int {
	if c.batch != nil {
		return int(c.batch.Bytes())
	}
	size := len(c.data) + 4*len(c.lines)
	for _, v := range c.values {
		size += len(v.Data) + int(unsafe.Sizeof(v))
	}
	return size
}

// A cellReader decodes the CSV records of one file. empty tells that a record holds no row.
type cellReader interface {
	Decode(record []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error)
}

// rows is how the records of one file become rows.
type rows struct {
	form  *textfile.Form
	cells cellReader // nil: records have a codec of their own
	told  bool       // the text was decoded as the user said

	described map[*avro.Type][]spec.Header // of an Avro file; only the turn uses it
	headers   *[]spec.Header               // of each record; may be nil
}

// read reads the files one after the other until the reader closes.
func (r *reader) read() {
	for {
		r.mu.Lock()
		for len(r.todo) == 0 && r.ctx.Err() == nil {
			r.changed.Wait()
		}
		if r.ctx.Err() != nil {
			r.mu.Unlock()
			return
		}
		v := &visit{reader: r, split: r.todo[0].split, final: r.repeats || r.todo[0].final}
		r.todo = r.todo[1:]
		v.split.visits++
		v.suspect = r.proves() && v.split.proof.changed && v.split.from > 0
		r.mu.Unlock()
		err := v.findAndRun()
		if r.watch > 0 && errors.Is(err, fs.ErrNotExist) && (r.forget(v.split) || r.keepRemoved(v.split)) {
			continue
		}
		if err != nil {
			if !errors.Is(err, errStopped) {
				r.mu.Lock()
				r.failure = fmt.Errorf("%s: %w%s", sourceWho, err, cure(err))
				r.mu.Unlock()
				r.env.Wake()
			}
			return
		}
	}
}

var errStopped = errors.New("files source: closed")

// forget lets go of a file that is not there any more, if nothing of it was read: it went when the folder had been
// looked at, perhaps because all of it was read.
func (r *reader) forget(s *split) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.from > 0 {
		return false
	}
	s.gone, s.done = true, true
	r.noteUnopened(s)
	delete(r.known, s.path)
	r.claims.Drop(s.id)
	return true
}

// put queues a chunk when there is room for it.
func (r *reader) put(c chunk) error {
	r.mu.Lock()
	for r.held >= aheadBytes && r.ctx.Err() == nil {
		r.changed.Wait()
	}
	if r.ctx.Err() != nil {
		r.mu.Unlock()
		return errStopped
	}
	c.path, c.file, c.visit = c.split.path, c.split.id, c.split.visits
	r.queue = append(r.queue, c)
	r.held += c.size()
	wake := len(r.queue) == 1
	r.mu.Unlock()
	if wake {
		r.env.Wake()
	}
	return nil
}

// put is reader.put with what the visit knows of the file.
func (v *visit) put(c chunk) error {
	c.digest, c.age = v.digest, v.age
	return v.reader.put(c)
}

// A visit reads a file from where the last one stopped to its end.
type visit struct {
	*reader
	split  *split
	path   string // of its file when it was opened
	copied string // where the file lies on this machine
	final  bool   // what stands behind the last line end is a line
	text   *textfile.Text
	size   int64 // of the file before anything of it was read: what comes later is news
	mod    int64 // when it had been written last by then, where files go
	rows   *rows
	at     int64 // offset in the text up to which records were queued
	line   int64
	before mark // of the text before at

	goesOn    bool // the text at at ends a line that was read without it
	ahead     int  // bytes to read at once: records are about as long
	lineCount int  // of the last chunk with plain lines
	waited    bool // for a file that was written just now

	endsWithObject bool           // what follows the last line end is a JSON object
	headers        *[]spec.Header // for rows

	digest    digest      // of what was queued
	opened    samefile.ID // zero: unknown
	suspect   bool        // the file has changed, and is not proved to have what was read
	postponed bool        // only its mark was compared

	age age // as in a chunk
}

// findAndRun reads the split's file under the name that it has now.
func (v *visit) findAndRun() (err error) {
	for {
		if v.path = v.find(v.split); v.path == "" {
			v.digest = v.split.proof.queued
			return v.put(chunk{split: v.split, at: v.split.from, line: v.split.fromLine, last: true})
		}
		if v.watch == 0 {
			v.final, err = v.finished()
			if err != nil {
				return err
			}
		}
		if err := v.run(); !errors.Is(err, errRenamed) {
			return err
		}
	}
}

func (v *visit) run() error {
	if err := v.findAge(); err != nil {
		return err
	}
	if v.content == "whole" {
		return v.whole()
	}
	if v.after != afterKeep {
		info, err := v.disk.Stat(v.path)
		if err != nil {
			return err
		}
		v.mod = info.ModTime().UnixNano()
	}
	file, free, err := v.open()
	if err != nil {
		return err
	}
	defer free()
	if other, err := v.identify(file); err != nil {
		return errors.Join(err, file.Close())
	} else if other {
		if err := file.Close(); err != nil {
			return err
		}
		return v.anew()
	}
	if err := v.readStamp(file); err != nil {
		return errors.Join(err, file.Close())
	}
	if v.proves() && v.countsRows() {
		if err := v.proveBytes(file); err != nil {
			return errors.Join(v.differs(err), file.Close())
		}
		if v.proved() {
			return errors.Join(v.leaveUnread(false), file.Close())
		}
	}
	if v.rowJSON != nil {
		return v.batches(file)
	}
	options := v.textOptions()
	text, err := textfile.New(file, options.Encoding, options.AnyBytes)
	if errors.Is(err, textfile.ErrKind) {
		return v.fault(err, true)
	}
	if err != nil {
		return err
	}
	defer text.Close()
	v.text = text
	if convert := v.converter(); convert != nil && !v.keepsAvro() {
		text.Convert(convert)
	}
	if v.size, err = text.Size(); err != nil {
		return err
	}
	if v.watch > 0 && !v.repeats && v.size > v.split.size { // it has grown since it rested
		v.final = false
	}
	if v.keepsAvro() {
		return v.readByRows(v.size, v.queueAvro)
	}
	form, whole, err := text.Form(options)
	var cells cellReader
	if err == nil {
		cells, err = v.cellReader(form)
	}
	if errors.Is(err, errNoHeader) {
		if v.suspect {
			return v.differs(errShort)
		}
		return v.leave(v.size, !v.final)
	}
	if err != nil {
		return v.fault(err, v.final || !whole)
	}
	v.rows = &rows{form: form, cells: cells, told: text.Told(), headers: v.headers}
	v.age.plain = text.Plain
	if err := v.resume(); errors.Is(err, errAnew) || errors.Is(err, errShort) {
		return v.differs(err)
	} else if err != nil {
		return v.fault(err, true)
	}
	if v.proves() && v.proved() {
		return v.leaveUnread(false)
	}
	rest, err := v.records()
	if errors.Is(err, textfile.ErrCut) {
		return v.fault(err, v.final)
	}
	if err != nil {
		return err
	}
	if text.Plain {
		v.size = v.at + int64(rest)
	}
	return v.leave(v.size, rest > 0)
}

// differs ends the visit of a file whose content is not the one that was read before, for errAnew or errShort. It
// returns any other error as it is.
func (v *visit) differs(why error) error {
	switch short := errors.Is(why, errShort); {
	case !short && !errors.Is(why, errAnew):
		return why
	case !v.proves():
		return v.anew()
	case short && !v.final && v.watch > 0: // it may be on its way to the same content
		return v.leaveUnread(true)
	}
	return v.replacedError()
}

// leaveUnread ends a visit that has queued nothing.
func (v *visit) leaveUnread(pending bool) error {
	v.at, v.line = v.split.from, v.split.fromLine
	if pending {
		v.digest = digest{}
	}
	return v.leave(v.size, pending)
}

// open opens the file, or a copy of it where it must lie here to be read.
func (v *visit) open() (_ textfile.File, free func(), err error) {
	v.copied = v.path
	if baseOf(v.disk) == "" || v.content != "parquet" {
		file, err := v.openSame()
		return file, func() {}, err
	}
	in, err := v.disk.Open(v.path)
	if err == nil {
		v.copied, free, err = fetched(in, v.path)
	}
	if err != nil {
		return nil, nil, err
	}
	file, err := os.Open(v.copied)
	if err != nil {
		free()
	}
	return file, free, err
}

// leave ends the visit. pending tells that the file has something that was not read.
func (v *visit) leave(size int64, pending bool) error {
	s := v.split
	mod, since, rests := int64(0), v.clock.Monotonic(), false
	if v.after != afterKeep {
		path := v.find(s)
		if info, err := v.disk.Stat(path); err == nil && info.Size() == size {
			mod, rests = info.ModTime().UnixNano(), v.rests(path, info, since)
		}
	}
	rest := settled
	if pending {
		rest = v.restNeeded()
	}
	v.mu.Lock()
	if v.at != s.from {
		s.before = v.before
	}
	if v.digest.n == 0 || !v.hasRecords() {
		v.digest = s.proof.queued
	}
	s.proof.queued = v.digest
	if v.at == 0 {
		s.proof.changed = false // there is nothing to compare
	}
	s.from, s.fromLine, s.size, s.mod, s.rests = v.at, v.line, size, mod, rests
	s.pending, s.since, s.rest = pending, since, rest
	s.queued = mod != 0 && mod != v.mod      // it was written meanwhile, and its size does not tell whether that was read
	if pending && v.watch == 0 && !v.final { // no listing will bring it back
		s.queued = s.visits < maxVisits
		if !s.queued {
			v.reportSkip(s.path, landing.BeingWritten)
		}
	}
	if s.queued {
		s.again = true
		v.todo = append(v.todo, task{split: s})
	}
	v.mu.Unlock()
	return v.put(chunk{split: s, at: v.at, line: v.line, before: s.before, last: true, pending: pending})
}

// hasRecords reports whether any record precedes the visit's position.
func (v *visit) hasRecords() bool {
	return v.at > 0 && (v.rows == nil || v.rows.form == nil || v.at > v.rows.form.Body)
}

// fault ends the visit of a file that cannot be read on; unless it counts, the rest of
// the file may still be on its way.
func (v *visit) fault(err error, counts bool) error {
	if errors.Is(err, sftp.ErrLost) {
		return err // it is no fault of the file
	}
	if v.suspect { // it could be read before
		if counts {
			return v.replacedError()
		}
		return v.leaveUnread(true)
	}
	if v.rows == nil {
		v.at, v.line = v.split.from, v.split.fromLine
	}
	if counts {
		v.mu.Lock()
		v.split.damaged = true
		v.mu.Unlock()
		if v.after == afterDelete {
			v.env.Log.Warn("files source: a damaged file is not deleted: replace or remove it", "path", v.split.path, "error", err)
		}
		if e := v.put(chunk{split: v.split, at: v.at, end: v.at, fault: err}); e != nil {
			return e
		}
	}
	return v.leave(v.size, !counts)
}

// resume goes to the first record that was not queued yet.
func (v *visit) resume() error {
	s, form := v.split, v.rows.form
	v.at, v.line = s.from, s.fromLine
	if v.proves() {
		if err := v.proveText(); err != nil {
			return err
		}
	}
	if v.at <= form.Body && s.proof.queued.n == 0 {
		v.at, v.line = form.Body, form.Lines
		return nil // Form left the text there
	}
	return v.compare()
}

// compare goes to where the last visit stopped, if what stands before is the same.
func (v *visit) compare() error {
	s := v.split
	n := int64(max(s.before.n, 1))
	if err := v.text.SeekTo(v.at - n); err != nil {
		return err
	}
	around := make([]byte, n+1)
	switch got, err := io.ReadFull(v.text, around); {
	case v.after != afterKeep && int64(got) < n && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)):
		return errAnew
	case err != nil && int64(got) < n:
		return err
	case s.before.n > 0 && endOf(around[:n]) != s.before:
		return errAnew
	case int64(got) == n || isEnd(around[n-1]) || isEnd(around[n]):
		return v.text.SeekTo(v.at)
	case s.before.n == 0 && s.again: // without a checksum, it may have had other content
		return errAnew
	}
	if s.before.n == 0 {
		return fmt.Errorf("what stands before byte %d is no end of a line: files must not be written anew", v.at)
	}
	// A line that was taken as whole, at the end of the file, was not. What plain text has there is a line, too.
	v.goesOn = v.rows.cells != nil || v.spaces
	v.env.Log.Warn("files source: a line goes on that was read when it had rested: files may grow by whole lines", "path", v.path, "offset", v.at)
	return v.text.SeekTo(v.at)
}

func isEnd(c byte) bool { return c == '\n' || c == '\r' }

// A mark tells whether some text is still the same: the checksum of its last n bytes.
type mark struct {
	n   int
	sum uint32
}

func endOf(text []byte) mark {
	text = text[max(len(text)-markBytes, 0):]
	return mark{len(text), crc32.ChecksumIEEE(text)}
}
