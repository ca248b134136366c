package textfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// A Scanner yields the records of a text, one after the other.
type Scanner struct {
	Form *Form

	text    *Text
	options Options
	buf     []byte
	rest    []byte // of buf
	end     bool   // rest is all that is left
	line    int64  // lines before rest
	current int64  // the line on which the last record starts
}

const maxRecordBytes = 256 << 20

// Scan returns a scanner of the records of t.
func (t *Text) Scan(o Options) (*Scanner, error) {
	form, _, err := t.Form(o)
	if err != nil {
		return nil, err
	}
	return &Scanner{Form: form, text: t, options: o, line: form.Lines}, nil
}

// ScanFile calls read with a scanner of a local file.
func ScanFile(path string, o Options, read func(*Scanner) error) error {
	t, err := Open(path, o.Encoding, false)
	if err != nil {
		return err
	}
	defer t.Close()
	s, err := t.Scan(o)
	if err != nil {
		return err
	}
	return read(s)
}

// ErrStop ends Each without an error.
var ErrStop = errors.New("no more records are wanted")

// Each calls visit with each record, which has no line end and is valid during the call. It skips the blank lines of
// JSON. The first error ends it.
func (s *Scanner) Each(ctx context.Context, visit func(record []byte) error) error {
	for n := 0; n%1024 != 0 || ctx.Err() == nil; n++ {
		record, err := s.next()
		switch {
		case err == io.EOF: //nolint:errorlint // the error of a conversion may wrap it
			return nil
		case err != nil:
			return err
		case s.options.JSON != Lines && len(bytes.TrimSpace(record)) == 0:
			continue
		case s.text.Told() && bytes.Contains(record, []byte("\ufffd")):
			return s.Locate(fmt.Errorf("the text is not in the encoding %s", s.options.Encoding))
		}
		switch err := visit(record); {
		case err == nil:
		case errors.Is(err, ErrStop):
			return nil
		case !utf8.Valid(record):
			return s.Locate(s.options.withEncodingCure(err))
		default:
			return s.Locate(err)
		}
	}
	return ctx.Err()
}

// Locate adds the place of the current record to an error.
func (s *Scanner) Locate(err error) error {
	if s.text.convert != nil {
		return fmt.Errorf("record %d: %w", s.current, err)
	}
	return fmt.Errorf("line %d: %w", s.current, err)
}

func (s *Scanner) next() (record []byte, err error) {
	for {
		if n := s.Form.Record(s.rest, s.end); n > 0 {
			record, s.current = s.rest[:n], s.line+1
			s.rest = s.rest[n:]
			s.line += int64(bytes.Count(record, []byte{s.Form.End}))
			return s.Form.Trim(record), nil
		}
		switch {
		case s.end:
			return nil, io.EOF
		case len(s.rest) > maxRecordBytes:
			return nil, fmt.Errorf("line %d: it has more than %d bytes, or its quote is not closed", s.line+1, maxRecordBytes)
		}
		if len(s.rest) > len(s.buf)/2 || s.buf == nil {
			s.buf = make([]byte, max(sampleBytes, 2*len(s.buf)))
		}
		held := copy(s.buf, s.rest)
		n, err := io.ReadFull(s.text, s.buf[held:])
		s.rest = s.buf[:held+n]
		if s.end = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); err != nil && !s.end {
			return nil, err
		}
	}
}
