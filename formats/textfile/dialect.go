package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
)

// A Dialect says how text is cut into records and these into cells.
type Dialect struct {
	End       byte // of a line: '\n', perhaps behind '\r', or '\r' alone
	Separator byte // of cells; 0: a record is a line, and quotes are text
	Spaced    bool // a space follows each separator
	Quoted    bool // every cell is quoted, so that an empty one holds nothing
}

// ParseSeparator returns the separator that a user named: one character, or \t for a
// tab; 0 for "".
func ParseSeparator(text string) (byte, error) {
	switch {
	case text == "":
		return 0, nil
	case text == `\t`:
		return '\t', nil
	case len(text) > 1 || strings.ContainsAny(text, "\"\r\n "):
		return 0, fmt.Errorf("%q is no separator: want one character such as ; or \\t", text)
	}
	return text[0], nil
}

// The faults of cells.
var (
	errOpen  = errors.New("the quote is not closed")
	errInner = errors.New("a quote stands inside the text: double it")
)

// Record returns the length of the first record of data with its end, 0 if there is
// no whole one. With last, data end the text.
//
// Quotes may hold line ends. Where quotes make no sense, the record is its first line,
// so that one bad record does not take others with it.
func (d *Dialect) Record(data []byte, last bool) int {
	line := bytes.IndexByte(data, d.End) + 1
	first := data[:line]
	if line == 0 {
		first = data
		if last {
			line = len(data)
		}
	}
	if d.Separator == 0 || bytes.IndexByte(first, '"') < 0 {
		return line
	}
	for rest := data; ; {
		quote := d.opening(rest)
		if quote < 0 { // up to the next separator or line end
			i := 0
			for i < len(rest) && rest[i] != d.Separator && rest[i] != d.End {
				i++
			}
			rest = rest[i:]
		} else {
			end, whole := closing(rest[quote+1:])
			if !whole && !last {
				return 0
			}
			if !whole {
				return line
			}
			rest = bytes.TrimLeft(rest[quote+1+end:], " ")
			if d.End == '\n' && len(rest) > 1 && rest[0] == '\r' && rest[1] == '\n' {
				rest = rest[1:]
			}
		}
		switch {
		case len(rest) == 0, len(rest) == 1 && rest[0] == '\r' && d.End == '\n':
			if last {
				return len(data)
			}
			return 0
		case rest[0] == d.End:
			return len(data) - len(rest) + 1
		case rest[0] != d.Separator:
			return line // a quote inside the text
		}
		rest = rest[1:]
	}
}

// opening returns where the quote is that opens the first cell of rest, -1 without
// one. Only spaces may stand before it.
func (d *Dialect) opening(rest []byte) int {
	for i, c := range rest {
		if c == '"' {
			return i
		}
		if c != ' ' {
			break
		}
	}
	return -1
}

// closing returns the length of a quoted text with its closing quote, from behind the
// opening one.
func closing(b []byte) (n int, ok bool) {
	for {
		i := bytes.IndexByte(b[n:], '"')
		if i < 0 {
			return len(b), false
		}
		if n += i + 1; n == len(b) || b[n] != '"' {
			return n, true
		}
		n++
	}
}

// Whole returns the length of the whole records that data begin with, and whether
// quotes are among them.
func (d *Dialect) Whole(data []byte, last bool) (n int, quotes bool) {
	if d.Separator == 0 || bytes.IndexByte(data, '"') < 0 {
		if last {
			return len(data), false
		}
		return lastIndex(data, d.End) + 1, false
	}
	for n < len(data) {
		r := d.Record(data[n:], last)
		if r == 0 {
			break
		}
		n += r
	}
	return n, true
}

// lastIndex is bytes.LastIndexByte for data that may go on for megabytes without c.
func lastIndex(data []byte, c byte) int {
	for end := len(data); end > 0; {
		start := max(end-4096, 0)
		if bytes.IndexByte(data[start:end], c) >= 0 {
			return start + bytes.LastIndexByte(data[start:end], c)
		}
		end = start
	}
	return -1
}

// Trim cuts the line end off a record.
func (d *Dialect) Trim(record []byte) []byte {
	if n := len(record); n > 0 && record[n-1] == d.End {
		record = record[:n-1]
	}
	if n := len(record); n > 0 && record[n-1] == '\r' {
		record = record[:n-1]
	}
	return record
}

// Cell takes the first cell off a record. more tells that a separator followed it, and
// quoted that an empty text is one.
// A text in which quotes are doubled is written to scratch.
func (d *Dialect) Cell(record []byte, scratch *[]byte) (text []byte, quoted bool, rest []byte, more bool, err error) {
	if len(record) > 0 && (record[0] == '"' || record[0] == ' ') {
		if quote := d.opening(record); quote >= 0 {
			text, rest, more, err = d.quoted(record[quote+1:], scratch)
			return text, len(text) > 0 || !d.Quoted, rest, more, err
		}
		if d.Spaced {
			record = bytes.TrimLeft(record, " ")
		}
	}
	for i, c := range record {
		if c == d.Separator {
			return value(record[:i]), false, record[i+1:], true, nil
		}
	}
	return value(record), false, nil, false, nil
}

// value is the text of a cell without quotes: databases write \N for no value.
func value(text []byte) []byte {
	if len(text) == 2 && text[0] == '\\' && text[1] == 'N' {
		return text[:0]
	}
	return text
}

// quoted takes a quoted cell, from behind its opening quote.
func (d *Dialect) quoted(record []byte, scratch *[]byte) (text, rest []byte, more bool, err error) {
	n, ok := closing(record)
	if !ok {
		return nil, nil, false, errOpen
	}
	text, rest = record[:n-1], bytes.TrimLeft(record[n:], " ")
	if len(rest) > 0 && rest[0] != d.Separator {
		return nil, nil, false, errInner
	}
	if bytes.IndexByte(text, '"') >= 0 {
		start := len(*scratch)
		for i := 0; i < len(text); i++ {
			*scratch = append(*scratch, text[i])
			if text[i] == '"' {
				i++
			}
		}
		text = (*scratch)[start:]
	}
	if len(rest) == 0 {
		return text, nil, false, nil
	}
	return text, rest[1:], true, nil
}

// Blank reports whether a record has nothing but separators and spaces, or the mark
// with which DOS ends a file.
func (d *Dialect) Blank(record []byte) bool {
	for _, c := range record {
		if c != d.Separator && c != ' ' && c != '\t' && c != '\r' && c != 0x1a {
			return false
		}
	}
	return true
}
