package dialect_test

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// edgeColumns have edge values of each type. Values are separated by |, and ~ is null.
var edgeColumns = []struct{ name, typ, values string }{
	{"b", "boolean", "true|false|~|true|false|true|false|true"},
	{"y", "byte", "1|0|~|127|-128|-3|~|12"},
	{"i", "integer", "2|0|~|2147483647|-2147483648|-3|7|~"},
	{"l", "long", "7|0|~|9223372036854775807|-9223372036854775808|-10|~|1700000000"},
	{"f", "float", "1.5|0|~|3.4e38|NaN|-0.1|~|16777216"},
	{"x", "double", "2.675|-0.0|~|1.7e308|NaN|-2.5|-Inf|1e-7"},
	{"z", "double", "2.675|0|1|NaN|NaN|~|Inf|1e15"},
	{"d", "decimal(10,2)", "10.25|0|~|99999999.99|-99999999.99|-2.50|0.05|~"},
	{"e", "decimal(38,10)", "3|0.0000000001|1|9999999999999999999999999999.9999999999|-12345678901234567890.5|-2.5|~|0"},
	{"s", "string", "Hello World||~|straße İ 日本語| a_b% |ab|~|a,b,,c"},
	{"n", "string", "12|0|~|9223372036854775808| -7 |1.255|1e3|true"},
	{"w", "string", "2024-02-29|1970-01-01 00:00:00|~|2023-02-29|0001-01-01T01:02:03.5Z|2020-06-01 12:00:00+02:00|2021-1-5|x"},
	{"bin", "binary", "ab||~|\xff\x00|12|ab|~|é"},
	{"day", "date", "2024-01-31|1970-01-01|~|9999-12-31|0001-01-01|1969-12-31|2021-01-03|~"},
	{"ts", "timestamp", "2024-02-29 13:45:10.123456|1970-01-01|~|9999-12-31 23:59:59.999999|0001-01-01|1969-12-31 23:59:59.5|~|2021-03-28 01:30:00"},
	{"ntz", "timestamp_ntz", "2024-02-29 13:45:10|~|2000-01-01|9999-12-31|1582-10-10|1969-12-31 23:59:59.5|2021-01-03|2021-10-31 02:30:00"},
	{"v", "variant", `5|"7"|~|2.50|null|"é"|[3,1,null,3]|{"a":1,"b":[1.5,"x"]}`},
	{"o", "variant", `{"a":1,"b":[1,2]}|{"a":"2","b":[]}|~|{"a":2.5,"b":["x"]}|{"a":null,"b":[null]}|{"a":true}|{"a":1e2,"b":[[1]]}|{}`},
}

func edgeBatch(t *testing.T) *column.Batch {
	t.Helper()
	b := &column.Batch{Schema: column.NewSchema(), Len: 8}
	for _, c := range edgeColumns {
		typ, err := column.ParsePrimitive(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		v := column.NewVector(typ)
		for _, text := range strings.Split(c.values, "|") {
			var x column.Variant
			switch {
			case text == "~":
				v.AppendNull()
			case typ.IsVariant() && x.UnmarshalJSON([]byte(text)) == nil:
				v.AppendVariant(x)
			case !v.AppendScalar(column.TextOf(text)):
				t.Fatalf("%s is no %s", text, typ)
			}
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col(c.name, typ)), append(b.Columns, v)
	}
	st := &column.Vector{Type: column.StructOf(column.Col("l", b.Column("l").Type), column.Col("s", b.Column("s").Type)), Len: b.Len,
		Valid: []bool{true, false, true, true, true, true, true, false}, Children: []*column.Vector{b.Column("l"), b.Column("s")}}
	b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col("st", st.Type)), append(b.Columns, st)
	return b
}

// cells returns the text of a program's value in each row. Values without a static type are cast to string.
func cells(p *expr.Program, b *column.Batch) ([]string, error) {
	typ := p.Type()
	if typ == nil || typ.IsVoid() {
		typ = column.Of(column.KindString)
	}
	v, err := p.Column(b, typ, "v")
	if err != nil {
		return nil, err
	}
	out := make([]string, b.Len)
	for i := range out {
		x := column.ScalarAt(v, i)
		switch {
		case v.Null(i):
			out[i] = "~"
		case typ.IsVariant():
			whole, _, err := v.VariantAt(i)
			if err != nil {
				return nil, err
			}
			out[i] = whole.String()
		case !typ.Primitive():
			x, err = v.NestedAt(i)
			if err != nil {
				return nil, err
			}
			out[i] = x.Text()
		case x.Kind == column.TextScalar:
			out[i] = strconv.Quote(x.Str)
		case x.Kind == column.FloatScalar && !math.IsNaN(x.Real):
			out[i] = strconv.FormatFloat(x.Real, 'g', 14, 64) // the last digits of exp and pow depend on the processor
		default:
			out[i] = x.Text()
		}
	}
	return out, nil
}

// outcome returns the type of an expression and its values, row by row, with ! for an error. It also checks that
// the whole batch gives the same.
func outcome(t *testing.T, e *expr.Expr, b *column.Batch, mode expr.Mode) (typ, values string) {
	t.Helper()
	p, err := e.Compile(b.Schema, mode)
	if err != nil {
		return "refused", "refused"
	}
	var rows []string
	for i := range b.Len {
		one, err := cells(p, b.Slice(i, i+1))
		if err != nil {
			one = []string{"!"}
		}
		rows = append(rows, one...)
	}
	all, err := cells(p, b)
	if (err != nil) != slices.Contains(rows, "!") || err == nil && !slices.Equal(all, rows) {
		t.Errorf("%s is %v (%v) in one batch and %v row by row", e, all, err, rows)
	}
	if typ = "dynamic"; p.Type() != nil {
		typ = p.Type().String()
	}
	return typ, strings.Join(rows, "|")
}
