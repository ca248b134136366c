package flow

import (
	"math"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// Keys are equal exactly when their values are, however the numbers were written.
func TestEqualNumbersAreOneKey(t *testing.T) {
	key := func(json string, double float64) rowKey {
		var v column.Variant
		if err := v.UnmarshalJSON([]byte(json)); err != nil {
			t.Fatal(err)
		}
		loose, typed := column.NewVector(column.VariantType()), column.NewVector(column.Of(column.KindDouble))
		loose.AppendVariant(v)
		typed.Doubles, typed.Len = []float64{double}, 1
		return keyText([]int{0, 1})(Row{Batch: &column.Batch{Len: 1, Columns: []*column.Vector{loose, typed}}}).NormalizedKey()
	}
	groups := [][]rowKey{
		{key("7.5", 0), key("7.500", math.Copysign(0, -1))},
		{key("70", 1), key("70.0", 1), key("70.00", 1)},
		{key("7", 1), key("7.0", 1)},
		{key("0", math.NaN()), key("-0.00", -math.NaN())},
		{key(`"7.5"`, 0)},
		{key(`"7.50"`, 0)},
	}
	seen := map[rowKey]bool{}
	for _, equal := range groups {
		for _, k := range equal {
			if k != equal[0] || seen[k] {
				t.Errorf("key %v is not that of %v alone", k, equal[0])
			}
		}
		seen[equal[0]] = true
	}
}
