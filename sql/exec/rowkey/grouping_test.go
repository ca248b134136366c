package rowkey

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// fewValues returns a slice of a batch whose columns have one to five values, and sometimes nulls.
func fewValues(rng *rand.Rand) *column.Batch {
	b := column.NewBatch(column.NewSchema(column.Col("l", column.Of(column.KindLong)),
		column.Col("i", column.Of(column.KindInteger)),
		column.Col("s", column.Of(column.KindString)), column.Col("x", column.Of(column.KindDouble))))
	b.Len = 3 + rng.IntN(60)
	for c, v := range b.Columns {
		values, nulls := 1+rng.IntN(5), rng.IntN(3) == 0
		for range b.Len {
			switch k := rng.IntN(values); {
			case nulls && rng.IntN(4) == 0:
				v.AppendNull()
			case c == 0:
				v.AppendLong([]int64{0, 1, -1, math.MinInt64, math.MaxInt64}[k])
			case c == 1:
				v.AppendInt(int32(k - 1))
			case c == 2:
				v.AppendString([]string{"aa", "ab", "a", "", "a\x00"}[k])
			default:
				v.AppendDouble([]float64{0, math.Copysign(0, -1), math.NaN(), -math.NaN(), 1}[k])
			}
		}
	}
	return b.Slice(1, b.Len-1)
}

// Groups, key columns and unbeaten rows are those that the binary key of each row gives.
func TestGroupingAgainstKeys(t *testing.T) {
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 21))
		b, columns := fewValues(rng), rng.Perm(4)[:rng.IntN(4)]
		g := GroupRows(b, columns)
		made, _ := Column{Columns: columns}.keys(record.Run{Batch: b, At: column.AllRows(b.Len)})
		var keys, sorts []string
		v, order := b.Columns[rng.IntN(4)], column.Order{Descending: rng.IntN(2) == 0, NullsLast: rng.IntN(2) == 0}
		for i := range b.Len {
			keys = append(keys, string(Append(nil, b.Columns, columns, i)))
			sorts = append(sorts, string(v.AppendSortKey(nil, i, order)))
			if first := int(g.FirstRows[g.GroupOf[i]]); first != slices.Index(keys, keys[i]) ||
				made.StringAt(i) != keys[i] {
				t.Fatalf("seed %d: row %d has the key %q and is with row %d of %q", seed, i, made.StringAt(i), first, keys)
			}
		}
		want := slices.DeleteFunc(column.AllRows(b.Len), func(i int32) bool {
			return slices.ContainsFunc(column.AllRows(b.Len), func(j int32) bool {
				return j < i && keys[j] == keys[i] && sorts[j] < sorts[i]
			})
		})
		if got := g.Unbeaten(v, order); !slices.Equal(got, want) {
			t.Fatalf("seed %d: unbeaten are %v, want %v", seed, got, want)
		}
		g.Release()
	}
}
