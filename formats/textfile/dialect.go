package textfile

import (
	"bytes"
	"cmp"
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
	Syntax
}

// A Syntax is the part of a Dialect that options name. Its zero value is RFC 4180 as people write it.
type Syntax struct {
	SeparatorRest string // the bytes of the separator after the first
	Quote         byte   // 0 for "
	Escape        byte   // within quotes, it makes text of a quote or of itself; 0 if there is none
	NoQuotes      bool
	StrictQuotes  bool // a quote after spaces is text
	Comments      bool // a line that starts with # holds no record
	Literal       bool // \N is text
}

// NewDialect returns the dialect that the options of a SQL format name. An empty quote or escape means none.
func NewDialect(separator, quote, escape string) (Dialect, error) {
	d := Dialect{End: '\n', Syntax: Syntax{NoQuotes: quote == "", Literal: true}}
	separator = strings.ReplaceAll(separator, `\t`, "\t")
	switch {
	case separator == "" || separator == quote:
		return d, fmt.Errorf("the separator is %q: name one that differs from the quote, such as ;", separator)
	case len(quote) > 1 || len(escape) > 1:
		return d, fmt.Errorf("the quote is %q and the escape is %q: each can only be one ASCII character", quote, escape)
	}
	d.Separator, d.SeparatorRest = separator[0], separator[1:]
	if quote != "" {
		d.Quote = quote[0]
	}
	if escape != "" && escape != quote {
		d.Escape = escape[0]
	}
	return d, nil
}

func (s *Syntax) quote() byte {
	if s.Quote == 0 {
		return '"'
	}
	return s.Quote
}

// IsComment reports whether a record is a comment.
func (s *Syntax) IsComment(record []byte) bool {
	return s.Comments && len(record) > 0 && record[0] == '#'
}

// hasQuote reports whether data may have a quoted cell.
func (d *Dialect) hasQuote(data []byte) bool {
	return d.Separator != 0 && !d.NoQuotes && bytes.IndexByte(data, d.quote()) >= 0
}

// separates reports whether data, which is not empty, starts with the separator.
func (d *Dialect) separates(data []byte) bool {
	n := len(d.SeparatorRest)
	return data[0] == d.Separator && (n == 0 || len(data) > n && string(data[1:1+n]) == d.SeparatorRest)
}

// afterSpaces skips the spaces after a closing quote.
func (d *Dialect) afterSpaces(data []byte) []byte {
	for len(data) > 0 && data[0] == ' ' && !d.separates(data) {
		data = data[1:]
	}
	return data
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
	if !d.hasQuote(first) || d.IsComment(first) {
		return line
	}
	for rest := data; ; {
		quote := d.opening(rest)
		if quote < 0 { // up to the next separator or line end
			i := 0
			for i < len(rest) && rest[i] != d.End && (rest[i] != d.Separator || !d.separates(rest[i:])) {
				i++
			}
			rest = rest[i:]
		} else {
			end, whole := d.closing(rest[quote+1:])
			if !whole && !last {
				return 0
			}
			if !whole {
				return line
			}
			rest = d.afterSpaces(rest[quote+1+end:])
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
		case !last && len(rest) <= len(d.SeparatorRest):
			return 0
		case !d.separates(rest):
			return line // a quote inside the text
		}
		rest = rest[1+len(d.SeparatorRest):]
	}
}

// opening returns where the quote is that opens the first cell of rest, -1 without
// one. Only spaces may stand before it.
func (d *Dialect) opening(rest []byte) int {
	for i, c := range rest {
		if c == d.quote() && !d.NoQuotes {
			return i
		}
		if c != ' ' || d.StrictQuotes || d.Separator == ' ' {
			break
		}
	}
	return -1
}

// closing returns the length of a quoted text with its closing quote, from behind the
// opening one.
func (d *Dialect) closing(b []byte) (n int, ok bool) {
	for quote := d.quote(); ; {
		i := bytes.IndexByte(b[n:], quote)
		if i < 0 {
			return len(b), false
		}
		escapes := 0
		for d.Escape != 0 && escapes < i && b[n+i-1-escapes] == d.Escape {
			escapes++
		}
		n += i + 1
		switch {
		case escapes%2 == 1:
		case n == len(b) || b[n] != quote:
			return n, true
		default:
			n++
		}
	}
}

// Whole returns the length of the whole records that data begin with, and whether
// quotes are among them.
func (d *Dialect) Whole(data []byte, last bool) (n int, quotes bool) {
	if !d.hasQuote(data) {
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
	if len(record) > 0 && (record[0] == d.quote() || record[0] == ' ') {
		if quote := d.opening(record); quote >= 0 {
			text, rest, more, err = d.quoted(record[quote+1:], scratch)
			return text, len(text) > 0 || !d.Quoted, rest, more, err
		}
		if d.Spaced {
			record = bytes.TrimLeft(record, " ")
		}
	}
	for i, c := range record {
		if c == d.Separator && d.separates(record[i:]) {
			return d.value(record[:i]), false, record[i+1+len(d.SeparatorRest):], true, nil
		}
	}
	return d.value(record), false, nil, false, nil
}

// value is the text of a cell without quotes: databases write \N for no value.
func (d *Dialect) value(text []byte) []byte {
	if len(text) == 2 && text[0] == '\\' && text[1] == 'N' && !d.Literal {
		return text[:0]
	}
	return text
}

// quoted takes a quoted cell, from behind its opening quote.
func (d *Dialect) quoted(record []byte, scratch *[]byte) (text, rest []byte, more bool, err error) {
	n, ok := d.closing(record)
	if !ok {
		return nil, nil, false, d.quoteError(errOpen, record)
	}
	text, rest = record[:n-1], d.afterSpaces(record[n:])
	if len(rest) > 0 && !d.separates(rest) {
		return nil, nil, false, d.quoteError(errInner, record)
	}
	if quote := d.quote(); bytes.IndexByte(text, quote) >= 0 || d.hasEscape(text) {
		start, doubled, escaped := len(*scratch), false, false
		for i := 0; i < len(text); i++ {
			if c := text[i]; c == quote {
				i, doubled = i+1, true
			} else if c == d.Escape && c != 0 && i+1 < len(text) && (text[i+1] == quote || text[i+1] == c) {
				i, escaped = i+1, true
			}
			*scratch = append(*scratch, text[i])
		}
		if doubled && escaped {
			return nil, nil, false, d.quoteError(errors.New("it has both doubled quotes and escapes"), text)
		}
		text = (*scratch)[start:]
	}
	if len(rest) == 0 {
		return text, nil, false, nil
	}
	return text, rest[1+len(d.SeparatorRest):], true, nil
}

func (s *Syntax) hasEscape(text []byte) bool {
	return s.Escape != 0 && bytes.IndexByte(text, s.Escape) >= 0
}

func (s *Syntax) quoteError(err error, text []byte) error {
	if !s.hasEscape(text) {
		return err
	}
	return fmt.Errorf("%w: if %c is ordinary text in this file, set the option escape to '%c'", err, s.Escape, s.quote())
}

// eachCell visits the cells of the whole records in a text. It skips bad records, and returns the first error.
func (d *Dialect) eachCell(data []byte, last bool, visit func(index int, text []byte, quoted bool)) (first error) {
	var scratch []byte
	for n := d.Record(data, last); n > 0; n = d.Record(data, last) {
		record := d.Trim(data[:n])
		data, scratch = data[n:], scratch[:0]
		for i, more := 0, !d.IsComment(record); more; i++ {
			text, quoted, rest, next, err := d.Cell(record, &scratch)
			if err == nil {
				visit(i, text, quoted)
			}
			record, more, first = rest, next, cmp.Or(first, err)
		}
	}
	return first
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
