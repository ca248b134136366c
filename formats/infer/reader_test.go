package infer

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// A value is rescued unless its column holds it exactly.
func TestRescue(t *testing.T) {
	for name, tt := range map[string]struct{ fit, rescued []string }{
		"long":          {[]string{`-9223372036854775808`, `2.0`, `null`}, []string{`9223372036854775808`, `2.5`, `"2"`, `true`, `[]`}},
		"integer":       {[]string{`-2147483648`}, []string{`2147483648`}},
		"double":        {[]string{`0.1`, `0.10000000000000001`, `0e5`, `"-Infinity"`}, []string{`9007199254740993`, `1e999`, `1e-999`, `0.12345678901234567890`, `"1"`}},
		"float":         {[]string{`0.1`, `"NaN"`}, []string{`16777217`, `1e39`}},
		"decimal(4,2)":  {[]string{`-99.990`}, []string{`100`, `0.001`}},
		"string":        {[]string{`"\ud83d\ude00"`, `"\ufffd"`}, []string{`1`, `{}`, `"\ud83d"`}},
		"boolean":       {[]string{`false`}, []string{`"true"`, `0`}},
		"date":          {[]string{`"0001-01-01"`, `"1969-12-31"`}, []string{`"2026-01-01T10:00:00Z"`, `1`}},
		"timestamp":     {[]string{`"2026-01-01T10:00:00.123456+02:00"`}, []string{`"2026-01-01T10:00:00.1234567Z"`, `"soon"`}},
		"timestamp_ntz": {[]string{`"2026-01-01T10:00:00"`}, []string{`"2026-01-01T10:00:00+02:00"`}},
	} {
		typ, err := column.ParsePrimitive(name)
		if err != nil {
			t.Fatal(err)
		}
		r, v := NewReader([]column.Field{column.Col("x", typ)}, nil, 10), column.NewVector(typ)
		for i, value := range append(tt.fit, tt.rescued...) {
			want := ""
			if i >= len(tt.fit) {
				want = `{"X":` + value + `}`
			}
			err := r.Begin([]*column.Vector{v}, i, nil)
			r.Field("X", []byte(value))
			if got := string(r.End()); got != want || err != nil || v.Len != i+1 || r.Wanted() != nil {
				t.Errorf("%s as a %s: rescued %q (%v), want %q", value, name, got, err, want)
			}
		}
	}
}

// Names that a table cannot have, and values that tell no type, make no column and use none of the limit.
func TestWanted(t *testing.T) {
	r := NewReader(nil, []string{"Taken"}, 4)
	for _, f := range [][2]string{
		{"", "1"}, {"a b", "1"}, {"taken", "1"}, {"none", "null"}, {"empty", `{"a":[]}`}, {"σ", "1"}, {"ς", "1.5"},
		{"list", `[{"a":true},{"b":12345678901234567890,"c":1}]`}, {"late", "1"},
	} {
		r.Field(f[0], []byte(f[1]))
	}
	if got, want := column.StructOf(r.Wanted()...).String(), "struct<σ:double,list:array<struct<a:boolean,b:decimal(38,0)>>>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
