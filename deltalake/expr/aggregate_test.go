package expr

import (
	"errors"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// aggregateOf computes a function over texts that are cast to a type.
func aggregateOf(t *testing.T, function string, typ *column.Type, texts ...string) (string, error) {
	a, err := NewAggregate(AggregateCall{Function: function, Argument: typ})
	if err != nil {
		return "", err
	}
	var s Slot
	v, out := column.NewVector(typ), column.NewVector(a.Type)
	for i, text := range texts {
		if !v.AppendScalar(column.TextOf(text)) {
			t.Fatal(typ, text)
		}
		if err := a.Add(&s, new(Tail), v, i); err != nil {
			return "", err
		}
	}
	if err := a.Result(out, &s, nil); err != nil {
		return "", err
	}
	return column.ScalarAt(out, 0).Text() + " " + a.Type.String(), nil
}

func TestAggregateResultsAndTypes(t *testing.T) {
	long, double, most, nines := column.Of(column.KindLong), column.Of(column.KindDouble), "9223372036854775807", strings.Repeat("9", 38)
	for _, c := range []struct {
		function string
		typ      *column.Type
		values   string
		want     string // "": overflow
	}{
		{"avg", column.DecimalOf(10, 2), "0.10 10.20", "5.150000 decimal(14,6)"},
		{"avg", column.DecimalOf(3, 0), "-1 -1 0", "-0.6667 decimal(7,4)"},
		{"sum", column.DecimalOf(10, 2), "0.10 10.20", "10.30 decimal(20,2)"},
		{"sum", column.Of(column.KindByte), "127 127", "254 long"},
		{"avg", long, "1 2", "1.5 double"},
		{"sum", double, "1e16 1 -1e16 1", "2.0 double"},
		{"max", column.Of(column.KindDate), "1969-01-01 1960-01-01", "1969-01-01 date"},
		{"min", long, "", "NULL long"},
		{"count", long, "", "0 long"},
		{"sum", long, most + " 1 -2", "9223372036854775806 long"},
		{"sum", long, most + " 1", ""},
		{"sum", column.DecimalOf(38, 0), nines + " 1", ""},
		{"avg", column.DecimalOf(38, 0), nines, ""},
	} {
		got, err := aggregateOf(t, c.function, c.typ, strings.Fields(c.values)...)
		if got != c.want || errors.Is(err, ErrOverflow) != (c.want == "") {
			t.Errorf("%s of %s: got %q, %v, want %q", c.function, c.values, got, err, c.want)
		}
	}
	for function, typ := range map[string]*column.Type{"median": long, "sum": column.Of(column.KindString), "min": column.VariantType()} {
		if _, err := aggregateOf(t, function, typ); err == nil {
			t.Errorf("%s of a %s is accepted", function, typ)
		}
	}
}

// recomputed returns the value of a function from all its values.
func recomputed(a *Aggregate, values []column.Scalar) column.Scalar {
	compare := func(x, y column.Scalar) int { c, _ := x.Compare(y); return c }
	values = slices.DeleteFunc(values, func(x column.Scalar) bool { return x.Kind == column.NullScalar })
	slices.SortFunc(values, compare)
	if a.Distinct {
		values = slices.CompactFunc(values, func(x, y column.Scalar) bool { return compare(x, y) == 0 })
	}
	switch {
	case a.Function == "count":
		return column.Scalar{Kind: column.IntScalar, Int: int64(len(values))}
	case len(values) == 0:
		return column.Scalar{}
	case a.Function == "min":
		return values[0]
	case a.Function == "max":
		return values[len(values)-1]
	}
	sum, special, n := new(big.Rat), 0.0, int64(1)
	for _, x := range values {
		if x.Kind == column.FloatScalar && x.Real-x.Real != 0 {
			special += x.Real
		} else if x.Kind == column.FloatScalar {
			sum.Add(sum, new(big.Rat).SetFloat64(x.Real))
		} else if r, ok := new(big.Rat).SetString(x.Text()); ok {
			sum.Add(sum, r)
		}
	}
	if a.Function == "avg" {
		n = int64(len(values))
	}
	if f, _ := sum.Float64(); a.Type.Kind == column.KindDouble {
		return column.Scalar{Kind: column.FloatScalar, Real: (f + special) / float64(n)}
	}
	x, _ := column.TextOf(sum.Quo(sum, big.NewRat(n, 1)).FloatString(a.Type.Scale)).Cast(a.Type)
	return x
}

// Values are added to two states, some are taken back, and the states are merged.
func TestAggregatesAgainstRecomputation(t *testing.T) {
	types := []*column.Type{column.Of(column.KindInteger), column.Of(column.KindLong), column.Of(column.KindFloat), column.Of(column.KindDouble), column.DecimalOf(30, 20), column.Of(column.KindString)}
	for seed := range uint64(600) {
		rng := rand.New(rand.NewPCG(seed, 3))
		a, err := NewAggregate(AggregateCall{AggregateNames[seed%5], types[seed/5%6], rng.IntN(2) == 0, rng.IntN(2) == 0})
		if err != nil {
			continue // a sum of strings
		}
		var slots [2]Slot
		var tails [2]Tail
		var present [2][]int
		v := column.NewVector(a.Argument)
		check := func(side int) {
			var values []column.Scalar
			for _, i := range present[side] {
				values = append(values, column.ScalarAt(v, i))
			}
			out := column.NewVector(a.Type)
			if err = errors.Join(err, a.Result(out, &slots[side], &tails[side])); err != nil {
				t.Fatal(seed, err)
			}
			if got, want := column.ScalarAt(out, 0).Text(), recomputed(a, values).Text(); got != want {
				t.Fatalf("seed %d: %+v is %s, want %s", seed, a.AggregateCall, got, want)
			}
		}
		for range 30 {
			side := rng.IntN(2)
			if n := len(present[side]); a.Retracts && n > 0 && rng.IntN(5) < 2 {
				k := rng.IntN(n)
				err = a.Retract(&slots[side], &tails[side], v, present[side][k])
				present[side] = slices.Delete(present[side], k, k+1)
			} else {
				x := []float64{math.NaN(), math.Inf(1), math.Inf(-1), 0.1, 1e9, -1e9, float64(rng.IntN(9) - 4)}[min(rng.IntN(24), 6)]
				if rng.IntN(8) == 0 || !v.AppendScalar(column.Scalar{Kind: column.FloatScalar, Real: x}) {
					v.AppendNull()
				}
				err = a.Add(&slots[side], &tails[side], v, v.Len-1)
				present[side] = append(present[side], v.Len-1)
			}
			check(side)
		}
		err = a.Merge(&slots[0], &tails[0], &slots[1], &tails[1])
		present[0] = append(present[0], present[1]...)
		check(0)
		check(1)
	}
}
