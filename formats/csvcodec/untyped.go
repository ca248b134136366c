package csvcodec

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
)

// An Untyped reads records as JSON objects, for the places that hold a record without columns: undeclared fields, the
// items of an HTTP response, and dead letters. It is not safe for concurrent use.
type Untyped struct {
	// Value appends the JSON of a cell that is not null. If it is nil, cells are strings.
	Value func(dst []byte, index int, text []byte) ([]byte, error)

	decoder *Decoder
	row     *column.Batch
	keys    [][]byte // each with its colon
}

// NewUntyped returns a reader of records whose cells have some names.
func NewUntyped(form *textfile.Form, rules Rules, names []string) (*Untyped, error) {
	u, schema, seen := new(Untyped), new(column.Schema), map[string]bool{}
	for _, name := range names {
		if seen[name] {
			return nil, fmt.Errorf("two columns have the name %q", cell.Clip([]byte(name)))
		}
		seen[name] = true
		schema.Fields = append(schema.Fields, column.Col(name, column.Of(column.KindString)))
		u.keys = append(u.keys, append(jsoncodec.AppendString(nil, name), ':'))
	}
	u.decoder, u.row = NewDecoder(form, rules, schema, nil), column.NewBatch(schema)
	return u, nil
}

// UntypedRules returns the rules for records that have no declared fields.
func UntypedRules() Rules {
	return Rules{Nulls: []string{""}, QuotedNulls: true, ShortRows: true, LineBreaks: true}
}

// WithoutPadding removes the empty names with which spreadsheets pad a header.
func WithoutPadding(names []string) []string {
	for len(names) > 1 && names[len(names)-1] == "" {
		names = names[:len(names)-1]
	}
	return names
}

// Append appends the object of a record, or nothing if the record is one to skip.
func (u *Untyped) Append(dst, record []byte) (_ []byte, err error) {
	u.row.Reset()
	if err := u.decoder.Read(record, u.row); err != nil || u.row.Len == 0 {
		return dst, err
	}
	dst = append(dst, '{')
	for i, v := range u.row.Columns {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, u.keys[i]...)
		switch {
		case v.Null(0):
			dst = append(dst, "null"...)
		case u.Value == nil:
			dst = jsoncodec.AppendString(dst, v.StringAt(0))
		default:
			if dst, err = u.Value(dst, i, v.Bytes(0)); err != nil {
				return nil, u.decoder.inCell(i, err)
			}
		}
	}
	return append(dst, '}'), nil
}

// Declare sets Value so that a JSON reader finds in some fields the values that a Decoder would. A cell keeps its text
// if JSON has the same spelling, or if both refuse it.
func (u *Untyped) Declare(fields []column.Field) {
	index, typed := cell.NamesOf(fields), make([]*column.Vector, len(u.keys))
	for i, f := range u.row.Schema.Fields {
		if at, _ := index.Find([]byte(f.Name)); at >= 0 && fields[at].Type.Primitive() {
			typed[i] = column.NewVector(fields[at].Type)
		}
	}
	var reader jsoncodec.RowReader
	u.Value = func(dst []byte, i int, text []byte) ([]byte, error) {
		v, style, asWritten := typed[i], u.decoder.cells[i].style, jsoncodec.AppendString(dst, string(text))
		if v == nil || v.Type.Kind == column.KindString {
			return asWritten, nil
		}
		v.Reset()
		readable := len(text) > 0 && reader.ReadValue(asWritten[len(dst):], v)
		isNumber := v.Type.Kind >= column.KindByte && v.Type.Kind <= column.KindDecimal
		if readable && !(isNumber && style.Numbers > cell.Point) {
			return asWritten, nil
		}
		v.Reset()
		switch err := u.decoder.rules.Append(v, text, style); {
		case err != nil && readable:
			return nil, err
		case err != nil:
			return asWritten, nil
		case v.Null(0):
			return append(dst, "null"...), nil
		case v.Type.Kind == column.KindTimestamp:
			return jsoncodec.AppendString(dst, string(jsoncodec.AppendSQLTime(nil, v, 0))), nil
		}
		return jsoncodec.AppendString(dst, column.ScalarAt(v, 0).Text()), nil
	}
}
