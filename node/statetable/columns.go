package statetable

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

const maxDigits = 38

// columnName replaces the characters that Delta does not allow in a name.
func columnName(name string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(" ,;{}()\n\t=", r) {
			return '_'
		}
		return r
	}, name)
}

// A form says how the values at one place of a row become a column. A table's types hold less than Go's, so the
// form depends on the values: it observes all of them first, and then chooses a type that holds each exactly.
type form struct {
	t      *valueType
	parts  []*form // the fields of a record; the element; or the key and the value of a map
	asJSON bool    // a record within itself, which no column type describes

	notUTF8     bool // of strings
	nanoseconds bool // of times
	decimals    decimalRange
}

type decimalRange struct {
	seen               bool
	minScale, maxScale int
	wholeDigits        int // the most before the point
}

// formOf returns the form of a type. open are the records that contain this place.
func formOf(t *valueType, open []*valueType) *form {
	if t.kind == kindOptional {
		return formOf(t.elem, open)
	}
	f := &form{t: t, asJSON: slices.Contains(open, t) && t.kind == kindRecord}
	if f.asJSON {
		return f
	}
	open = append(open, t)
	if t.key != nil {
		f.parts = append(f.parts, formOf(t.key, open))
	}
	if t.elem != nil {
		f.parts = append(f.parts, formOf(t.elem, open))
	}
	for _, field := range t.fields {
		f.parts = append(f.parts, formOf(field.typ, open))
	}
	return f
}

// observe notes what a value needs, and refuses one that no column holds.
func (f *form) observe(v any) error {
	if f.asJSON {
		if bytes.Contains(appendJSON(nil, f.t, v), []byte(`\ufffd`)) {
			return errors.New("a recursive type is exported as JSON, which cannot hold a string that is not UTF-8")
		}
		return nil
	}
	switch v := v.(type) {
	case string:
		f.notUTF8 = f.notUTF8 || !utf8.ValidString(v)
	case time.Time:
		f.nanoseconds = f.nanoseconds || v.Nanosecond()%1000 != 0
		if time.UnixMicro(v.UnixMicro()).Unix() != v.Unix() {
			return fmt.Errorf("the year %d is outside the range of a timestamp", v.Year())
		}
	case dataflow.Decimal:
		d := &f.decimals
		if !d.seen {
			d.seen, d.minScale = true, v.Scale()
		}
		d.minScale, d.maxScale, d.wholeDigits = min(d.minScale, v.Scale()), max(d.maxScale, v.Scale()), max(d.wholeDigits, v.Precision()-v.Scale())
	case []any:
		for i, item := range v {
			if f.t.kind == kindArray {
				i = 0
			}
			if err := f.parts[i].observe(item); err != nil && f.t.kind == kindRecord {
				return within(f.t.fields[i].name, err)
			} else if err != nil {
				return err
			}
		}
	case []entry:
		for _, e := range v {
			if err := errors.Join(f.parts[0].observe(e.key), f.parts[1].observe(e.value)); err != nil {
				return err
			}
		}
	}
	return nil
}

func pairOf(first string, a *column.Type, second string, b *column.Type) *column.Type {
	return column.StructOf(column.Col(first, a), column.Col(second, b))
}

// columnType returns a type that holds all values that were observed.
func (f *form) columnType() *column.Type {
	d := f.decimals
	switch t := f.t; {
	case f.asJSON, t.kind == kindDecimal && d.wholeDigits+d.maxScale > maxDigits:
		return column.Of(column.KindString)
	case t.kind == kindDecimal && d.minScale != d.maxScale && !t.anyScale:
		return pairOf("value", column.DecimalOf(maxDigits, d.maxScale), "scale", column.Of(column.KindInteger))
	case t.kind == kindDecimal:
		return column.DecimalOf(maxDigits, d.maxScale)
	case f.nanoseconds:
		return pairOf("value", column.Of(column.KindTimestamp), "nanos", column.Of(column.KindInteger))
	case f.notUTF8:
		return column.Of(column.KindBinary)
	case t.kind == kindUint64:
		return column.DecimalOf(20, 0)
	case t.kind == kindInt && t.max <= math.MaxInt32:
		return column.Of(column.KindInteger)
	case t.kind == kindArray:
		return column.ListOf(f.parts[0].columnType())
	case t.kind == kindMap:
		key, value := f.parts[0].columnType(), f.parts[1].columnType()
		if key.Primitive() {
			return column.MapOf(key, value)
		}
		return column.ListOf(pairOf("key", key, "value", value))
	case len(t.fields) > 0:
		var fields []column.Field
		for i, field := range t.fields {
			fields = append(fields, column.Col(columnName(field.name), f.parts[i].columnType()))
		}
		return column.StructOf(fields...)
	}
	return column.Of(plainColumns[f.t.kind])
}

// plainColumns are the types of columns that do not depend on the values. A table has no struct without fields.
var plainColumns = map[kind]column.Kind{
	kindBool: column.KindBoolean, kindInt: column.KindLong, kindFloat32: column.KindFloat, kindFloat64: column.KindDouble, kindString: column.KindString,
	kindBytes: column.KindBinary, kindTime: column.KindTimestamp, kindDate: column.KindDate, kindRecord: column.KindBoolean,
}

const secondsPerDay = 24 * 60 * 60

// append appends a value that was observed to a vector of the form's columnType.
func (f *form) append(to *column.Vector, v any) {
	if v != nil && f.asJSON {
		to.AppendBytes(appendJSON(nil, f.t, v))
		return
	}
	switch v := v.(type) {
	case nil:
		to.AppendNull()
	case bool:
		to.AppendBool(v)
	case int64:
		to.AppendScalar(column.Scalar{Kind: column.IntScalar, Int: v})
	case uint64:
		to.AppendDecimal(column.Decimal{Lo: v})
	case float32:
		to.AppendFloat(v)
	case float64:
		to.AppendDouble(v)
	case string:
		to.AppendString(v)
	case []byte:
		to.AppendBytes(v)
	case time.Time:
		appendTime(to, v)
	case dataflow.Decimal:
		appendDecimal(to, v)
	case []any:
		f.appendItems(to, v)
	case []entry:
		pairs := to
		if to.Type.Kind == column.KindList {
			pairs = to.Children[0]
		}
		for _, e := range v {
			f.parts[0].append(pairs.Children[0], e.key)
			f.parts[1].append(pairs.Children[1], e.value)
			if pairs != to {
				pairs.AppendElements()
			}
		}
		to.AppendElements()
	}
}

func (f *form) appendItems(to *column.Vector, items []any) {
	if to.Type.Kind == column.KindBoolean {
		to.AppendBool(true)
		return
	}
	for i, item := range items {
		if f.t.kind == kindArray {
			i = 0
		}
		f.parts[i].append(to.Children[i], item)
	}
	to.AppendElements()
}

func appendTime(to *column.Vector, at time.Time) {
	switch to.Type.Kind {
	case column.KindDate:
		to.AppendInt(int32(at.Unix() / secondsPerDay))
	case column.KindStruct:
		to.Children[0].AppendLong(at.UnixMicro())
		to.Children[1].AppendInt(int32(at.Nanosecond() % 1000))
		to.AppendElements()
	default:
		to.AppendLong(at.UnixMicro())
	}
}

func appendDecimal(to *column.Vector, d dataflow.Decimal) {
	switch to.Type.Kind {
	case column.KindString:
		to.AppendString(d.String())
	case column.KindStruct:
		appendDecimal(to.Children[0], d)
		to.Children[1].AppendInt(int32(d.Scale()))
		to.AppendElements()
	default:
		d, _ = d.Rescale(to.Type.Scale) // columnType has made room for it
		hi, lo := d.Parts()
		to.AppendDecimal(column.Decimal{Hi: hi, Lo: lo})
	}
}

// cell returns a row of a vector for coerce.
func cell(v *column.Vector, row int) any {
	if v.Null(row) {
		return nil
	}
	switch v.Type.Kind {
	case column.KindBinary:
		return append([]byte{}, v.Bytes(row)...)
	case column.KindStruct:
		members := make(map[string]any, len(v.Children))
		for i, f := range v.Type.Fields {
			members[strings.ToLower(f.Name)] = cell(v.Children[i], row)
		}
		return members
	case column.KindList:
		items := []any{}
		for i := int(v.Offsets[row]); i < int(v.Offsets[row+1]); i++ {
			items = append(items, cell(v.Children[0], i))
		}
		return items
	case column.KindMap:
		entries := []entry{}
		for i := int(v.Offsets[row]); i < int(v.Offsets[row+1]); i++ {
			entries = append(entries, entry{cell(v.Children[0], i), cell(v.Children[1], i)})
		}
		return entries
	}
	return fromScalar(column.ScalarAt(v, row))
}

func fromScalar(s column.Scalar) any {
	switch s.Kind {
	case column.BoolScalar:
		return s.Int == 1
	case column.IntScalar:
		return s.Int
	case column.FloatScalar:
		return s.Real
	case column.DateScalar:
		return time.Unix(s.Int*secondsPerDay, 0).UTC()
	case column.TimeScalar:
		return time.UnixMicro(s.Int).UTC()
	case column.DecimalScalar:
		if d, err := dataflow.DecimalFromParts(s.Decimal.Hi, s.Decimal.Lo, s.Scale); err == nil {
			return d
		}
	}
	return s.Text()
}

// checkColumn refuses a column whose type cannot hold values of t, before any row is read.
func checkColumn(t *valueType, c *column.Type) error {
	switch {
	case t.kind == kindOptional:
		return checkColumn(t.elem, c)
	case t.kind == kindRecord && c.Kind == column.KindStruct:
		return checkFields(t, c.Fields)
	case t.kind == kindArray && c.Kind == column.KindList:
		return checkColumn(t.elem, c.Elem)
	case t.kind == kindMap && c.Kind == column.KindList:
		return checkColumn(t.asArray(), c)
	case t.kind == kindMap && c.Kind == column.KindMap:
		return cmp.Or(within("key", checkColumn(t.key, c.Key)), within("value", checkColumn(t.elem, c.Elem)))
	case t.kind == kindDecimal && c.Kind == column.KindStruct:
		return checkFields(recordOf(field{name: "value", typ: t}, field{name: "scale", typ: integer(0, maxDigits)}), c.Fields)
	case t.kind == kindTime && c.Kind == column.KindStruct:
		return checkFields(recordOf(field{name: "value", typ: t}, field{name: "nanos", typ: integer(0, 999)}), c.Fields)
	case holds(t, c):
		return nil
	}
	return fmt.Errorf("it has the type %s, but the job needs %s: cast it", c, t)
}

func checkFields(t *valueType, fields []column.Field) error {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	at, err := t.match(names)
	for i := 0; err == nil && i < len(at); i++ {
		if at[i] >= 0 {
			err = within(names[at[i]], checkColumn(t.fields[i].typ, fields[at[i]].Type))
		}
	}
	return err
}

// holds reports whether a column of a primitive type can hold values of t.
func holds(t *valueType, c *column.Type) bool {
	is := func(kinds ...column.Kind) bool { return slices.Contains(kinds, c.Kind) }
	whole := is(column.KindByte, column.KindShort, column.KindInteger, column.KindLong) || is(column.KindDecimal) && c.Scale == 0
	switch t.kind {
	case kindInt, kindUint64:
		return whole
	case kindFloat32, kindFloat64:
		return whole || is(column.KindFloat, column.KindDouble, column.KindDecimal)
	case kindDecimal:
		return whole || is(column.KindDecimal, column.KindString)
	case kindString:
		return is(column.KindString, column.KindBinary)
	case kindTime:
		return is(column.KindTimestamp, column.KindTimestampNTZ)
	case kindRecord:
		return len(t.fields) == 0 && is(column.KindBoolean) || t.recursive && is(column.KindString) ||
			t.untyped && (whole || is(column.KindBoolean, column.KindDouble, column.KindDecimal, column.KindString))
	}
	return is(plainColumns[t.kind])
}
