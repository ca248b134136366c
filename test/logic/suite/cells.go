package suite

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
)

var integerNames = map[string]string{"byte": "tinyint", "short": "smallint", "integer": "int", "long": "bigint"}

// TypeName returns Spark's spelling of a type.
func TypeName(t *column.Type) string {
	switch {
	case t.Kind == column.KindList:
		return "array<" + TypeName(t.Elem) + ">"
	case t.Kind == column.KindMap:
		return "map<" + TypeName(t.Key) + "," + TypeName(t.Elem) + ">"
	case t.Kind == column.KindStruct && !t.IsVariant():
		var fields []string
		for _, f := range t.Fields {
			fields = append(fields, f.Name+":"+TypeName(f.Type))
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	}
	return cmp.Or(integerNames[t.String()], t.String())
}

// Cells returns the Cell of each column in one row.
func Cells(columns []*column.Vector, i int) []string {
	cells := make([]string, len(columns))
	for k, v := range columns {
		cells[k] = Cell(v, i)
	}
	return cells
}

// Cell formats a value as Oracle.java does. The text does not depend on the time zone, and never has a "|".
func Cell(v *column.Vector, i int) string {
	switch {
	case v.Null(i):
		return "NULL"
	case v.Type.IsInterval():
		return quote(column.ScalarAt(v, i).Text())
	case v.Type.IsVariant():
		x, _, err := v.VariantAt(i)
		if err != nil {
			return "a damaged variant: " + err.Error()
		}
		return quote(x.String())
	}
	const clock = "-01-02T15:04:05.999999"
	switch v.Type.Kind {
	case column.KindStruct:
		return "(" + strings.Join(Cells(v.Children, i), ", ") + ")"
	case column.KindList:
		return "[" + elements(v, i) + "]"
	case column.KindMap:
		return "{" + elements(v, i) + "}"
	case column.KindString, column.KindBinary:
		if v.Type.Kind == column.KindString && utf8.Valid(v.Bytes(i)) {
			return quote(v.StringAt(i))
		}
		return fmt.Sprintf("x'%x'", v.Bytes(i))
	case column.KindFloat:
		return formatFloat(float64(v.Floats[i]), 32)
	case column.KindDouble:
		return formatFloat(v.Doubles[i], 64)
	case column.KindDate:
		return formatTime(time.Unix(int64(v.Ints[i])*24*60*60, 0), "-01-02")
	case column.KindTimestamp:
		return formatTime(time.UnixMicro(v.Longs[i]), clock) + "Z"
	case column.KindTimestampNTZ:
		return formatTime(time.UnixMicro(v.Longs[i]), clock)
	default:
		return column.ScalarAt(v, i).Text()
	}
}

func elements(v *column.Vector, i int) string {
	var all []string
	for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
		all = append(all, strings.Join(Cells(v.Children, int(k)), ": "))
	}
	return strings.Join(all, ", ")
}

func quote(text string) string {
	quoted := []byte{'"'}
	for _, c := range []byte(text) {
		switch {
		case c == '"' || c == '\\':
			quoted = append(quoted, '\\', c)
		case c < ' ' || c == '|' || c == 0x7f:
			quoted = fmt.Appendf(quoted, `\x%02x`, c)
		default:
			quoted = append(quoted, c)
		}
	}
	return string(quoted) + `"`
}

// formatTime writes the year as ISO 8601 does, and the rest by a layout.
func formatTime(t time.Time, layout string) string {
	t = t.UTC()
	if t.Year() < 0 || t.Year() > 9999 {
		return fmt.Sprintf("%+05d%s", t.Year(), t.Format(layout))
	}
	return t.Format("2006" + layout)
}

// formatFloat writes the shortest digits of a number in Java's layout.
func formatFloat(x float64, bits int) string {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return strings.NewReplacer("+", "", "Inf", "Infinity").Replace(fmt.Sprint(x))
	}
	if x == 0 || math.Abs(x) >= 1e-3 && math.Abs(x) < 1e7 {
		text := strconv.FormatFloat(x, 'f', -1, bits)
		if !strings.Contains(text, ".") {
			text += ".0"
		}
		return text
	}
	text := strconv.FormatFloat(x, 'E', -1, bits)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(x, 'E', 1, bits)
	}
	return strings.NewReplacer("E+0", "E", "E+", "E", "E-0", "E-").Replace(text)
}
