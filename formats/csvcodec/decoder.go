package csvcodec

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/textfile"
)

// Rules say how the cells of a record become a row. Each dialect has its own.
type Rules struct {
	cell.Parser
	Nulls       []string // the cells that are null in a column of any type
	QuotedNulls bool     // they are null in quotes too
	EmptyIsNull bool     // an empty cell without quotes is null too

	// SkipBlank skips records of only separators and repeated headers, and refuses others that have no wanted value.
	// Without it, such a record is skipped only if it cannot be a row.
	SkipBlank  bool
	ShortRows  bool // cells that are missing at the end are null
	LongRows   bool // cells after the last column are ignored, even if they have values
	LineBreaks bool // a cell without quotes may have a line break
	Base64     bool // a binary column is read from Base64, and not refused

	// BadCell, if set, is told of a cell that does not fit the column with an index. The cell is null then.
	BadCell func(column int, err error)
}

// FlowRules returns the rules of flows, which are also the defaults wherever no dialect has others.
func FlowRules() Rules { return Rules{Nulls: []string{""}, SkipBlank: true, ShortRows: true} }

// A Decoder reads the records of one file or topic into columns. It is not safe for concurrent use.
type Decoder struct {
	rules   Rules
	form    *textfile.Form
	fields  []column.Field
	cells   []target // in the order of a record
	absent  []int    // the columns that no cell fills
	notNull []int    // the columns that are not nullable
	longest int      // the length of the longest of Rules.Nulls
	scratch []byte
}

// A target says where a cell goes.
type target struct {
	column int // -1 if the cell is not read
	kind   column.Kind
	style  cell.Style
}

// NewDecoder returns a decoder for batches of a schema. index has the column of each cell of a record, or -1. If it is
// nil, the cells are the columns in their order.
func NewDecoder(form *textfile.Form, rules Rules, schema *column.Schema, index []int) *Decoder {
	d := &Decoder{rules: rules, form: form, fields: schema.Fields, longest: -1}
	inOrder := index == nil
	for i, f := range schema.Fields {
		if inOrder {
			index = append(index, i)
		}
		if !slices.Contains(index, i) {
			d.absent = append(d.absent, i)
		} else if !f.Nullable {
			d.notNull = append(d.notNull, i)
		}
	}
	for i, at := range index {
		t := target{column: at, style: form.Style(i)}
		if at >= 0 {
			t.kind = schema.Fields[at].Type.Kind
		}
		d.cells = append(d.cells, t)
	}
	for _, null := range rules.Nulls {
		d.longest = max(d.longest, len(null))
	}
	return d
}

// Read appends the row of a record, which is without its line end. It appends nothing if it fails, and if the record
// is one to skip.
func (d *Decoder) Read(record []byte, to *column.Batch) error {
	if n := len(record) - 1; n >= 0 && (record[n] == '\r' || record[n] == '\n') { // a line end of another kind
		record = record[:n]
	}
	if d.rules.SkipBlank && d.form.Empty(record) || len(record) == 0 && len(d.cells) != 1 || d.form.IsComment(record) {
		return nil
	}
	err := d.appendCells(record, to.Columns)
	for _, i := range d.notNull {
		if err == nil && to.Columns[i].Null(to.Len) {
			err = fmt.Errorf("column %s has no value, and is declared NOT NULL", d.fields[i].Name)
		}
	}
	if err != nil {
		for _, v := range to.Columns {
			v.Truncate(to.Len)
		}
		if !d.rules.SkipBlank && (d.form.IsHeader(record) || errors.Is(err, errBlank)) {
			return nil
		}
		return err
	}
	for _, i := range d.absent {
		to.Columns[i].AppendNull()
	}
	to.Len++
	return nil
}

var (
	errBlank    = errors.New("the line is blank")
	errNoValue  = errors.New("none of its known columns has a value")
	errLineEnds = errors.New("a line end of another kind stands in the line: the file mixes them")
)

func (d *Decoder) appendCells(record []byte, to []*column.Vector) error {
	d.scratch = d.scratch[:0]
	suspect := !utf8.Valid(record) || bytes.IndexByte(record, '\r'^'\n'^d.form.End) >= 0
	n, hasValue := 0, false
	for rest, more := record, true; more; n++ {
		text, quoted, after, next, err := d.form.Cell(rest, &d.scratch)
		if err != nil {
			return d.inCell(n, err)
		}
		rest, more = after, next
		if n >= len(d.cells) {
			if !d.rules.LongRows && len(cell.Trim(text)) > 0 {
				return fmt.Errorf("the line has more than the %d cells of %s", len(d.cells), widthSource(d.form))
			}
			continue
		}
		t := &d.cells[n]
		if t.column < 0 {
			continue
		}
		v := to[t.column]
		if len(text) <= d.longest && d.rules.isNull(text, quoted) {
			v.AppendNull()
			continue
		}
		hasValue = hasValue || t.kind == column.KindString || len(cell.Trim(text)) > 0
		if t.kind == column.KindString {
			if suspect {
				if err := d.rules.checkText(text, quoted); err != nil {
					return d.inCell(n, err)
				}
			}
			v.AppendBytes(text)
		} else if err := d.appendValue(v, text, t); err != nil {
			if d.rules.BadCell == nil || d.form.IsHeader(record) {
				return d.inCell(n, err)
			}
			d.rules.BadCell(t.column, d.inCell(n, err))
			v.AppendNull()
		}
	}
	switch short := n < len(d.cells); {
	case short && n == 1 && d.form.Header != nil && d.form.Blank(record):
		return errBlank
	case short && !d.rules.ShortRows:
		return fmt.Errorf("the line has only %d of the %d cells of %s", n, len(d.cells), widthSource(d.form))
	case d.rules.SkipBlank && !hasValue:
		return errNoValue
	}
	for ; n < len(d.cells); n++ {
		if at := d.cells[n].column; at >= 0 {
			to[at].AppendNull()
		}
	}
	return nil
}

func (d *Decoder) appendValue(v *column.Vector, text []byte, t *target) error {
	if t.kind != column.KindBinary || !d.rules.Base64 || len(cell.Trim(text)) == 0 {
		return d.rules.Append(v, text, t.style)
	}
	raw, err := base64.StdEncoding.AppendDecode(nil, cell.Trim(text))
	if err != nil {
		return fmt.Errorf("%q is not Base64", cell.Clip(text))
	}
	v.AppendBytes(raw)
	return nil
}

func (r *Rules) isNull(text []byte, quoted bool) bool {
	return r.EmptyIsNull && !quoted && len(text) == 0 || (!quoted || r.QuotedNulls) && slices.Contains(r.Nulls, string(text))
}

func (r *Rules) checkText(text []byte, quoted bool) error {
	if !utf8.Valid(text) {
		return errors.New(cell.NotUTF8(text))
	}
	if !quoted && !r.LineBreaks && bytes.ContainsAny(text, "\r\n") {
		return errLineEnds
	}
	return nil
}

// widthSource names what says how many cells a record has.
func widthSource(f *textfile.Form) string {
	if f.Header != nil {
		return "the header"
	}
	return "the declared fields"
}

func (d *Decoder) inCell(i int, err error) error {
	switch {
	case i < len(d.form.Header):
		return fmt.Errorf("column %s: %w", d.form.Header[i], err)
	case i < len(d.cells) && d.cells[i].column >= 0:
		return fmt.Errorf("field %s: %w", d.fields[d.cells[i].column].Name, err)
	}
	return fmt.Errorf("cell %d: %w", i+1, err)
}
