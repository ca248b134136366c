package csvcodec

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// Wanted returns the columns that a header must name. Fields that can be null or are
// tagged omitempty may be missing.
func (c *Codec) Wanted() []textfile.Column {
	out := make([]textfile.Column, len(c.cols))
	for i := range c.cols {
		out[i] = textfile.Column{Name: c.cols[i].Name, Optional: c.cols[i].Pointer || c.cols[i].Omit}
	}
	return out
}

// For returns a reader of records that are written in the form f.
func (c *Codec) For(f *textfile.Form) *Reader { return &Reader{csv: c, form: f} }

// A Reader reads the records of one file. It is not safe for concurrent use.
type Reader struct {
	csv     *Codec
	form    *textfile.Form
	scratch []byte
	mixed   bool // the record holds a line end of another kind than its own
}

// Decode sets the zero row at p from a record without its line end. empty tells that
// the record has no value at all.
func (r *Reader) Decode(record []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	f, cols := r.form, r.csv.cols
	if f.Empty(record) {
		return true, nil
	}
	r.scratch = r.scratch[:0]
	r.mixed = bytes.IndexByte(record, '\r'^'\n'^f.End) >= 0
	width := len(cols)
	if f.Index != nil {
		width = len(f.Index)
	}
	known := false // a known column has a value
	i := 0
	for more := true; more; i++ {
		var text []byte
		var quoted bool
		if text, quoted, record, more, err = f.Cell(record, &r.scratch); err != nil {
			return false, r.in(i, err)
		}
		at := i
		switch {
		case len(text) == 0 && !quoted:
			continue
		case i < width && f.Index != nil:
			at = f.Index[i]
		case i >= width && len(cell.Trim(text)) > 0:
			return false, fmt.Errorf("the line has more than the %d cells of %s", width, r.rule())
		case i >= width:
			continue
		}
		if at < 0 || cols[at].Type != rowtype.ColString && len(cell.Trim(text)) == 0 {
			continue
		}
		known = true
		if err = r.set(&cols[at], i, p, text, quoted, a); err != nil {
			return false, r.in(i, err)
		}
	}
	switch {
	case i < width:
		return false, r.missing(i, width)
	case !known:
		return false, errNoValue
	}
	return false, nil
}

// rule names what says how many cells there are.
func (r *Reader) rule() string {
	if r.form.Index != nil {
		return "the header"
	}
	return r.csv.elem.String()
}

// missing judges a record that ends early: spreadsheets leave out empty cells at the end.
func (r *Reader) missing(n, width int) error {
	for i := n; i < width; i++ {
		at := i
		if r.form.Index != nil {
			at = r.form.Index[i]
		}
		if at >= 0 && !r.csv.cols[at].Pointer {
			return fmt.Errorf("the line has %d cells, %s has %d", n, r.rule(), width)
		}
	}
	return nil
}

// in names the column of an error.
func (r *Reader) in(i int, err error) error {
	switch f := r.form; {
	case f.Header != nil && i < len(f.Header):
		return fmt.Errorf("column %s: %w", f.Header[i], err)
	case f.Index == nil && i < len(r.csv.cols):
		return fmt.Errorf("field %s: %w", r.csv.cols[i].Path, err)
	}
	return fmt.Errorf("cell %d: %w", i+1, err)
}

// set stores one cell. Pointers get a new value.
func (r *Reader) set(col *rowtype.Column, i int, p unsafe.Pointer, text []byte, quoted bool, a *spi.Arena) error {
	v := unsafe.Add(p, col.Offset)
	if col.Pointer {
		if col.Type != rowtype.ColString && cell.Null(text) {
			return nil
		}
		fresh := reflect.New(col.Go)
		*(*unsafe.Pointer)(v) = fresh.UnsafePointer()
		v = fresh.UnsafePointer()
	}
	if col.Type == rowtype.ColString {
		if !utf8.Valid(text) {
			return errors.New(cell.NotUTF8(text))
		}
		if r.mixed && !quoted && bytes.ContainsAny(text, "\r\n") {
			return errLineEnds
		}
		*(*string)(v) = a.String(text) // of a named type, too
		return nil
	}
	style := r.form.Style(i)
	switch col.Type {
	case rowtype.ColBool:
		b, ok := cell.Bool(text)
		if !ok {
			return fmt.Errorf("%q is neither true nor false", cell.Clip(text))
		}
		*(*bool)(v) = b
	case rowtype.ColInt, rowtype.ColLong:
		return r.whole(col, v, text, style)
	case rowtype.ColFloat:
		f, err := style.Numbers.Float(text, 32, col.Go)
		*(*float32)(v) = float32(f)
		return err
	case rowtype.ColDouble:
		f, err := style.Numbers.Float(text, 64, col.Go)
		*(*float64)(v) = f
		return err
	case rowtype.ColTimestamp:
		t, err := r.time(col, text, style)
		*(*time.Time)(v) = t
		return err
	case rowtype.ColDecimal:
		if col.Kind != reflect.Struct { // uint64, which tables hold as a decimal
			return r.whole(col, v, text, style)
		}
		exact, err := style.Numbers.Exact(nil, text)
		if err != nil {
			return err
		}
		*(*dataflow.Decimal)(v), err = dataflow.ParseDecimal(string(exact))
		return err
	}
	return nil
}

func (r *Reader) whole(col *rowtype.Column, v unsafe.Pointer, text []byte, style cell.Style) error {
	if col.Type == rowtype.ColDecimal { // uint64
		digits, err := style.Numbers.Whole(nil, text)
		if err != nil {
			return err
		}
		if *(*uint64)(v), err = strconv.ParseUint(string(digits), 10, 64); err != nil {
			return fmt.Errorf("%q does not fit %v", cell.Clip(text), col.Go)
		}
		return nil
	}
	n, err := style.Numbers.Int(text, col.Go)
	if err != nil {
		return err
	}
	fits := true
	switch col.Kind {
	case reflect.Int8:
		*(*int8)(v), fits = int8(n), int64(int8(n)) == n
	case reflect.Int16:
		*(*int16)(v), fits = int16(n), int64(int16(n)) == n
	case reflect.Int32:
		*(*int32)(v), fits = int32(n), int64(int32(n)) == n
	case reflect.Uint8:
		*(*uint8)(v), fits = uint8(n), int64(uint8(n)) == n
	case reflect.Uint16:
		*(*uint16)(v), fits = uint16(n), int64(uint16(n)) == n
	case reflect.Uint32:
		*(*uint32)(v), fits = uint32(n), int64(uint32(n)) == n
	case reflect.Uint, reflect.Uint64:
		*(*uint64)(v), fits = uint64(n), n >= 0
	default:
		*(*int64)(v) = n
	}
	if !fits {
		return fmt.Errorf("%q does not fit %v", cell.Clip(text), col.Go)
	}
	return nil
}

func (r *Reader) time(col *rowtype.Column, text []byte, style cell.Style) (time.Time, error) {
	if t, ok := cell.ParseTime(text); ok {
		return t, nil
	}
	if number := cell.Trim(text); cell.IsDigits(number) {
		n, err := strconv.ParseInt(string(number), 10, 64)
		unit := col.Epoch
		if unit == shape.EpochNone && cell.IsMicros(n) {
			unit = shape.EpochMicros
		}
		if err != nil || unit == shape.EpochNone {
			return time.Time{}, fmt.Errorf("%q may be a time in several ways: give its field the tag seconds, millis or micros, or write it as 2026-01-31T12:00:00Z", cell.Clip(number))
		}
		return unit.Time(n)
	}
	m, err := style.Dates.Time(text)
	return m.Time, err
}
