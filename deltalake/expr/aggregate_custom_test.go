package expr

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
)

// A state that is merged from two halves, and from which further values were retracted, has the result of the values
// that remain.
func TestCustomAggregatesMergeAndRetract(t *testing.T) {
	entry := column.StructOf(column.Col("key", long), column.Col("separator", text), column.Col("value", text))
	for seed := range testenv.Seeds(40) {
		r := rand.New(rand.NewPCG(seed, 2))
		numbers, entries := column.NewVector(double), column.NewVector(entry)
		const kept, all = 8, 12
		for i := range all {
			x := 1e9 + r.Float64()
			if i >= kept {
				x = []float64{1e100, -3e40, math.NaN(), math.Inf(1)}[i-kept]
			}
			numbers.AppendDouble(x)
			entries.Children[0].AppendLong(r.Int64N(3))
			entries.Children[1].AppendString("+")
			entries.Children[2].AppendString("abc"[r.IntN(3):])
			entries.AppendElements()
		}
		for name := range strings.FieldsSeq(`var_pop stddev_samp covariance bit_and bit_or bit_xor min_by max_by at_min first
			last earliest latest values sorted_values collect_list sorted_list listagg sorted_listagg collect`) {
			call, values := AggregateCall{Function: name, Distinct: seed%2 == 0, Retracts: seed%4 < 2}, entries
			switch name {
			case "var_pop", "stddev_samp":
				values = numbers
			case "covariance":
				pair := column.StructOf(column.Col("x", double), column.Col("y", double))
				values = &column.Vector{Type: pair, Len: all, Children: []*column.Vector{numbers, numbers}}
			case "bit_and", "bit_or", "bit_xor":
				values = entries.Children[0]
			case "latest", "values", "sorted_values":
				values = entries.Children[2]
			case "collect":
				values = &column.Vector{Type: column.StructOf(entry.Fields[2]), Len: all, Children: entries.Children[2:]}
			}
			call.Argument = values.Type
			a, err := NewAggregate(call)
			check := func(err error) {
				if err != nil {
					t.Fatalf("%+v: %v", call, err)
				}
			}
			check(err)
			var slots [3]Slot
			var tails [3]Tail
			split := r.IntN(kept + 1)
			for i := range kept {
				half := 1 + bit(i >= split)
				check(a.Add(&slots[0], &tails[0], values, i))
				check(a.Add(&slots[half], &tails[half], values, i))
			}
			for i := kept; i < all && call.Retracts; i++ {
				check(a.Add(&slots[2], &tails[2], values, i))
			}
			check(a.Merge(&slots[1], &tails[1], &slots[2], &tails[2]))
			for i := kept; i < all && call.Retracts; i++ {
				check(a.Retract(&slots[1], &tails[1], values, i))
			}
			out := column.NewVector(a.Type)
			check(a.Result(out, &slots[0], &tails[0]))
			check(a.Result(out, &slots[1], &tails[1]))
			want, err := out.NestedAt(0)
			check(err)
			got, err := out.NestedAt(1)
			check(err)
			if got.Text() != want.Text() || want.Kind == column.NullScalar || want.Kind == column.FloatScalar && !(want.Real < 1) {
				t.Errorf("seed %d: %+v is %s, want %s", seed, call, got.Text(), want.Text())
			}
		}
	}
}
