package rowkey

import (
	"math"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// The bytes of a key decide its key group, so they must stay those of each value's kind and text.
func TestTextKeysKeepTheirBytes(t *testing.T) {
	for typ, texts := range map[string][]string{
		"boolean": {"true"}, "integer": {"-70000"}, "float": {"0.1"}, "double": {"7", "1e300", "NaN", "-Inf", "-0.0"}, "decimal(38,3)": {"-0.050", "1e30"},
		"string": {"", "a, \x05b"}, "date": {"1969-12-31"}, "timestamp": {"2026-03-01 12:00:00", "2026-03-01 12:00:00.25"},
	} {
		of, err := column.ParsePrimitive(typ)
		if err != nil {
			t.Fatal(err)
		}
		v := column.NewVector(of)
		v.AppendNull()
		for _, text := range texts {
			if !v.AppendScalar(column.TextOf(text)) {
				t.Fatal(typ, text)
			}
		}
		keyOf := TextOf([]int{0, 0})
		for _, r := range record.All(&column.Batch{Len: v.Len, Columns: []*column.Vector{v}}) {
			s := r.Value(0)
			part := string(record.AppendKeyPart(nil, s.Kind, s.Text()))
			if got := keyOf(r); string(got) != part+part || got.String() != s.Text()+", "+s.Text() {
				t.Errorf("the key of the %s %s is %q", typ, s.Text(), string(got))
			}
			if n := testing.AllocsPerRun(100, func() { keyOf(r) }); n > 1 {
				t.Errorf("the key of the %s %s takes %v allocations", typ, s.Text(), n)
			}
		}
	}
}

// Keys are equal exactly when their values are, however the numbers were written.
func TestEqualNumbersAreOneKey(t *testing.T) {
	key := func(json string, double float64) Text {
		var v column.Variant
		if err := v.UnmarshalJSON([]byte(json)); err != nil {
			t.Fatal(err)
		}
		loose, typed := column.NewVector(column.VariantType()), column.NewVector(column.Of(column.KindDouble))
		loose.AppendVariant(v)
		typed.AppendDouble(double)
		return TextOf([]int{0, 1})(Row{Batch: &column.Batch{Len: 1,
			Columns: []*column.Vector{loose, typed}}}).NormalizedKey()
	}
	groups := [][]Text{
		{key("7.5", 0), key("7.500", math.Copysign(0, -1))},
		{key("70", 1), key("70.0", 1), key("70.00", 1)},
		{key("7", 1), key("7.0", 1)},
		{key("0", math.NaN()), key("-0.00", -math.NaN())},
		{key(`"7.5"`, 0)},
		{key(`"7.50"`, 0)},
	}
	seen := map[Text]bool{}
	for _, equal := range groups {
		for _, k := range equal {
			if k != equal[0] || seen[k] {
				t.Errorf("key %v is not that of %v alone", k, equal[0])
			}
		}
		seen[equal[0]] = true
	}
}
