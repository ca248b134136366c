package csvcodec

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// A Codec writes and reads one line of comma-separated values per row, in the order of
// the fields, quoted as in RFC 4180. An empty cell is
// null for pointers and the zero value for others. For reads the records of files
// as they are.
type Codec struct {
	elem reflect.Type
	cols []rowtype.Column

	Style // of Append
}

// A Style says how values are written. The zero value writes commas, and each row as exactly one line.
type Style struct {
	Separator      byte // must not occur in a number, a time or a boolean
	EscapeFormulas bool // strings are written so that a spreadsheet does not evaluate them
	LineBreaks     bool // strings with line breaks are quoted, and not refused
}

func (s Style) separator() byte { return cmp.Or(s.Separator, ',') }

// New returns the CSV codec of t, whose fields must be flat.
func New(t reflect.Type) (*Codec, error) {
	cols, err := rowtype.Columns(t)
	if err != nil {
		return nil, err
	}
	var errs []error
	for i := range cols {
		switch cols[i].Type {
		case rowtype.ColStruct, rowtype.ColList, rowtype.ColMap, rowtype.ColBytes:
			errs = append(errs, fmt.Errorf("the field %s of %v is a %s, which has no place in a CSV line: use json, or flat fields", cols[i].Path, t, cols[i].Type))
		}
	}
	return &Codec{elem: t, cols: cols}, errors.Join(errs...)
}

// Schema returns "": lines have none.
func (c *Codec) Schema() string { return "" }

// Append appends a line without its end.
func (c *Codec) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	for i := range c.cols {
		if i > 0 {
			dst = append(dst, c.separator())
		}
		col := &c.cols[i]
		v := col.Value(p)
		if v == nil {
			continue
		}
		switch col.Type {
		case rowtype.ColBool:
			dst = strconv.AppendBool(dst, *(*bool)(v))
		case rowtype.ColInt, rowtype.ColLong:
			dst = strconv.AppendInt(dst, col.Int64(v), 10)
		case rowtype.ColFloat:
			dst = strconv.AppendFloat(dst, float64(*(*float32)(v)), 'g', -1, 32)
		case rowtype.ColDouble:
			dst = strconv.AppendFloat(dst, *(*float64)(v), 'g', -1, 64)
		case rowtype.ColString:
			text := col.Bytes(v)
			if c.EscapeFormulas {
				text = []byte(cell.EscapeFormula(string(text)))
			}
			var err error
			if dst, err = c.appendField(dst, text); err != nil {
				return dst, fmt.Errorf("field %s: %w", col.Path, err)
			}
		case rowtype.ColTimestamp:
			dst = (*(*time.Time)(v)).UTC().AppendFormat(dst, time.RFC3339Nano)
		case rowtype.ColDecimal:
			d, err := col.Decimal(v)
			if err != nil {
				return dst, err
			}
			dst = append(dst, d.String()...)
		}
	}
	return dst, nil
}

// appendField quotes text where it must be, or where a reader could cut spaces off. A
// present empty text is quoted, to tell it from null.
func (s Style) appendField(dst, text []byte) ([]byte, error) {
	quote := len(text) == 0 || text[0] == ' ' || text[len(text)-1] == ' '
	separator := s.separator()
	for _, b := range text {
		switch b {
		case '\n', '\r':
			if !s.LineBreaks {
				return dst, errors.New("it holds a line break")
			}
			quote = true
		case '"', separator:
			quote = true
		}
	}
	if !quote {
		return append(dst, text...), nil
	}
	dst = append(dst, '"')
	for _, b := range text {
		if b == '"' {
			dst = append(dst, '"')
		}
		dst = append(dst, b)
	}
	return append(dst, '"'), nil
}

// Decode sets the zero row at p from a line without a header, perhaps with its end.
func (c *Codec) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	r := Reader{csv: c, form: lineForm}
	empty, err := r.Decode(lineForm.Trim(src), p, a)
	if empty && err == nil {
		err = errors.New("it is empty")
	}
	return err
}

var lineForm = &textfile.Form{Dialect: textfile.Dialect{End: '\n', Separator: ','}}
