package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// A Scanner yields the records of a text, one after the other.
type Scanner struct {
	Form *Form

	text *Text
	max  int // bytes of a record
	buf  []byte
	rest []byte // of buf
	end  bool   // rest is all that is left
	line int64  // lines before rest
}

// Scan returns a scanner of the records of t from the first one on, each of at most
// most bytes.
func (t *Text) Scan(o Options, most int) (*Scanner, error) {
	form, _, err := t.Form(o)
	if err != nil {
		return nil, err
	}
	return &Scanner{Form: form, text: t, max: most, line: form.Lines}, nil
}

// Next returns the next record without its line end, and its line. It is valid until
// the next call. The error is io.EOF at the end.
func (s *Scanner) Next() (record []byte, line int64, err error) {
	for {
		if n := s.Form.Record(s.rest, s.end); n > 0 {
			record, line = s.rest[:n], s.line+1
			s.rest = s.rest[n:]
			s.line += int64(bytes.Count(record, []byte{s.Form.End}))
			return s.Form.Trim(record), line, nil
		}
		switch {
		case s.end:
			return nil, 0, io.EOF
		case len(s.rest) > s.max:
			return nil, 0, fmt.Errorf("line %d: it has more than %d bytes, or its quote is not closed", s.line+1, s.max)
		}
		if len(s.rest) > len(s.buf)/2 || s.buf == nil {
			s.buf = make([]byte, max(sampleBytes, 2*len(s.buf)))
		}
		held := copy(s.buf, s.rest)
		n, err := io.ReadFull(s.text, s.buf[held:])
		s.rest = s.buf[:held+n]
		if s.end = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); err != nil && !s.end {
			return nil, 0, err
		}
	}
}
