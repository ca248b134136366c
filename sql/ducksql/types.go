package ducksql

import (
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

var (
	boolean, integer, long = column.Of(column.KindBoolean), column.Of(column.KindInteger), column.Of(column.KindLong)
	double, varchar        = column.Of(column.KindDouble), column.Of(column.KindString)
)

var primitiveNames = map[column.Kind]string{
	column.KindBoolean: "BOOLEAN", column.KindByte: "TINYINT", column.KindShort: "SMALLINT", column.KindInteger: "INTEGER",
	column.KindLong: "BIGINT", column.KindFloat: "FLOAT", column.KindDouble: "DOUBLE", column.KindString: "VARCHAR",
	column.KindBinary: "BLOB", column.KindDate: "DATE", column.KindTimestamp: "TIMESTAMPTZ", column.KindTimestampNTZ: "TIMESTAMP",
}

// TypeName returns DuckDB's name for a type.
func TypeName(t *column.Type) string {
	switch t.Kind {
	case column.KindDecimal:
		return fmt.Sprintf("DECIMAL(%d, %d)", t.Precision, t.Scale)
	case column.KindList:
		return TypeName(t.Elem) + "[]"
	case column.KindMap:
		return fmt.Sprintf("MAP(%s, %s)", TypeName(t.Key), TypeName(t.Elem))
	case column.KindStruct:
		fields := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			fields[i] = quote(f.Name) + " " + TypeName(f.Type)
		}
		return "STRUCT(" + strings.Join(fields, ", ") + ")"
	default:
		return primitiveNames[t.Kind]
	}
}

func quote(name string) string { return syntax.QuoteName(name, syntax.DuckDB) }

func castText(text string, t *column.Type) string { return "CAST(" + text + " AS " + TypeName(t) + ")" }

func isInteger(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindLong && !t.IsInterval()
}

func isExact(t *column.Type) bool { return isInteger(t) || t.Kind == column.KindDecimal }

func isFloat(t *column.Type) bool { return t.Kind == column.KindFloat || t.Kind == column.KindDouble }

func isNumber(t *column.Type) bool { return isExact(t) || isFloat(t) }

func isTimestamp(t *column.Type) bool {
	return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ
}

func isMoment(t *column.Type) bool { return isTimestamp(t) || t.Kind == column.KindDate }

func isDuration(t *column.Type) bool { return t.IsInterval() && !t.CountsMonths() }

// wholeDigits returns how many digits an exact number can have before the point.
func wholeDigits(t *column.Type) int {
	if t.Kind == column.KindDecimal {
		return t.Precision - t.Scale
	}
	return 19
}

// micros returns the microseconds since 1970 of a date or a timestamp, and fromMicros is its inverse. Unlike casts and
// intervals, neither goes through DuckDB's calendar.
func micros(text string) string { return "epoch_us(" + text + ")" }

func fromMicros(text string, t *column.Type) string {
	switch t.Kind {
	case column.KindTimestamp:
		return "make_timestamptz(" + text + ")"
	case column.KindDate:
		return "CAST(make_timestamp(" + text + ") AS DATE)"
	default:
		return "make_timestamp(" + text + ")"
	}
}

// literal returns a constant of a type. ok is false if DuckDB has no literal for it.
//
// Most are a string in a cast, by which a session skips the files of a table.
func literal(x column.Scalar, t *column.Type) (v value, ok bool) {
	v = value{typ: t, constant: &x}
	var text string
	switch {
	case x.Kind == column.NullScalar:
		v.text = castText("NULL", t)
		return v, true
	case !t.Primitive() || t.Kind == column.KindString && !utf8.ValidString(x.Str):
		return v, false
	case t.Kind == column.KindBinary:
		v.text = "unhex('" + hex.EncodeToString([]byte(x.Str)) + "')"
		return v, true
	case t.Kind == column.KindString && strings.Contains(x.Str, "\x00"):
		v.text = "decode(unhex('" + hex.EncodeToString([]byte(x.Str)) + "'))"
		return v, true
	case t.IsInterval():
		text = strconv.FormatInt(x.Int, 10)
	case isFloat(t):
		text = strconv.FormatFloat(x.Real, 'g', -1, 64)
		if math.IsInf(x.Real, 1) {
			text = "inf"
		}
	case t.Kind == column.KindDate && !commonYear(time.Unix(x.Int*24*60*60, 0)):
		v.text = fmt.Sprintf("(DATE '1970-01-01' + CAST(%d AS INTEGER))", x.Int)
		return v, true
	case isTimestamp(t) && !commonYear(time.UnixMicro(x.Int)):
		v.text = fromMicros(strconv.FormatInt(x.Int, 10), t)
		return v, true
	default:
		text = x.Text()
	}
	v.text = castText(syntax.QuoteString(text, syntax.DuckDB), t)
	return v, true
}

// literalAt is literal for a row of a vector, which may be a short array.
func literalAt(v *column.Vector, i int) (value, bool) {
	if v.Type.Kind != column.KindList || v.Null(i) || v.Offsets[i+1]-v.Offsets[i] > maxDepth {
		return literal(column.ScalarAt(v, i), v.Type)
	}
	var elements []value
	for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
		element, ok := literalAt(v.Children[0], int(k))
		if !ok {
			return element, false
		}
		elements = append(elements, element)
	}
	return listOf(elements, v.Type), true
}

func commonYear(t time.Time) bool { return t.UTC().Year() > 1600 && t.UTC().Year() < 9999 }

// convert returns a value as one of another type. ok is false where DuckDB's cast may differ from the evaluator's.
func convert(v value, to *column.Type) (out value, ok bool) {
	from := v.typ
	if from.Equal(to) {
		return v, true
	}
	if v.constant != nil && to.Primitive() {
		if x, ok := v.constant.Cast(to); ok {
			return literal(x, to)
		}
	}
	out = value{text: castText(v.text, to), typ: to, traits: v.traits}
	switch {
	case from.IsVoid() && !v.has(fails):
		out.text = castText("NULL", to)
	case isDuration(from) && isDuration(to) && column.Widens(from, to):
	case isInteger(from) && isInteger(to):
		out.traits |= when(to.Kind < from.Kind, fails)
	case isExact(from) && to.Kind == column.KindDecimal && from.Scale <= to.Scale:
		out.traits |= when(wholeDigits(to) < wholeDigits(from), fails)
	case to.Kind == column.KindDouble && (isInteger(from) || isFloat(from) || from.Kind == column.KindDecimal && from.Precision <= 15):
	case to.Kind == column.KindDouble && from.Kind == column.KindDecimal: // DuckDB would round twice
		out.text = castText(castText(v.text, varchar), to)
	case to.Kind == column.KindString && isInteger(from):
	case isMoment(from) && isMoment(to):
		out.text = fromMicros(micros(v.text), to)
	default:
		return out, false
	}
	return out, true
}

// intervalsAsText returns a type with strings in place of the intervals within it.
func intervalsAsText(t *column.Type) *column.Type {
	switch {
	case t == nil:
		return nil
	case t.IsInterval():
		return varchar
	}
	shown := *t
	shown.Key, shown.Elem, shown.Fields = intervalsAsText(t.Key), intervalsAsText(t.Elem), slices.Clone(t.Fields)
	for i, f := range t.Fields {
		shown.Fields[i].Type = intervalsAsText(f.Type)
	}
	return &shown
}
