package agg

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
)

type row struct {
	N    int64
	F    float64
	Name string
	At   time.Time
}

// all has each aggregate once, one of them in a struct of its own.
type all struct {
	Count    Count
	Sum      Sum[int64]
	Floats   Sum[float64]
	Money    DecimalSum
	Mean     Mean
	Min      Min[int64]
	Max      Max[string]
	First    First[row]
	Last     Last[row]
	Inner    struct{ Top Top[row] }
	Collect  Collect[row]
	Distinct Distinct[string]
	Approx   Approx
	Middle   Quantiles
	Skipped  int `state:"-"`
}

func (a *all) add(r row) {
	a.Count.Add()
	a.Sum.Add(r.N)
	a.Floats.Add(r.F)
	a.Money.Add(dataflow.DecimalFromInt(r.N))
	a.Mean.Add(r.F)
	a.Min.Add(r.N)
	a.Max.Add(r.Name)
	a.First.Add(r.At, r)
	a.Last.Add(r.At, r)
	a.Inner.Top.Add(3, r)
	a.Collect.Add(r)
	a.Distinct.Add(r.Name)
	a.Approx.Add(r.Name)
	a.Middle.Add(r.F)
}

func byFields(a, b row) int {
	return cmp.Or(cmp.Compare(a.N, b.N), cmp.Compare(a.F, b.F), cmp.Compare(a.Name, b.Name), a.At.Compare(b.At))
}

// said is what the aggregates say that are exact.
func (a *all) said() string {
	return fmt.Sprint(a.Count.Value(), a.Sum.Value(), a.Floats.Value(), a.Money.Value(), a.Mean.Value(), a.Min.Value(), a.Max.Value(),
		a.First.Value(), a.Last.Value(), a.Inner.Top.Value(), a.Collect.Value(), a.Distinct.Value(), a.Distinct.All())
}

// want is the same by sorting all rows.
func want(rows []row) string {
	if len(rows) == 0 {
		return fmt.Sprint(0, 0, 0.0, 0, 0.0, 0, "", row{}, row{}, []row{}, []row{}, 0, []string{})
	}
	var sum int64
	floats := 0.0 // of eighths, whose sum is exact
	var names []string
	for _, r := range rows {
		sum, floats, names = sum+r.N, floats+r.F, append(names, r.Name)
	}
	slices.Sort(names)
	sorted := slices.SortedFunc(slices.Values(rows), byFields)
	top := slices.Clone(sorted[max(0, len(rows)-3):])
	slices.Reverse(top)
	byTime := slices.SortedStableFunc(slices.Values(sorted), func(a, b row) int { return a.At.Compare(b.At) })
	last := names[len(names)-1]
	names = slices.Compact(names)
	return fmt.Sprint(len(rows), sum, floats, sum, floats/float64(len(rows)), sorted[0].N, last,
		byTime[0], byTime[len(rows)-1], top, sorted, len(names), names)
}

// All aggregates say what a walk over all rows says, however rows are dealt and merged.
func TestAggregates(t *testing.T) {
	for seed := range testenv.Seeds(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		n := r.IntN([]int{3, 40, 3000}[seed%3])
		names := 1 + r.IntN(2*n+1)
		parts := make([]all, 1+r.IntN(5))
		var rows []row
		for range n {
			v := row{r.Int64N(100) - 50, float64(r.IntN(1e6)-1e5) / 8, fmt.Sprint("name ", r.IntN(names)), time.Unix(r.Int64N(20), 0).UTC()}
			rows = append(rows, v)
			parts[r.IntN(len(parts))].add(v)
		}
		for len(parts) > 1 {
			i := r.IntN(len(parts) - 1)
			Merge(&parts[i], parts[i+1])
			parts = slices.Delete(parts, i+1, i+2)
		}
		a := &parts[0]
		if got, want := a.said(), want(rows); got != want {
			t.Fatalf("seed %d, %d rows:\n got %s\nwant %s", seed, n, got, want)
		}
		have := float64(a.Distinct.Value())
		if off := math.Abs(float64(a.Approx.Value()) - have); off > 5*0.016*have || have <= 256 && off > 0 {
			t.Errorf("seed %d: about %d of %v different names", seed, a.Approx.Value(), have)
		}
		slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.F, b.F) })
		for _, part := range []float64{0, 0.01, 0.5, 0.9, 1} {
			if n == 0 {
				continue
			}
			exact := rows[int(part*float64(n-1))].F
			if got := a.Middle.Value(part); math.Abs(got-exact) > 0.010001*math.Abs(exact) {
				t.Errorf("seed %d: quantile %v is %v, want %v", seed, part, got, exact)
			}
		}
	}
}

// The order in which floats come does not show in their sum.
func TestSumOfFloats(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	values := make([]float64, 1000)
	for i := range values {
		values[i] = r.NormFloat64() * math.Pow(10, float64(r.IntN(9)))
	}
	var first float64
	for i := range 100 {
		var halves [2]Sum[float64]
		r.Shuffle(len(values), func(i, j int) { values[i], values[j] = values[j], values[i] })
		for _, v := range values {
			halves[r.IntN(2)].Add(v)
		}
		halves[0].Merge(halves[1])
		if got := halves[0].Value(); i == 0 {
			first = got
		} else if got != first {
			t.Fatalf("the sum is %v and, in another order, %v", first, got)
		}
	}
	for _, tt := range [][3]float64{{math.Inf(1), 1, math.Inf(1)}, {math.MaxFloat64, math.MaxFloat64, math.Inf(1)}} {
		var s Sum[float64]
		s.Add(tt[0])
		s.Add(tt[1])
		if got := s.Value(); got != tt[2] {
			t.Errorf("%v and %v make %v, want %v", tt[0], tt[1], got, tt[2])
		}
	}
}

// Estimates hold over the whole range of counts.
func TestApproxOfMany(t *testing.T) {
	var a Approx
	n := int64(0)
	for _, upTo := range []int64{256, 257, 1000, 10_000, 100_000, 1_000_000} {
		for ; n < upTo; n++ {
			a.AddInt(n)
			a.AddInt(n / 2)
		}
		if off := float64(a.Value()-n) / float64(n); math.Abs(off) > 4*0.016 {
			t.Errorf("%d numbers are told as %d", n, a.Value())
		}
	}
}

// What cannot be summed or kept is said.
func TestPanics(t *testing.T) {
	for want, f := range map[string]func(){
		"agg: the sum of 100 and 28 is beyond int8: convert to a wider type before Add":   func() { s := Sum[int8]{High: 100}; s.Add(28) },
		"agg: the sum of -100 and -29 is beyond int8: convert to a wider type before Add": func() { s := Sum[int8]{High: -100}; s.Add(-29) },
		"agg: the sum of 200 and 56 is beyond uint8: convert to a wider type before Add":  func() { s := Sum[uint8]{High: 200}; s.Add(56) },
		"agg: Top is to keep 0 values: say 1 or more":                                     func() { new(Top[int]).Add(0, 1) },
		"agg.Merge cannot merge int: it takes structs whose fields are aggregates such as agg.Count": func() {
			Merge(new(int), 1)
		},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			}()
			f()
		}()
	}
}
