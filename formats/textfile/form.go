package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/internal/charset"
)

// sampleBytes of a text are looked at to find its form.
const sampleBytes = 256 << 10

// Options say what is known of a file. What a zero field leaves open is found out.
type Options struct {
	Encoding     string  // what the text is in, where no byte-order mark says so; UTF-8
	EncodingCure string  // says in messages how an encoding is named, if not by the option encoding
	AnyBytes     bool    // the records are bytes, not text
	Cells        bool    // records are cells with separators between them
	JSON         Framing // of records that are JSON objects
	SkipLines    int     // at the start of the text

	// The rest is for cells, Header also for lines, of which it is the first.
	Separator byte
	Header    Header
	Columns   []Column // that are looked for
	Of        string   // what has the columns, for messages
	Cure      string   // of a header that lacks some of them, for messages
	Only      bool     // other columns are refused
	Decimal   byte     // '.' or ','
	Sheet     string   // of a workbook; "": the only one with cells
	Dates     cell.Dates
	Syntax    Syntax
	// Defaults says that the options are those of a dialect with defaults: commas, decimal points, and spaces that count.
	// Other forms are detected only in a file that contradicts these.
	Defaults bool
}

func (o *Options) withEncodingCure(err error) error {
	return fmt.Errorf("%w: %s", err, o.encodingCure("windows-1252"))
}

func (o *Options) encodingCure(example string) string {
	return cmp.Or(o.EncodingCure, "set the option encoding to the file's, such as "+example)
}

// SetStyle sets Decimal and Dates from the options of those names, which may be empty.
func (o *Options) SetStyle(decimal, dates string) (err error) {
	switch decimal {
	case "":
	case ".", ",":
		o.Decimal = decimal[0]
	default:
		return fmt.Errorf("decimal is %q: want . or ,", decimal)
	}
	o.Dates, err = cell.ParseDates(dates)
	return err
}

// A Column is one that is looked for in a header.
type Column struct {
	Name     string
	Optional bool // the file may lack it
}

// ColumnsOf returns the columns for some fields. Those that are nullable are optional.
func ColumnsOf(fields []column.Field) (columns []Column) {
	for _, f := range fields {
		columns = append(columns, Column{Name: f.Name, Optional: f.Nullable})
	}
	return columns
}

// Header says whether a file begins with the names of its columns.
type Header uint8

// The headers.
const (
	Maybe   Header = iota // it has one if the columns that are looked for are there
	Present               // it has one, perhaps below titles
	Absent
	First // it has one with any names; Columns only help to find it, and the Form has no Index
)

// An ExtraError names columns that were not looked for, where only others may be.
type ExtraError struct {
	Line  int64
	Names []string
	Of    string
}

func (e *ExtraError) Error() string {
	return fmt.Sprintf("line %d has the columns %s, which %s lacks", e.Line, cell.List(e.Names), e.Of)
}

// A Form is how the records of a file are written.
type Form struct {
	Dialect
	Body   int64        // offset of the first record
	Lines  int64        // lines before it
	Header []string     // names of the file's columns; nil: it has no header
	Index  []int        // by column of the file: the one looked for, -1 for none; nil: all, in order
	Styles []cell.Style // by column of the file
	Width  int          // the number of cells in the header, or else in the first row

	Untrimmed  []string // Header with the spaces around its names
	Unfinished bool     // the text ends within the line of the header

	// AssumedPoint is a number such as 1.234 in a file with semicolons, whose point only Options.Defaults makes a
	// decimal one. It is empty if there is none.
	AssumedPoint string

	header []byte     // as it is written
	unseen cell.Style // of columns that the beginning of the file does not show
}

// Style returns how column i of the file is written.
func (f *Form) Style(i int) cell.Style {
	if i < len(f.Styles) {
		return f.Styles[i]
	}
	return f.unseen
}

// Empty reports whether a record holds no row: it is blank, or the header once more,
// as in files that were joined.
func (f *Form) Empty(record []byte) bool {
	return f.Blank(record) || f.IsHeader(record)
}

// IsHeader reports whether a record repeats the header.
func (f *Form) IsHeader(record []byte) bool {
	return len(f.header) > 0 && bytes.Equal(bytes.TrimPrefix(record, mark), f.header)
}

var mark = []byte(charset.Mark)

// Form finds the form of the text, and leaves Read at the first record. whole reports
// that the text ended within what was looked at: if it grows, a fault may vanish.
func (t *Text) Form(o Options) (f *Form, whole bool, err error) {
	if t.sheet = o.Sheet; t.Workbook() {
		if !o.Cells {
			return nil, true, fmt.Errorf("%w but a workbook or a ZIP archive, which has cells or files: read it as CSV, or unpack it", ErrKind)
		}
		o.Separator, o.Decimal, o.Syntax = ',', '.', Syntax{} // whatever cells look like
	}
	var sample []byte
	n, limit := 0, sampleBytes
	for n == len(sample) && n < limit { // again where the file grew meanwhile
		if err := t.SeekTo(0); err != nil {
			return nil, true, err
		}
		room := int64(limit)
		if size, err := t.Size(); err == nil && t.Plain {
			room = min(room, size+1)
		}
		sample = make([]byte, room)
		n, err = io.ReadFull(t, sample)
		if whole = errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF); err != nil && !whole {
			return nil, errors.Is(err, ErrCut), err
		}
		if o.Defaults && !bytes.ContainsAny(sample, "\r\n") { // the first row says how many columns there are
			limit = 16 * sampleBytes
		}
	}
	// UTF-16 without a mark can be valid UTF-8. Its first line break has a zero byte, before or after the \n.
	firstLine := sample[:n]
	if end := bytes.IndexByte(firstLine, '\n'); end >= 0 {
		firstLine = firstLine[:min(n, end+2)]
	}
	if o.Encoding == "" && !o.AnyBytes && bytes.Contains(firstLine, []byte{0}) {
		return nil, whole, faultf("line 1 has a zero byte, as UTF-16 without a byte order mark has: %s",
			o.encodingCure("utf-16le"))
	}
	if t.convert == nil && o.JSON.isDocument(sample[:n], whole) {
		t.release()
		t.Convert(jsonConversion(true))
		return t.Form(o)
	}
	if f, err = Find(sample[:n], whole, o); err != nil {
		return nil, whole, err
	}
	return f, whole, t.SeekTo(f.Body)
}

// Find finds the form of a text by its first bytes; whole says that these are all.
func Find(sample []byte, whole bool, o Options) (*Form, error) {
	f := &Form{Dialect: Dialect{End: '\n', Syntax: o.Syntax}}
	if !o.AnyBytes && bytes.HasPrefix(sample, mark) {
		f.Body = 3
	}
	if !o.AnyBytes {
		f.End = lineEnd(sample[f.Body:], o.Cells)
	}
	if o.Defaults && f.End == '\r' && mostlyLineFeeds(sample) {
		f.End = '\n'
	}
	for range o.SkipLines {
		f.pass(sample, f.Record(sample[f.Body:], whole))
	}
	if !o.Cells {
		if o.Header == Present {
			f.pass(sample, f.Record(sample[f.Body:], whole))
		}
		return f, nil
	}
	usual := cmp.Or(o.Separator, ',')
	if o.Separator == 0 {
		o.Separator = separatorLine(f, sample, whole)
	}
	t := f.leading(sample, whole, o)
	if err := t.choose(o); err != nil {
		return nil, err
	}
	f.Separator = t.separator
	if f.hasEscape(sample) && f.contradictsEscape(sample[f.Body:], whole) {
		f.Escape = 0
	}
	if len(t.rows) > 0 {
		f.Width = len(t.rows[max(t.header, 0)].cells)
	}
	if o.Header == First && t.header < 0 && !whole {
		return nil, faultf("its header has more than %d KiB, or a quote that is not closed", sampleBytes>>10)
	}
	if t.header >= 0 {
		h := &t.rows[t.header]
		if o.Header == First && !utf8.Valid(h.text) {
			h.err = o.withEncodingCure(errors.New(cell.NotUTF8(h.text)))
		}
		if o.Header == First && h.err != nil {
			return nil, faultf("line %d, the header: %w", h.line, h.err)
		}
		f.Untrimmed, f.Unfinished = h.cells, sample[h.end-1] != f.End
		f.Header, f.header = h.names(), bytes.Clone(h.text)
		if len(o.Columns) > 0 && o.Header != First {
			if err := f.match(o, h.line); err != nil {
				return nil, err
			}
		}
		f.pass(sample, int(h.end-f.Body))
	}
	o.Defaults = o.Defaults && f.Separator == usual
	if !o.Defaults && o.Header != First {
		f.Spaced, f.Quoted = t.spaced(), t.quoted()
	}
	f.style(sample[f.Body:], whole, o)
	return f, nil
}

// pass puts the first record n bytes further.
func (f *Form) pass(sample []byte, n int) {
	skipped := sample[f.Body : f.Body+int64(n)]
	f.Body += int64(n)
	f.Lines += int64(bytes.Count(skipped, []byte{f.End}))
}

// lineEnd finds what ends lines: '\r' where no '\n' does.
func lineEnd(sample []byte, cells bool) byte {
	inQuotes := false
	for i, c := range sample {
		switch {
		case c == '"' && cells:
			inQuotes = !inQuotes
		case c == '\n' && !inQuotes:
			return '\n'
		case c == '\r' && bytes.HasPrefix(sample[i:], []byte("\r\r\n")): // CRLF that was converted once more
		case c == '\r' && !inQuotes && i+1 < len(sample) && sample[i+1] != '\n':
			if cells || bytes.IndexByte(sample, '\n') < 0 {
				return '\r'
			}
			return '\n'
		}
	}
	return '\n'
}

// separatorLine takes a first line such as "sep=;", which tells spreadsheets the
// separator.
func separatorLine(f *Form, sample []byte, whole bool) byte {
	n := f.Record(sample[f.Body:], whole)
	line := f.Trim(sample[f.Body : f.Body+int64(n)])
	line = bytes.Trim(line, `"`)
	if len(line) < 5 || !strings.EqualFold(string(line[:4]), "sep=") {
		return 0
	}
	f.pass(sample, n)
	return line[4]
}

// match finds the column of each name in the header.
func (f *Form) match(o Options, line int64) error {
	names := make([]string, len(o.Columns))
	for i, c := range o.Columns {
		names[i] = c.Name
	}
	index := cell.NewNames(names)
	by := make([]int, len(names)) // column of the file that holds it, from 1 on
	own := make([]bool, len(names))
	f.Index = make([]int, len(f.Header))
	var others, shown, missing []string
	for i, name := range f.Header {
		at, exact := index.Find([]byte(name))
		f.Index[i] = -1
		if name != "" {
			shown = append(shown, name)
		}
		switch {
		case at < 0 && name != "", at >= 0 && own[at] && !exact:
			others = append(others, name)
			continue
		case at < 0:
			continue
		case by[at] > 0 && own[at] == exact:
			return faultf("line %d has two columns for %s: %q and %q", line, names[at], f.Header[by[at]-1], name)
		case by[at] > 0:
			f.Index[by[at]-1] = -1
			others = append(others, f.Header[by[at]-1])
		}
		f.Index[i], by[at], own[at] = at, i+1, exact
	}
	for i, c := range o.Columns {
		if by[i] == 0 && !c.Optional {
			missing = append(missing, c.Name)
		}
	}
	switch {
	case len(missing) == len(names) || len(others) == len(shown):
		return faultf("line %d should name the columns: %w%s", line, index.None(o.Of, shown), o.Cure)
	case len(missing) > 0:
		return faultf("line %d names the columns and lacks %s: it has %s%s", line, cell.List(missing), cell.List(shown), o.Cure)
	case o.Only && len(others) > 0:
		return &ExtraError{line, others, o.Of}
	}
	return nil
}

// style finds how numbers and dates are written.
func (f *Form) style(body []byte, whole bool, o Options) {
	var columns []cell.Evidence
	_ = f.eachCell(body, whole, func(i int, text []byte, _ bool) { // the reader of the records reports errors
		if i == len(columns) {
			columns = append(columns, cell.Evidence{})
		}
		columns[i].Number(text)
		columns[i].Date(text)
	})
	seen := len(columns)
	columns = append(columns, cell.Evidence{})
	// Where commas separate cells, decimals have points; where a comma is the decimal
	// sign, spreadsheets separate cells with semicolons.
	f.Styles = cell.Styles(columns, f.Separator == ';')
	for i := range f.Styles {
		s := &f.Styles[i]
		if o.Defaults {
			s.Numbers = columns[i].PointByDefault()
			if f.Separator == ';' && o.Decimal == 0 && f.AssumedPoint == "" {
				f.AssumedPoint = columns[i].Ambiguous()
			}
		}
		switch o.Decimal {
		case '.':
			s.Numbers = cell.Point
		case ',':
			s.Numbers = cell.Comma
		}
		if o.Dates != cell.Unordered {
			s.Dates = o.Dates
		}
	}
	f.unseen = f.Styles[seen]
	f.Styles = f.Styles[:seen]
}
