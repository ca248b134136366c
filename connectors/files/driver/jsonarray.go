package driver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
)

const jsonArray = "json_array"

// arrayLines turns one JSON array into a line for each element, in constant memory. It only finds where elements end,
// so an invalid element is a bad record like an invalid line.
type arrayLines struct {
	in     io.Reader
	err    error
	offset int64 // of the next byte, or of the one that caused err

	depth    int  // of brackets and braces; 1 between the elements
	closed   bool // the array has ended
	element  bool // an element has begun
	comma    bool // the array has had a comma
	inString bool
	escaped  bool
}

// Read converts in place: no byte becomes more than one.
func (a *arrayLines) Read(p []byte) (int, error) {
	out := p[:0]
	for len(out) == 0 && len(p) > 0 && a.err == nil {
		n, err := a.in.Read(p)
		for i := 0; i < n && a.err == nil; i++ {
			out = a.convert(out, p[i])
			if a.err == nil {
				a.offset++
			}
		}
		if errors.Is(err, io.EOF) && a.depth > 0 || errors.Is(err, io.ErrUnexpectedEOF) {
			err = errors.New("the JSON array does not end: the file is cut off, or still being written")
		}
		a.err = cmp.Or(a.err, err)
	}
	if len(out) > 0 {
		return len(out), nil
	}
	if a.err == nil || errors.Is(a.err, io.EOF) {
		return 0, a.err
	}
	return 0, &offsetError{a.offset, a.err}
}

// An offsetError is a fault at a byte of a file's text before its conversion to lines.
type offsetError struct {
	offset int64
	err    error
}

func (e *offsetError) Error() string { return fmt.Sprintf("at byte %d: %v", e.offset, e.err) }
func (e *offsetError) Unwrap() error { return e.err }

func (a *arrayLines) convert(out []byte, c byte) []byte {
	switch {
	case a.inString && isEnd(c):
		a.err = errors.New("a string in the JSON array has an unescaped line break")
	case a.inString:
		a.inString, a.escaped = a.escaped || c != '"', !a.escaped && c == '\\'
		return append(out, c)
	case c == ' ' || c == '\t' || isEnd(c):
		if a.element {
			return append(out, ' ')
		}
	case a.closed:
		a.err = errors.New("text follows the JSON array: use format: json for one value per line")
	case a.depth == 0 && c == '[':
		a.depth = 1
	case a.depth == 0:
		if strings.IndexByte("\ufeff", c) < 0 {
			a.err = errors.New("the file is not a JSON array: use format: json for one object per line")
		}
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
