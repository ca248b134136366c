package driver

import (
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/formats/textfile"
)

// knownBy is how much text before a place tells that a file is the same.
const knownBy = 256

// A place is where reading stopped in a part; it lies in checkpoints.
type place struct {
	Next int64  `json:"next"`           // offset in the text behind the last record
	Line int64  `json:"line"`           // lines before it
	Of   int    `json:"of"`             // length of the text before it that Sum is of
	Sum  uint32 `json:"sum"`            // CRC-32
	Mod  int64  `json:"mod"`            // when the file was written last, microseconds
	File uint64 `json:"file,omitempty"` // the file's number on its disk
	Born int64  `json:"born,omitempty"` // when it was made, nanoseconds
	Done bool   `json:"done,omitempty"` // it was rotated and had nothing more
}

// placeBehind returns the place behind some text.
func placeBehind(before []byte, next, line, mod int64, file samefile.ID) place {
	return place{Next: next, Line: line, Of: len(before), Sum: crc32.ChecksumIEEE(before), Mod: mod, File: file.Number, Born: file.Born}
}

// A part is one file of a log.
type part struct {
	file   *os.File
	id     samefile.ID
	packed *textfile.Text // of one that was packed since; nil
	left   []byte         // of packed: text behind from that was read
	from   int64          // up to here it was read
	line   int64
	mod    int64         // when it was written last, before that
	opened int64         // the same, when it was opened
	recent []byte        // the text before from, up to knownBy
	first  []byte        // what it began with when it was opened
	cut    bool          // it was empty then, was written, copied and cut
	over   bool          // it was rotated: another one follows
	idle   time.Duration // when it had something new last
	held   int64         // offset behind the last whole line, with which a record may go on
	since  time.Duration // when that came
	long   bool          // from is within a record that is too long
	sent   bool          // what it had when it was rotated has been handed on, its last line too
	at     place         // up to here records were handed out; guarded by the reader's mu
}

// openPart opens a file from its beginning.
func openPart(path string) (*part, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	p := &part{file: f}
	p.id = samefile.OfOpen(f)
	if ext := filepath.Ext(path); slices.Contains(packings, ext) {
		if p.packed, err = textfile.Open(path, "", true); err != nil {
			f.Close()
			return nil, err
		}
	}
	p.mod = p.written()
	p.at.Mod, p.opened = p.mod, p.mod
	if p.packed == nil {
		p.first = make([]byte, knownBy)
		n, err := p.readAt(p.first, 0)
		if p.first = p.first[:n]; err != nil {
			f.Close()
			return nil, err
		}
	}
	return p, nil
}

func (p *part) close() {
	p.file.Close()
	if p.packed != nil {
		p.packed.Close()
	}
}

// written returns when the file was written last.
func (p *part) written() int64 {
	info, err := p.file.Stat()
	if err != nil {
		return 0
	}
	return info.ModTime().UnixMicro()
}

func (p *part) is(info os.FileInfo) bool {
	mine, err := p.file.Stat()
	return err == nil && os.SameFile(mine, info)
}

// readAt fills b from an offset, as far as there is text.
func (p *part) readAt(b []byte, at int64) (n int, err error) {
	if p.packed == nil {
		n, err = p.file.ReadAt(b, at)
	} else if err = p.packed.SeekTo(at); err == nil {
		n, err = io.ReadFull(p.packed, b)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return n, err
}

// take goes on at a place if the text before it is what it was.
func (p *part) take(at place) bool {
	before := make([]byte, at.Of)
	n, err := p.readAt(before, at.Next-int64(at.Of))
	if err != nil || n < at.Of || at.Of == 0 || crc32.ChecksumIEEE(before) != at.Sum {
		return false
	}
	at.Done, at.File, at.Born = false, p.id.Number, p.id.Born
	p.from, p.line, p.recent, p.at = at.Next, at.Line, before, at
	return true
}

// news returns the text behind from, up to most bytes. cut tells that the file has been cut, and
// perhaps written anew, since it was read.
func (p *part) news(most int) (text []byte, cut bool, err error) {
	if p.packed != nil { // it does not change
		if missing := most - len(p.left); missing > 0 {
			b := make([]byte, missing)
			n, err := p.readAt(b, p.from+int64(len(p.left)))
			if p.left = append(p.left, b[:n]...); err != nil {
				return nil, false, err
			}
		}
		return p.left, false, nil
	}
	info, err := p.file.Stat()
	if err != nil {
		return nil, false, err
	}
	if p.cut || info.Size() < max(p.from, int64(len(p.first))) || info.Size() == 0 && info.ModTime().UnixMicro() != p.mod {
		return nil, true, nil
	}
	if info.Size() == p.from && info.ModTime().UnixMicro() == p.mod {
		return nil, false, nil
	}
	if p.from == 0 {
		most = max(most, len(p.first))
	}
	b := make([]byte, len(p.recent)+min(most, int(info.Size()-p.from)))
	n, err := p.readAt(b, p.from-int64(len(p.recent)))
	if err != nil {
		return nil, false, err
	}
	if n < len(p.recent) || !bytes.Equal(b[:len(p.recent)], p.recent) || p.from == 0 && !bytes.HasPrefix(b, p.first) {
		return nil, true, nil
	}
	p.mod = info.ModTime().UnixMicro()
	return b[len(p.recent):n], false, nil
}

// pass goes on behind text that was taken.
func (p *part) pass(text []byte, lines int64) {
	p.left = p.left[min(len(text), len(p.left)):]
	p.from, p.line, p.recent = p.from+int64(len(text)), p.line+lines, tailOf(p.recent, text)
}

// tailOf returns the last bytes of two texts.
func tailOf(before, text []byte) []byte {
	if len(text) < knownBy {
		text = slices.Concat(before[max(0, len(before)+len(text)-knownBy):], text)
	}
	return bytes.Clone(text[max(0, len(text)-knownBy):])
}

var packings = []string{".gz", ".zst", ".bz2"}

// turned is what programs that rotate logs put into the names of older parts: app.log.1,
// app.log-20261224, app-20261224.log and app-2026-12-24T02-00-00.000.log.
var turned = regexp.MustCompile(`[.-]\d[\dT.:-]*$`)

// logOf returns the name of the log that a file is an older part of, as far as its name tells.
func logOf(path string) (name string, older bool) {
	name = path
	if ext := filepath.Ext(name); slices.Contains(packings, ext) {
		name, older = strings.TrimSuffix(name, ext), true
	}
	if short := turned.ReplaceAllString(name, ""); short != name && !strings.HasSuffix(short, "/") {
		return short, true
	}
	ext := filepath.Ext(name)
	stem := strings.TrimSuffix(name, ext)
	if short := turned.ReplaceAllString(stem, ""); short != stem && !strings.HasSuffix(short, "/") {
		return short + ext, true
	}
	return name, older
}

var numbered = regexp.MustCompile(`\.(\d{1,3})(\.[a-z]\w*)*$`)

// rotations returns the number in a name such as app.log.2.gz, which is higher for older files. It is 0 for a date.
func rotations(path string) (n int) {
	if m := numbered.FindStringSubmatch(path); m != nil {
		n, _ = strconv.Atoi(m[1])
	}
	return n
}

// olderParts returns the files that a log was before it was rotated, the oldest first.
func olderParts(log string) (out []string, err error) {
	type file struct {
		path string
		at   time.Time
	}
	list, err := os.ReadDir(filepath.Dir(log))
	if err != nil {
		return nil, err
	}
	var all []file
	for _, d := range list {
		path := filepath.Join(filepath.Dir(log), d.Name())
		if of, older := logOf(path); !older || of != log {
			continue
		}
		if ext := filepath.Ext(path); slices.Contains(packings, ext) {
			if _, err := os.Stat(strings.TrimSuffix(path, ext)); err == nil {
				continue // it is being packed
			}
		}
		info, err := d.Info()
		if err != nil {
			return nil, errMoving
		}
		if info.Mode().IsRegular() {
			all = append(all, file{path, info.ModTime()})
		}
	}
	slices.SortStableFunc(all, func(a, b file) int { return cmp.Or(a.at.Compare(b.at), rotations(b.path)-rotations(a.path)) })
	for _, f := range all {
		out = append(out, f.path)
	}
	return out, nil
}

// errMoving says that a log was being rotated when it was looked at.
var errMoving = errors.New("it is being rotated")

// A family is all files of a log, opened at one moment.
type family struct {
	now   *part   // nil: there is none
	older []*part // the oldest first
	order []*part // older as it was opened, before any was taken
}

// openAll opens all files of a log. The error is errMoving if one got another name meanwhile.
func openAll(log string) (f family, err error) {
	defer func() {
		if err != nil {
			f.close()
		}
	}()
	if f.now, err = openPart(log); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	names, err := olderParts(log)
	if err != nil {
		return f, err
	}
	for _, n := range names {
		p, err := openPart(n)
		if errors.Is(err, fs.ErrNotExist) {
			return f, errMoving
		}
		if err != nil {
			return f, err
		}
		f.older, f.order = append(f.older, p), append(f.order, p)
	}
	again, err := olderParts(log)
	if err != nil {
		return f, err
	}
	if !slices.Equal(names, again) || f.now != nil && !f.now.named(log) || f.now == nil && exists(log) {
		return f, errMoving
	}
	for i, n := range names {
		if !f.older[i].named(n) {
			return f, errMoving
		}
	}
	return f, nil
}

// take removes a part from the family, which is then not closed with it.
func (f *family) take(p *part) {
	if f.now == p {
		f.now = nil
	}
	f.older = slices.DeleteFunc(f.older, func(x *part) bool { return x == p })
}

// found returns the part that has a place: the file that had it, else the newest one. Logs may begin alike.
func (f *family) found(at place) *part {
	all := slices.Clone(f.older)
	slices.Reverse(all)
	if f.now != nil && at.File == 0 {
		all = slices.Insert(all, 0, f.now)
	} else if f.now != nil {
		all = append(all, f.now)
	}
	slices.SortStableFunc(all, func(a, b *part) int {
		switch {
		case (a.id.Number == at.File) == (b.id.Number == at.File):
			return 0
		case a.id.Number == at.File:
			return -1
		}
		return 1
	})
	for _, p := range all {
		if p.take(at) {
			return p
		}
	}
	return nil
}

func (f *family) close() {
	for _, p := range append(f.older, f.now) {
		if p != nil {
			p.close()
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// named reports whether a part has a name now.
func (p *part) named(path string) bool {
	info, err := os.Stat(path)
	return err == nil && p.is(info)
}
