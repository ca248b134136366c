package migrate

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// The position of a files source counts the text of a file as the source reads it, and the lines of that text. Earlier
// releases counted something else:
//
//   - 0.1.0 counted the bytes of the file, and no lines. Such a position lacks the member text.
//   - Flows and SQL jobs at first read the unpacked bytes as lines, whatever their encoding, and even if they were one
//     JSON array. Such a position lacks the member decoded.
//
// Later releases finished such a file in the same way, and kept its position, so any checkpoint may have some.

// A SourceFile is what FilesPosition needs to know of the file of a position.
type SourceFile struct {
	Decodes bool // positions of this source have the member decoded
	MayGrow bool // the decoded offset of a finished file is worth opening it

	// Open returns the text, or else the unpacked bytes. It returns nil if the position is to keep its offset.
	Open func(decode bool) (*FileText, error)
}

// A FileText is an open SourceFile.
type FileText struct {
	io.ReadCloser
	Plain, Packed bool // the text is the file as it is; the file is compressed

	SeekTo  func(offset int64) error
	Decoded func(unpacked int64) (int64, error) // returns the offset in the text of one in the unpacked bytes
}

type filePosition struct {
	Next, Size, Line    int64
	Text, Decoded, Done bool
	Of                  int // with Sum: the length and the checksum of what precedes Next
	Sum                 uint32
}

// FilesPosition converts the position of a files source in one file. What is no position is returned as it is.
func FilesPosition(stored []byte, file SourceFile) ([]byte, error) {
	var p filePosition
	if json.Unmarshal(stored, &p) != nil || p.Next < 0 || !p.Text && p.Next > p.Size {
		return stored, nil
	}
	undecoded := !p.Text || file.Decodes && !p.Decoded
	var members map[string]any
	d := json.NewDecoder(bytes.NewReader(stored))
	d.UseNumber()
	if !undecoded && p.Line > 0 || d.Decode(&members) != nil || members == nil {
		return stored, nil
	}
	p.Done = p.Done || !p.Text && p.Next == p.Size
	if p.Next > 0 && (!p.Done || p.Line == 0 || file.MayGrow) {
		converted, err := p.inText(file, undecoded)
		if err == nil {
			p = converted
		} else if !p.Done { // the offset of a finished file matters only if it grows, and this one cannot be read
			return nil, err
		}
	}
	members["next"], members["line"], members["of"], members["sum"] = p.Next, max(p.Line, 1), p.Of, p.Sum
	members["text"], members["decoded"], members["done"] = true, file.Decodes, p.Done
	return json.Marshal(members)
}

// inText returns the position with the offset, the line and the checksum of the file's text.
func (p filePosition) inText(file SourceFile, undecoded bool) (filePosition, error) {
	text, err := file.Open(true)
	if text == nil {
		return p, err
	}
	defer text.Close()
	moves := undecoded && !text.Plain
	switch {
	case !p.Text && text.Packed:
		return p, errors.New("it is packed, and was read as if it were not")
	case !moves && p.Line > 0:
		return p, nil
	case moves:
		// A file that was written anew keeps its old checksum, by which the source notices that.
		if same, err := p.matchesBytes(file); !same {
			return p, err
		}
		if p.Next, err = text.Decoded(p.Next); err != nil {
			return p, err
		}
	}
	before := lineCounter{keep: p.Of}
	if err := text.SeekTo(0); err != nil {
		return p, err
	}
	if _, err := io.CopyN(&before, text, p.Next); err != nil && !errors.Is(err, io.EOF) { // the source reports a short file
		return p, err
	}
	p.Line = before.lines + 1
	if moves {
		p.Of, p.Sum = len(before.last), crc32.ChecksumIEEE(before.last)
	}
	return p, nil
}

// matchesBytes reports whether the unpacked bytes still have the position's checksum, if it has one.
func (p filePosition) matchesBytes(file SourceFile) (bool, error) {
	if p.Of <= 0 {
		return true, nil
	}
	raw, err := file.Open(false)
	if raw == nil {
		return false, err
	}
	defer raw.Close()
	before := lineCounter{keep: p.Of}
	if _, err := io.CopyN(&before, raw, p.Next); err != nil && !errors.Is(err, io.EOF) {
		return false, fmt.Errorf("reading its first %d bytes: %w", p.Next, err)
	}
	return crc32.ChecksumIEEE(before.last) == p.Sum, nil
}

// A lineCounter counts the lines that are written to it, and keeps the last bytes.
type lineCounter struct {
	keep  int
	lines int64
	last  []byte
}

func (c *lineCounter) Write(text []byte) (int, error) {
	c.lines += int64(bytes.Count(text, []byte("\n")))
	lastOf := func(b []byte) []byte { return b[max(len(b)-max(c.keep, 0), 0):] }
	c.last = lastOf(append(c.last, lastOf(text)...))
	return len(text), nil
}
