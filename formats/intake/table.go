package intake

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/textfile"
)

// A table gathers the records of a CSV file.
type table struct {
	form    *textfile.Form
	schema  *deltalake.Schema // the columns that the file has
	zone    *time.Location
	index   []int // by column of the file: of schema; -1: none
	rows    *deltalake.Batch
	bytes   int
	scratch []byte
}

func newTable(s *deltalake.Schema, form *textfile.Form, zone *time.Location) *table {
	t := &table{form: form, schema: &deltalake.Schema{}, zone: zone}
	index := form.Index
	if index == nil {
		for i := range s.Fields {
			index = append(index, i)
		}
	}
	for _, at := range index {
		if at < 0 {
			t.index = append(t.index, -1)
			continue
		}
		t.index = append(t.index, len(t.schema.Fields))
		t.schema.Fields = append(t.schema.Fields, s.Fields[at])
	}
	return t
}

func (t *table) reset() error {
	if t.rows == nil {
		t.rows = deltalake.NewBatch(t.schema)
	}
	t.rows.Reset()
	t.bytes = 0
	return nil
}

func (t *table) batch() *deltalake.Batch { return t.rows }

func (t *table) add(record []byte) (full bool, err error) {
	if t.form.Empty(record) {
		return false, nil
	}
	t.bytes += len(record)
	t.scratch = t.scratch[:0]
	known, i := false, 0
	for more := true; more; i++ {
		var text []byte
		var quoted bool
		if text, quoted, record, more, err = t.form.Cell(record, &t.scratch); err != nil {
			return false, t.in(i, err)
		}
		if i >= len(t.index) {
			if len(cell.Trim(text)) > 0 {
				return false, fmt.Errorf("the line has more than the %d cells of its header", len(t.index))
			}
			continue
		}
		at := t.index[i]
		if at < 0 {
			continue
		}
		known = known || len(text) > 0 || quoted
		if err := appendText(t.rows.Columns[at], text, quoted, t.form.Style(i), t.zone); err != nil {
			return false, t.in(i, err)
		}
	}
	for ; i < len(t.index); i++ { // spreadsheets leave out empty cells at the end
		if at := t.index[i]; at >= 0 && !t.schema.Fields[at].Nullable {
			return false, fmt.Errorf("the line ends before the column %s", t.schema.Fields[at].Name)
		} else if at >= 0 {
			t.rows.Columns[at].AppendNull()
		}
	}
	if !known {
		return false, errors.New("none of its known columns has a value")
	}
	t.rows.Len++
	return t.rows.Len >= batchRows || t.bytes >= batchBytes, nil
}

func (t *table) in(i int, err error) error {
	if i < len(t.index) && t.index[i] >= 0 {
		return fmt.Errorf("column %s: %w", t.schema.Fields[t.index[i]].Name, err)
	}
	return fmt.Errorf("cell %d: %w", i+1, err)
}

// appendText appends a cell to a column, by the column's type.
func appendText(v *deltalake.Vector, text []byte, quoted bool, style cell.Style, zone *time.Location) error {
	k := v.Type.Kind
	switch {
	case len(text) == 0 && !quoted, k != deltalake.KindString && (len(cell.Trim(text)) == 0 || cell.Null(text)):
		v.AppendNull()
		return nil
	case k == deltalake.KindString:
		if !utf8.Valid(text) {
			return errors.New(cell.NotUTF8(text) + ": name the file's encoding, as in --encoding windows-1252")
		}
		if !quoted && strings.ContainsAny(string(text), "\r\n") {
			return errors.New("a line end of another kind stands in the line: the file mixes them")
		}
		v.AppendBytes(text)
		return nil
	case k == deltalake.KindBoolean:
		b, ok := cell.Bool(text)
		if !ok {
			return fmt.Errorf("%q is neither true nor false", cell.Clip(text))
		}
		v.AppendBool(b)
		return nil
	case k == deltalake.KindDate, k == deltalake.KindTimestamp, k == deltalake.KindTimestampNTZ:
		return appendTime(v, text, style.Dates, zone)
	case k == deltalake.KindBinary, k >= deltalake.KindStruct:
		return fmt.Errorf("a cell of CSV holds no %s: use JSON Lines", v.Type)
	}
	return appendNumber(v, text, style.Numbers)
}

func appendNumber(v *deltalake.Vector, text []byte, style cell.Numbers) error {
	bits := 32
	switch v.Type.Kind {
	case deltalake.KindDecimal:
		exact, err := style.Exact(nil, text)
		if err != nil {
			return err
		}
		d, err := deltalake.ParseDecimal(string(exact), v.Type.Precision, v.Type.Scale)
		if err != nil {
			return fmt.Errorf("%q does not fit %s", cell.Clip(text), v.Type)
		}
		v.AppendDecimal(d)
		return nil
	case deltalake.KindFloat, deltalake.KindDouble:
		if v.Type.Kind == deltalake.KindDouble {
			bits = 64
		}
		number := cell.Special(text)
		if number == "" {
			plain, err := style.Number(nil, text)
			if err != nil {
				return err
			}
			number = string(plain)
		}
		f, err := strconv.ParseFloat(number, bits)
		if err != nil {
			return fmt.Errorf("%q does not fit %s", cell.Clip(text), v.Type)
		}
		if bits == 32 {
			v.AppendFloat(float32(f))
		} else {
			v.AppendDouble(f)
		}
		return nil
	case deltalake.KindLong:
		bits = 64
	case deltalake.KindByte:
		bits = 8
	case deltalake.KindShort:
		bits = 16
	}
	whole, err := style.Whole(nil, text)
	if err != nil {
		return err
	}
	n, err := strconv.ParseInt(string(whole), 10, bits)
	if err != nil {
		return fmt.Errorf("%q does not fit %s", cell.Clip(text), v.Type)
	}
	if bits == 64 {
		v.AppendLong(n)
	} else {
		v.AppendInt(int32(n))
	}
	return nil
}

func appendTime(v *deltalake.Vector, text []byte, order cell.Dates, zone *time.Location) error {
	m, err := order.Time(text)
	if err != nil {
		return err
	}
	if zone != nil && !m.Zone && v.Type.Kind == deltalake.KindTimestamp {
		m.Time = time.Date(m.Year(), m.Month(), m.Day(), m.Hour(), m.Minute(), m.Second(), m.Nanosecond(), zone)
	}
	micros := m.UnixMicro()
	switch {
	case m.Nanosecond()%1000 != 0:
		return fmt.Errorf("%q is finer than a microsecond", cell.Clip(text))
	case v.Type.Kind == deltalake.KindDate:
		if m.Clock && micros%86400e6 != 0 {
			return fmt.Errorf("%q has a time of day, the column has none", cell.Clip(text))
		}
		v.AppendInt(int32(math.Floor(float64(micros) / 86400e6)))
		return nil
	case v.Type.Kind == deltalake.KindTimestampNTZ && m.Zone:
		return fmt.Errorf("%q has a zone, the column has none", cell.Clip(text))
	}
	v.AppendLong(micros)
	return nil
}
