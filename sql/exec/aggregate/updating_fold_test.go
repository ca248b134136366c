package aggregate

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/test/rig/plantest"
)

// The loops over longs leave the slots that single updates leave, also beyond the range of a long.
func TestFoldedColumnsAgainstSingleRows(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 22))
		v, values, nulls := column.NewVector(plantest.Long), 1+rng.IntN(5), rng.IntN(3) == 0
		for range 1 + rng.IntN(60) {
			if nulls && rng.IntN(4) == 0 {
				v.AppendNull()
			} else {
				v.AppendLong([]int64{0, 1, -1, math.MinInt64, math.MaxInt64}[rng.IntN(values)])
			}
		}
		a, err := expr.NewAggregate(expr.AggregateCall{Function: expr.AggregateNames[seed%5], Argument: plantest.Long})
		operator.Must(err)
		f, got := fold{Aggregate: a, linear: a.Linear()}, make([]expr.Slot, 1)
		var want expr.Slot
		var rows []foldRow
		for i := range v.Len {
			sign := 1 - 2*oneIf(f.linear && rng.IntN(2) == 0)
			rows = append(rows, foldRow{0, int32(i), int32(sign)})
			operator.Must(f.update(&want, nil, v, i, sign))
		}
		operator.Must(f.column([]accumulator{{slots: got}}, rows, 0, v, false))
		if got[0] != want {
			t.Fatalf("seed %d: %s is %+v, want %+v", seed, a.Function, got[0], want)
		}
	}
}
