package jsoncodec

import (
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// A record becomes the values that its fields are declared to have, and is written back as
// JSON; what would change a value is refused.
func TestRowsReadJSON(t *testing.T) {
	for _, tt := range []struct{ typ, in, want string }{
		{"string", `"a\"b"`, `"a\"b"`}, {"string", `1.50`, `"1.50"`}, {"string", `{}`, "want a string"},
		{"long", `-7`, `-7`}, {"long", `"12"`, `12`}, {"long", `1.0`, `1`}, {"long", `1.5`, `"1.5" is no long`}, {"long", `1e3`, `1000`}, {"long", `99999999999999999999`, "is no long"},
		{"integer", `3000000000`, "is no integer"}, {"integer", `5`, `5`}, {"float", `1e300`, "is no float"},
		{"double", `-0.25`, `-0.25`}, {"double", `"1e3"`, `1000`}, {"double", `"x"`, `"x" is no double`}, {"double", `12345678901234567890`, `12345678901234567000`},
		{"decimal(5,2)", `1.5`, `1.50`}, {"decimal(5,2)", `"-999.99"`, `-999.99`}, {"decimal(5,2)", `1000`, "is no decimal(5,2)"}, {"decimal(5,2)", `1.999`, "is no decimal"}, {"decimal(5,2)", `1.990`, `1.99`},
		{"decimal(38,0)", `12345678901234567890123`, `12345678901234567890123`},
		{"boolean", `true`, `true`}, {"boolean", `"false"`, `false`}, {"boolean", `1`, "is no boolean"},
		{"timestamp", `"2026-03-01T12:00:00.5+01:00"`, `"2026-03-01T11:00:00.5Z"`}, {"timestamp", `17`, "stands in a string"}, {"timestamp", `"soon"`, "is no time"},
		{"date", `"2026-03-01"`, `"2026-03-01"`}, {"binary", `"AQI="`, `"AQI="`}, {"binary", `"?"`, "base64"},
		{"variant", `{"a":[1,2.50,"x",null,true]}`, `{"a":[1,2.50,"x",null,true]}`}, {"variant", `"` + strings.Repeat("é", 50) + `"`, `"` + strings.Repeat("é", 50) + `"`},
		{"variant", `123456789012`, `123456789012`}, {"variant", `300`, `300`}, {"string", `null`, `would allow`}, {"string", `"x`, "does not end"},
	} {
		typ, err := column.ParsePrimitive(tt.typ)
		if err != nil {
			t.Fatal(err)
		}
		schema := &column.Schema{Fields: []column.Field{{Name: "first", Type: column.Of(column.KindLong)}, {Name: "v", Type: typ}, {Name: record.Rest, Type: column.Of(column.KindString)}}}
		b, r := column.NewBatch(schema), NewRowReader(schema, nil)
		read := func(text string) error { return r.Read([]byte(text), b) }
		if err := read(`{"first":0,"v":` + tt.in + `}`); err != nil {
			if !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%s from %s: got %v, want %s", tt.typ, tt.in, err, tt.want)
			}
			for _, c := range b.Columns {
				if err := c.Check("v"); err != nil || c.Len != 0 {
					t.Errorf("%s from %s left %d rows: %v", tt.typ, tt.in, c.Len, err)
				}
			}
			continue
		}
		if err := read(` { "new" : [1, {}], "v":` + tt.in + ` , "v":` + tt.in + `,"first":1, "x":2} `); err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{`{"first":0,"v":` + tt.want + `}`, `{"first":1,"v":` + tt.want + `,"new" : [1, {}],"x":2}`} {
			row := record.Row{Batch: b, At: int32(i)}
			if got, err := new(rowJSON).Append(nil, unsafe.Pointer(&row)); err != nil || string(got) != want {
				t.Errorf("%s from %s: got %s (%v), want %s", tt.typ, tt.in, got, err, want)
			}
		}
	}
}

// A column has the member of its name, else the one that differs only in letter case or in the signs between
// words. Which of two such is meant nobody can tell.
func TestRowsFindNames(t *testing.T) {
	long := column.Of(column.KindLong)
	schema := &column.Schema{Fields: []column.Field{{Name: "id", Type: long}, {Name: "unit_price", Type: long, Nullable: true}, {Name: record.Rest, Type: column.Of(column.KindString)}}}
	r := NewRowReader(schema, []bool{false, true, false})
	for _, tt := range []struct{ in, want string }{
		{`{"id":1,"Unit Price":7,"x":0}`, `{"id":1,"unit_price":7,"x":0}`},
		{`{"UNITPRICE":7,"ID":1}`, `{"id":1,"unit_price":7}`},
		{`{"ID":2,"x":0,"id":1}`, `{"id":1,"unit_price":null,"ID":2,"x":0}`},
		{`{"id":1,"unit_price":null,"Unit_Price":7}`, `{"id":1,"unit_price":null,"Unit_Price":7}`},
		{`{"id":1,"Unit_Price":"x"}`, `field unit_price: "x" is no long`},
		{`{"id":1,"Unit_Price":7,"unitPrice":8}`, `no JSON record, at byte 23: "Unit_Price" and "unitPrice" are both the field unit_price: name it as one of them is written`},
		{`{"idea":1}`, `the record has no field "id"`},
	} {
		b := column.NewBatch(schema)
		got := ""
		if err := r.Read([]byte(tt.in), b); err != nil {
			got = err.Error()
		} else if text, err := new(rowJSON).Append(nil, unsafe.Pointer(&record.Row{Batch: b})); err != nil {
			t.Fatal(err)
		} else {
			got = string(text)
		}
		if got != tt.want {
			t.Errorf("%s:\ngot  %s\nwant %s", tt.in, got, tt.want)
		}
	}
}
