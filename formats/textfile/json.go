package textfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/weirstream/weir/internal/jsonscan"
)

// A Framing says how the JSON objects of a text are told apart. If they are not one on each line, the text is converted
// to such lines, which offsets and line numbers then count.
type Framing uint8

// The framings.
const (
	// Lines takes each line for a record.
	Lines Framing = iota
	// ByFirstValue also reads arrays of objects, and objects that span or share lines, if the text starts that way. The
	// result does not change when a file grows.
	ByFirstValue
	// BySample looks at more values than the first. It is for readers that stop at a bad record.
	BySample
)

var (
	arrayStart  = regexp.MustCompile(`^\[\s*(\{|\]|$)`)
	objectStart = regexp.MustCompile(`^\{[ \t]*[\r\n]`)
)

// isDocument reports whether a text needs the conversion. JSON Lines that start with a bad record do not.
func (f Framing) isDocument(sample []byte, whole bool) bool {
	if f == Lines {
		return false
	}
	sample = sample[jsonscan.Start(sample):]
	for d := json.NewDecoder(bytes.NewReader(sample)); ; {
		text := bytes.TrimLeft(sample[d.InputOffset():], " \t\r\n")
		var value json.RawMessage
		err := d.Decode(&value)
		after := bytes.TrimLeft(text[len(value):], " \t")
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF):
			return arrayStart.Match(text) || objectStart.Match(text) || !whole && bytes.Count(text, []byte("\n")) > 2
		case err != nil:
			return f == BySample && (arrayStart.Match(text) || objectStart.Match(text))
		case value[0] != '{':
			return arrayStart.Match(value) && !bytes.HasPrefix(bytes.TrimSpace(after), []byte("{"))
		case bytes.Contains(value, []byte("\n")), bytes.HasPrefix(after, []byte("{")):
			return true
		case f == ByFirstValue:
			return false
		case len(after) > 0 && !isEnd(after[0]):
			return true
		}
	}
}

// JSONArray returns the conversion of a text that is exactly one array, with elements of any type.
func JSONArray() Conversion { return jsonConversion(false) }

func jsonConversion(sequence bool) Conversion {
	return func(in io.Reader) (io.Reader, func(), error) {
		return &arrayLines{in: in, sequence: sequence}, func() {}, nil
	}
}

func isEnd(c byte) bool { return c == '\n' || c == '\r' }

// arrayLines turns one JSON array into a line for each element, in constant memory. It only finds where elements end,
// so an invalid element is a bad record like an invalid line.
type arrayLines struct {
	in       io.Reader
	sequence bool // the text may have several arrays, and objects outside of arrays
	out      bytes.Buffer
	err      error
	offset   int64 // of the next byte, or of the one that caused err

	depth    int  // of brackets and braces; 1 between the elements
	bare     bool // the element is an object outside of an array
	stray    bool // within other text outside of an array, which becomes a bad record
	closed   bool // the array has ended
	element  bool // an element has begun
	comma    bool // the array has had a comma
	inString bool
	escaped  bool
}

func (a *arrayLines) Read(p []byte) (int, error) {
	for a.out.Len() == 0 && len(p) > 0 && a.err == nil {
		n, err := a.in.Read(p)
		a.out.Reset()
		out := a.out.AvailableBuffer()
		for i := 0; i < n && a.err == nil; i++ {
			out = a.convert(out, p[i])
			if a.err == nil {
				a.offset++
			}
		}
		a.out.Write(out)
		if errors.Is(err, io.EOF) && a.bare {
			err = errors.New("the JSON object does not end: the file is cut off, or still being written")
		} else if errors.Is(err, io.EOF) && a.depth > 0 || errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the JSON array does not end: the file is cut off, or still being written")
		}
		a.err = cmp.Or(a.err, err)
	}
	if a.out.Len() > 0 {
		return a.out.Read(p)
	}
	if a.err == nil || errors.Is(a.err, io.EOF) {
		return 0, a.err
	}
	return 0, &OffsetError{a.offset, a.err}
}

// An OffsetError is a fault at a byte of a file's text before its conversion to lines.
type OffsetError struct {
	Offset int64
	err    error
}

func (e *OffsetError) Error() string { return fmt.Sprintf("at byte %d: %v", e.Offset, e.err) }
func (e *OffsetError) Unwrap() error { return e.err }

func (a *arrayLines) convert(out []byte, c byte) []byte {
	if a.stray && (c <= ' ' || c == '{' || c == '[') {
		out, a.stray = append(out, '\n'), false
	}
	switch {
	case a.inString && isEnd(c):
		a.err = errors.New("a JSON string has an unescaped line break")
	case a.inString:
		a.inString, a.escaped = a.escaped || c != '"', !a.escaped && c == '\\'
		return append(out, c)
	case c == ' ' || c == '\t' || isEnd(c):
		if a.element {
			return append(out, ' ')
		}
	case a.sequence && a.depth == 0 && c == '{':
		a.depth, a.bare, a.element = 2, true, true
		return append(out, c)
	case a.bare && a.depth == 2 && (c == '}' || c == ']'):
		a.depth, a.bare, a.element = 0, false, false
		return append(out, c, '\n')
	case a.sequence && a.depth == 0 && c != '[':
		a.stray = true
		return append(out, c)
	case a.closed && !a.sequence:
		a.err = errors.New("text follows the JSON array: use format: json for one value per line")
	case a.depth == 0 && c == '[':
		a.depth, a.comma = 1, false
	case a.depth == 0:
		a.err = errors.New("the file is not a JSON array: use format: json for one object per line")
	case a.depth == 1 && (c == '}' || !a.element && (c == ',' || c == ']' && a.comma)):
		a.err = fmt.Errorf("the JSON array has an unexpected %q", c)
	case a.depth == 1 && (c == ',' || c == ']'):
		a.element, a.comma, a.closed = false, true, c == ']'
		if a.closed {
			a.depth = 0
		}
		return append(out, '\n')
	default:
		a.element, a.inString = true, c == '"'
		switch c {
		case '[', '{':
			a.depth++
		case ']', '}':
			a.depth--
		}
		return append(out, c)
	}
	return out
}
