package expr

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func randomDouble(rng *rand.Rand) float64 {
	sign := float64(1 - 2*rng.IntN(2))
	switch rng.IntN(12) {
	case 0:
		return []float64{math.NaN(), math.Inf(1), math.Inf(-1)}[rng.IntN(3)]
	case 1, 2:
		return sign * math.MaxFloat64 / float64(1+rng.IntN(3))
	case 3, 4, 5:
		return sign * math.Ldexp(rng.Float64(), rng.IntN(2098)-1074)
	case 6, 7:
		return sign * math.Ldexp(rng.Float64(), rng.IntN(120))
	}
	return float64(rng.IntN(10_000)) / 100
}

// rationalSum adds the finite values as fractions, and rounds once.
func rationalSum(values []float64) float64 {
	exact, others := new(big.Rat), 0.0
	for _, x := range values {
		if math.IsNaN(x) || math.IsInf(x, 0) {
			others += x
		} else {
			exact.Add(exact, new(big.Rat).SetFloat64(x))
		}
	}
	if others != 0 {
		return others
	}
	sum, _ := exact.Float64()
	return sum
}

func doubles(values ...float64) *column.Vector {
	v := column.NewVector(double)
	for _, x := range values {
		v.AppendDouble(x)
	}
	return v
}

// After any additions and retractions, a sum is the correctly rounded one of the values that remain, also if it is
// merged from partial sums. A settled sum gives that result without its tail.
func TestRetractedDoublesLeaveNoTrace(t *testing.T) {
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 1))
		function := []string{"sum", "avg"}[seed%2]
		a, _ := NewAggregate(AggregateCall{Function: function, Argument: double, Retracts: true})
		var slots [3]Slot // the whole, and two parts
		var tails [3]Tail
		var remain []float64
		for step := range 80 {
			x, sign, update := randomDouble(rng), int64(1), a.Add
			if i := rng.IntN(8); i < len(remain) {
				x, sign, update = remain[i], -1, a.Retract
				remain = slices.Delete(remain, i, i+1)
			} else {
				remain = append(remain, x)
			}
			part := 1 + rng.IntN(2)
			_ = update(&slots[0], &tails[0], doubles(x), 0) // sums of doubles cannot fail
			_ = a.AddSignedWith(&slots[part], &tails[part], doubles(x), 0, sign)
			merged, mergedTail := slots[1], tails[1]
			_ = a.MergeSignedWith(&merged, &mergedTail, &slots[2], &tails[2])
			if len(remain) == 0 {
				if !merged.CancelledWith(&mergedTail) || tails[0].Text != "" {
					t.Fatalf("seed %d, step %d: an empty sum has %+v and %+v", seed, step, merged, mergedTail)
				}
				continue
			}
			want, got := rationalSum(remain), doubles()
			if function == "avg" {
				want /= float64(len(remain))
			}
			_, _ = a.Result(got, &slots[0], &tails[0]), a.Result(got, &merged, &mergedTail)
			slots[0].Settle(&tails[0]) // later steps show that this keeps the sum
			_ = a.Result(got, &slots[0], nil)
			for _, x := range got.Doubles {
				if x != want && !(math.IsNaN(x) && math.IsNaN(want)) {
					t.Fatalf("seed %d, step %d: the %s of %v is %v, want %v", seed, step, function, remain, got.Doubles, want)
				}
			}
		}
	}
}

// An earlier release may have stored a sum that has overflowed. It keeps its result, which was emitted.
func TestReleasedOverflowStillOpens(t *testing.T) {
	a, _ := NewAggregate(AggregateCall{Function: "sum", Argument: double, Retracts: true})
	s, tail, got := Slot{Count: 2, Real: math.Inf(1)}, Tail{}, doubles()
	_, _ = a.Retract(&s, &tail, doubles(1e308), 0), a.Result(got, &s, &tail)
	_, _ = a.Retract(&s, &tail, doubles(1e308), 0), a.Add(&s, &tail, doubles(0.5), 0)
	_ = a.Result(got, &s, &tail)
	if !slices.Equal(got.Doubles, []float64{math.Inf(1), 0.5}) {
		t.Errorf("got %v", got.Doubles)
	}
}

func BenchmarkSumOfDoubles(b *testing.B) {
	rng, prices, wide := rand.New(rand.NewPCG(1, 1)), doubles(), doubles()
	for range 1024 {
		prices.AppendDouble(float64(rng.IntN(100_000)) / 100)
		wide.AppendDouble(math.Ldexp(rng.Float64(), rng.IntN(400)-200))
	}
	for _, c := range []struct {
		name     string
		values   *column.Vector
		retracts bool
	}{{"appends", prices, false}, {"retracts", prices, true}, {"retracts wide", wide, true}} {
		b.Run(c.name, func(b *testing.B) {
			a, _ := NewAggregate(AggregateCall{Function: "sum", Argument: double, Retracts: c.retracts})
			var s Slot
			var tail Tail
			for i := range b.N {
				_ = a.Add(&s, &tail, c.values, i%1024)
			}
		})
	}
}
