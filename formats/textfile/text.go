package textfile

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding"

	"github.com/weirstream/weir/formats/sheet"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/jsonscan"
)

// ErrCut reports that packed data end in the middle: the file is still being written,
// or was cut off.
var ErrCut = errors.New("its packed data end in the middle: it is cut off, or still being written")

// ErrKind reports that a file is of another kind.
var ErrKind = errors.New("it is no text")

const markBytes = 1 << 10 // that tell a file's kind

// A Text is the text of one file in UTF-8.
type Text struct {
	// Plain tells that the text is the file as it is: offsets are the file's.
	Plain bool
	// Packed tells that the file is compressed.
	Packed bool

	file    File
	bytes   bool              // the text may be anything
	told    encoding.Encoding // by the user; nil: none
	packing *packing          // nil: none
	convert Conversion        // of what is no text
	sheet   string            // of a workbook
	in      io.Reader         // of a text that is not plain
	free    func()
	at      int64 // offset that Read is at
	limit   int64 // of the unpacked bytes that are read; 0: none
}

// A File is what a text is read from.
type File interface {
	io.ReadSeekCloser
	io.ReaderAt
	Stat() (fs.FileInfo, error)
}

// Open opens a file of this machine; see New.
func Open(path, encoding string, anyBytes bool) (*Text, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return New(f, encoding, anyBytes)
}

// FromBytes is New for the content of a file.
func FromBytes(content []byte, encoding string) (*Text, error) {
	return New(memoryFile{bytes.NewReader(content)}, encoding, false)
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error               { return nil }
func (memoryFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }

// New returns the text of a file, which it closes, also where it fails. encoding names what its text is in
// where no byte-order mark says so, "" for UTF-8. With anyBytes the text is not decoded and may be anything.
func New(file File, encoding string, anyBytes bool) (*Text, error) {
	t := &Text{file: file, bytes: anyBytes}
	var err error
	if t.told, err = charset.Named(encoding); err != nil {
		t.file.Close()
		return nil, err
	}
	head := make([]byte, markBytes)
	n, err := t.file.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		t.file.Close()
		return nil, err
	}
	head = head[:n]
	if t.packing, err = packingOf(head); err != nil && !anyBytes {
		t.file.Close()
		return nil, err
	}
	if t.bytes && t.Workbook() {
		t.packing = nil
	}
	t.Packed = t.packing != nil
	enc, _ := t.encodingOf(head)
	t.Plain = !t.Packed && enc == nil
	return t, nil
}

// A Conversion makes text of what a file holds. free is called when nobody reads on.
type Conversion func(in io.Reader) (text io.Reader, free func(), err error)

// Convert lets the text be what a conversion makes of the file, unpacked and in UTF-8.
func (t *Text) Convert(c Conversion) { t.convert, t.Plain = c, false }

// Workbook reports that the text is the cells of a workbook's sheet.
func (t *Text) Workbook() bool { return t.packing != nil && t.packing.workbook }

// A broken error says that a conversion cannot go on, as where a file is not whole.
type broken struct{ error }

func (broken) Is(target error) bool { return target == ErrCut }

func (b broken) Unwrap() error { return b.error }

// A packing is a compression, or another kind of file that begins with mark.
type packing struct {
	mark string
	open func(io.Reader) (io.Reader, func(), error)
	what string // of a file that holds no text

	workbook bool
}

var packings = []packing{
	{mark: "\x1f\x8b", open: func(r io.Reader) (io.Reader, func(), error) {
		z, err := gzip.NewReader(r)
		return z, func() {}, err
	}},
	{mark: "\x28\xb5\x2f\xfd", open: func(r io.Reader) (io.Reader, func(), error) {
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, nil, err
		}
		return z, z.Close, nil
	}},
	{mark: "BZh", open: func(r io.Reader) (io.Reader, func(), error) { return bzip2.NewReader(r), func() {}, nil }},
	{mark: "PK\x03\x04", workbook: true},
	{mark: "\xd0\xcf\x11\xe0", what: "an Excel workbook of the old kind, or one with a password: save it as .xlsx or CSV"},
	{mark: "\xfd7zXZ\x00", what: "packed with xz: unpack it, or use gzip or zstd"},
	{mark: "PAR1", what: "a Parquet file"},
}

func packingOf(head []byte) (*packing, error) {
	for i := range packings {
		if p := &packings[i]; bytes.HasPrefix(head, []byte(p.mark)) {
			if p.open == nil && !p.workbook {
				return nil, fmt.Errorf("%w but %s", ErrKind, p.what)
			}
			if p.mark == "BZh" && (len(head) < 10 || string(head[4:10]) != "1AY&SY") {
				continue
			}
			return p, nil
		}
	}
	return nil, nil
}

// encodingOf is charset.Of for the first bytes of the text. A text of any bytes has no mark.
func (t *Text) encodingOf(head []byte) (e encoding.Encoding, mark int) {
	if t.bytes {
		return nil, 0
	}
	return charset.Of(head, t.told)
}

// IsJSON reports whether the text starts as a JSON object or array does.
func (t *Text) IsJSON() (bool, error) {
	if t.Workbook() {
		return false, nil
	}
	head, err := io.ReadAll(io.LimitReader(t, 4<<10))
	head = head[jsonscan.Start(head):]
	return len(head) > 0 && (head[0] == '{' || head[0] == '['), err
}

// Told reports whether the user named the encoding that the text is decoded from.
func (t *Text) Told() bool { return t.told != nil && !t.Plain }

// restart begins to decode anew.
func (t *Text) restart() error {
	t.release()
	t.at = 0
	if _, err := t.file.Seek(0, io.SeekStart); err != nil || t.Plain {
		return err
	}
	in := io.Reader(t.file)
	if t.Workbook() {
		in, free, err := sheet.CSV(in, t.sheet)
		if err != nil {
			return broken{err}
		}
		t.in, t.free = in, free
		return nil
	}
	if t.packing != nil {
		var err error
		if in, t.free, err = t.packing.open(in); err != nil {
			return t.cut(err)
		}
	}
	if t.limit > 0 {
		in = io.LimitReader(in, t.limit)
	}
	b := bufio.NewReaderSize(in, 64<<10)
	head, err := b.Peek(markBytes)
	if err != nil && !errors.Is(err, io.EOF) && len(head) == 0 {
		return t.cut(err)
	}
	t.in = b
	e, mark := t.encodingOf(head)
	if e != nil || t.convert != nil { // the offsets of unconverted UTF-8 count its mark, and Form skips it
		if _, err := b.Discard(mark); err != nil {
			return err
		}
	}
	if e != nil {
		t.in = e.NewDecoder().Reader(b)
	}
	if t.convert == nil {
		return nil
	}
	unpacked := t.free
	text, free, err := t.convert(t.in)
	if err != nil {
		return broken{err}
	}
	t.in, t.free = text, func() {
		free()
		if unpacked != nil {
			unpacked()
		}
	}
	return nil
}

func (t *Text) release() {
	if t.free != nil {
		t.free()
	}
	t.free, t.in = nil, nil
}

// cut tells data that end too early from other errors.
func (t *Text) cut(err error) error {
	if t.convert != nil || t.Workbook() {
		return broken{err}
	}
	if t.Packed && (errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)) {
		return ErrCut
	}
	return err
}

// SeekTo makes offset the place that is read next.
func (t *Text) SeekTo(offset int64) error {
	if t.Plain {
		t.at = offset
		return nil
	}
	if t.in == nil || offset < t.at {
		if err := t.restart(); err != nil {
			return err
		}
	}
	n, err := io.CopyN(io.Discard, t.in, offset-t.at)
	t.at += n
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("its text has %d bytes and had more than %d before: files must not change", t.at, offset)
	}
	if err != nil {
		return t.cut(err)
	}
	return nil
}

// Read reads on. At the end it returns io.EOF; a plain text may have more later.
func (t *Text) Read(p []byte) (n int, err error) {
	if t.Plain {
		n, err = t.file.ReadAt(p, t.at)
		if n > 0 && errors.Is(err, io.EOF) {
			err = nil
		}
		t.at += int64(n)
		return n, err
	}
	if t.in == nil {
		if err := t.restart(); err != nil {
			return 0, err
		}
	}
	n, err = t.in.Read(p)
	t.at += int64(n)
	if err != nil && err != io.EOF { //nolint:errorlint // an error of a conversion that wraps io.EOF is not the end of the text
		err = t.cut(err)
	}
	return n, err
}

// Decoded returns the offset in the text of what is at byte raw of the unpacked file. Within JSON that is converted to
// lines, it is the start of the first value that does not end before that byte. SeekTo must follow.
func (t *Text) Decoded(raw int64) (int64, error) {
	if t.Plain || raw == 0 {
		return raw, nil
	}
	t.release()
	t.limit = raw
	var at int64
	lines := bufio.NewReader(t)
	rest, err := lines.ReadBytes('\n')
	for ; err == nil; rest, err = lines.ReadBytes('\n') {
		at += int64(len(rest))
	}
	t.release()
	t.limit = 0
	switch {
	case !errors.Is(err, io.EOF) && !errors.Is(err, ErrCut):
		return 0, err
	case t.convert != nil && !json.Valid(rest):
		return at, nil
	case t.convert == nil && !bytes.HasSuffix(rest, []byte("\ufffd")): // that is half of a line break in UTF-16
		return at + int64(len(rest)), nil
	}
	if err := t.SeekTo(at); err != nil {
		return 0, err
	}
	line, err := bufio.NewReader(t).ReadBytes('\n')
	if errors.Is(err, io.EOF) || errors.Is(err, ErrCut) {
		err = nil
	}
	return at + int64(len(line)), err
}

// Size returns the bytes that the file has now.
func (t *Text) Size() (int64, error) {
	info, err := t.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Written returns when the file was last written.
func (t *Text) Written() (time.Time, error) {
	info, err := t.file.Stat()
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// Close closes the file.
func (t *Text) Close() error {
	t.release()
	return t.file.Close()
}
