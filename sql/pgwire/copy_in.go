package pgwire

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"database/sql/driver"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/sql"
)

// copyIn runs COPY … FROM STDIN.
func (c *conn) copyIn(ctx context.Context, text, options string, out *answer) error {
	format, err := copyOptions(options)
	if err != nil {
		return err
	}
	if err := c.engine.admit(ctx, c.server.scheduler.heavy); err != nil {
		return err
	}
	c.fast.writing = true
	return c.sql.Load(ctx, text, func(cols []sql.Column, add func(...driver.Value) error) error {
		c.Send(&pgproto3.CopyInResponse{OverallFormat: byte(format.code()), ColumnFormatCodes: slices.Repeat([]uint16{format.code()}, len(cols))})
		if err := c.Flush(); err != nil {
			return err
		}
		r := &copyReader{copyFormat: format, types: c.types, in: bufio.NewReader(&copyStream{c: c})}
		return r.read(ctx, cols, add)
	}, out)
}

// A copyStream is the data of a client's CopyData messages. Only CopyDone ends it without an error.
type copyStream struct {
	c    *conn
	data []byte
	err  error
}

func (s *copyStream) Read(p []byte) (int, error) {
	for len(s.data) == 0 && s.err == nil {
		m, err := s.c.Receive()
		if err != nil {
			s.c.lost, s.err = err, faultf("08006", "the connection was lost during COPY: %v", err)
			break
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			s.data = m.Data
		case *pgproto3.CopyDone:
			s.err = io.EOF
		case *pgproto3.CopyFail:
			s.err = faultf("57014", "the client aborted COPY: %s", m.Message)
		case *pgproto3.Flush, *pgproto3.Sync: // drivers send them before they know that it is a COPY
		default:
			s.err = faultf("08P01", "a message of type %T came during COPY", m)
		}
	}
	n := copy(p, s.data)
	s.data = s.data[n:]
	return n, s.err
}

// A copyReader parses the rows of COPY FROM. Its methods that read a row return io.EOF after the last.
type copyReader struct {
	*copyFormat
	types *pgtype.Map
	in    *bufio.Reader
}

var errLongRow = faultf("54000", "a row of COPY may have at most %d MiB", maxMessage>>20)

func (r *copyReader) read(ctx context.Context, cols []sql.Column, add func(...driver.Value) error) error {
	next := r.textRow
	if r.binary {
		if err := r.binaryHeader(); err != nil {
			return err
		}
		next = r.binaryRow
	}
	row := make([]driver.Value, len(cols))
	for line := 1; ctx.Err() == nil; line++ {
		fields, err := next()
		switch {
		case errors.Is(err, io.EOF):
			extra, err := io.Copy(io.Discard, r.in)
			if extra > 0 {
				return faultf("22P04", "line %d of COPY marks the end, but more data follows", line)
			}
			return err
		case err != nil:
			return fmt.Errorf("line %d of COPY: %w", line, err)
		case r.header && line == 1:
			continue
		case len(fields) != len(cols):
			return faultf("22P04", "line %d of COPY has %d values for %d columns", line, len(fields), len(cols))
		}
		for i, field := range fields {
			if row[i], err = r.value(cols[i].Type, field); err != nil {
				return faultf("22P02", "line %d of COPY, column %s: %v", line, cols[i].Name, err)
			}
		}
		if err := add(row...); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// value converts a field for a sql.RowReader. A list may be JSON or one of PostgreSQL's arrays.
func (r *copyReader) value(of string, field []byte) (driver.Value, error) {
	oid := oidOf(of)
	if oid == pgtype.UUIDOID && (!r.binary || len(field) != 16) { // the column is described as text, and may be sent so
		oid = pgtype.TextOID
	}
	if strings.HasSuffix(of, "]") && len(field) > 0 && r.binary && field[0] == 0 {
		if oid = listOID(of); oid == 0 {
			return nil, fmt.Errorf("a value of type %s must be sent as JSON", of)
		}
	} else if strings.HasSuffix(of, "]") && bytes.HasPrefix(field, []byte("{")) {
		oid = cmp.Or(listOID(of), pgtype.TextArrayOID)
	}
	v, err := decode(r.types, oid, int16(r.code()), field)
	if list, ok := v.(sql.List); ok {
		text, err := json.Marshal(list.Values)
		return string(text), err
	}
	return v, err
}

// take reads bytes that must be there.
func (r *copyReader) take(n int) ([]byte, error) {
	data := make([]byte, n)
	_, err := io.ReadFull(r.in, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = faultf("22P04", "the binary data of COPY ends too early")
	}
	return data, err
}

func (r *copyReader) binaryHeader() error {
	header, err := r.take(len(binarySignature) + 8)
	if err != nil {
		return err
	}
	rest, ok := bytes.CutPrefix(header, []byte(binarySignature))
	extension := binary.BigEndian.Uint32(rest[4:])
	if !ok || binary.BigEndian.Uint16(rest) != 0 || extension > maxMessage {
		return faultf("22P04", "the data of COPY does not begin with the header of the binary format")
	}
	_, err = r.take(int(extension))
	return err
}

func (r *copyReader) binaryRow() ([][]byte, error) {
	if _, err := r.in.Peek(1); err != nil { // some drivers leave out the trailer
		return nil, err
	}
	head, err := r.take(2)
	if err != nil {
		return nil, err
	}
	count := binary.BigEndian.Uint16(head)
	if int16(count) == -1 {
		return nil, io.EOF
	}
	fields, total := make([][]byte, count), 0
	for i := range fields {
		if head, err = r.take(4); err != nil {
			return nil, err
		}
		size := binary.BigEndian.Uint32(head)
		if int32(size) == -1 {
			continue
		}
		if total += int(size); total > maxMessage {
			return nil, errLongRow
		}
		if fields[i], err = r.take(int(size)); err != nil {
			return nil, err
		}
	}
	return fields, nil
}

// accept consumes the next byte if it is one of some.
func (r *copyReader) accept(set string) (byte, bool) {
	next, err := r.in.Peek(1) // an error comes again at the next read
	if err != nil || strings.IndexByte(set, next[0]) < 0 {
		return 0, false
	}
	b, _ := r.in.ReadByte()
	return b, true
}

// maxFields is the most columns that the protocol can count.
const maxFields = 1 << 16

// textRow reads a row of the text or CSV format.
func (r *copyReader) textRow() (fields [][]byte, err error) {
	if _, err := r.in.Peek(1); err != nil {
		return nil, err
	}
	for room := maxMessage; len(fields) < maxFields; {
		field, quoted, last, err := r.field(room)
		room -= len(field)
		switch {
		case err != nil:
			return nil, err
		case !quoted && last && fields == nil && string(field) == `\.`:
			return nil, io.EOF
		case !quoted && string(field) == r.null:
			field = nil
		case !r.csv:
			field = unescape(field)
		}
		if fields = append(fields, field); last {
			return fields, nil
		}
	}
	return nil, faultf("22P04", "it has too many values")
}

// field reads up to a delimiter or the end of the line. It removes the quotes of CSV, and leaves backslashes.
func (r *copyReader) field(room int) (field []byte, quoted, last bool, err error) {
	field = []byte{}
	inQuotes, escaped := false, false
	for len(field) <= room {
		b, err := r.in.ReadByte()
		switch {
		case errors.Is(err, io.EOF) && inQuotes:
			return nil, false, false, faultf("22P04", "a quoted value is not closed")
		case errors.Is(err, io.EOF):
			return field, quoted, true, nil
		case err != nil:
			return nil, false, false, err
		case inQuotes && b == r.escape[0]:
			if literal, ok := r.accept(r.quote + r.escape); ok {
				b, escaped = literal, true
			}
		}
		switch {
		case escaped:
			escaped = false
		case r.csv && b == r.quote[0]:
			inQuotes, quoted = !inQuotes, true
			continue
		case inQuotes:
		case !r.csv && b == '\\':
			escaped = true
		case b == '\r':
			r.accept("\n")
			return field, quoted, true, nil
		case b == '\n', b == r.delimiter[0]:
			return field, quoted, b == '\n', nil
		}
		field = append(field, b)
	}
	return nil, false, false, errLongRow
}

// unescape resolves the backslashes of the text format, in place.
func unescape(field []byte) []byte {
	out := field[:0]
	for i := 0; i < len(field); i++ {
		b := field[i]
		if b == '\\' && i+1 < len(field) {
			i++
			b = field[i]
			if k := strings.IndexByte("bfnrtv", b); k >= 0 {
				b = "\b\f\n\r\t\v"[k]
			} else if v, n := leadingDigits(field[i:], 8, 3); n > 0 {
				b, i = v, i+n-1
			} else if v, n := leadingDigits(field[i+1:], 16, 2); b == 'x' && n > 0 {
				b, i = v, i+n
			}
		}
		out = append(out, b)
	}
	return out
}

// leadingDigits reads a number of at most some digits, and returns how many it has.
func leadingDigits(text []byte, base, most int) (value byte, n int) {
	for ; n < min(most, len(text)); n++ {
		digit := max(strings.IndexByte("0123456789abcdef"[:base], text[n]), strings.IndexByte("0123456789ABCDEF"[:base], text[n]))
		if digit < 0 {
			break
		}
		value = value*byte(base) + byte(digit)
	}
	return value, n
}
