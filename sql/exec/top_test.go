package exec

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

// randomTopN returns a top-n by k, and its order. Rows that tie under row_number are equal.
func randomTopN(rng *rand.Rand) (plan.TopN, func(a, b fact) int) {
	order := column.Order{Descending: rng.IntN(2) == 0, NullsLast: rng.IntN(2) == 0}
	op := plan.TopN{Partition: []string{"ak"}, Order: []plan.SortKey{{Column: "av", Order: order}}, N: 1 + rng.IntN(5), Rank: rng.IntN(2) == 0}
	if !op.Rank {
		op.Order = append(op.Order, plan.SortKey{Column: "aat"})
	}
	if rng.IntN(2) == 0 {
		op.Number = "number"
	}
	return op, func(a, b fact) int {
		c := cmp.Compare(a.V, b.V)
		if null := a.V < 0 || b.V < 0; null && order.NullsLast || !null && order.Descending {
			c = -c
		}
		if op.Rank {
			return c
		}
		return cmp.Or(c, cmp.Compare(a.At, b.At))
	}
}

// topOf returns the result for some rows, with the given values before the number.
func topOf(op plan.TopN, order func(a, b fact) int, all []fact, window ...int64) (result []string) {
	for k := int64(-1); k < 3; k++ {
		rows := slices.DeleteFunc(slices.Clone(all), func(f fact) bool { return f.K != k })
		slices.SortFunc(rows, order)
		for i, f := range rows {
			if op.Rank {
				i = slices.IndexFunc(rows, func(o fact) bool { return order(o, f) == 0 })
			}
			values := append([]int64{f.K, f.V, f.At}, window...)
			if op.Number != "" {
				values = append(values, int64(i+1))
			}
			if i < op.N {
				result = append(result, line(values...))
			}
		}
	}
	return result
}

func TestChangingTopNAgainstSorting(t *testing.T) {
	for seed := range testenv.Seeds(80) {
		rng := rand.New(rand.NewPCG(seed, 3))
		p, retracts := &testPlan{t: t}, seed%2 == 0
		op, order := randomTopN(rng)
		p.add("best", op, p.input("a", retracts))
		changes, remain := history(rng, 70, retracts)
		if seed%4 == 0 {
			overtake(rng, changes)
		}
		p.check(seed, map[string][]fact{"a": changes}, topOf(op, order, remain))
	}
}

func TestWindowTopNAgainstSorting(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		rng := rand.New(rand.NewPCG(seed, 4))
		p, slide := &testPlan{t: t}, int64(10>>(seed%2))
		op, order := randomTopN(rng)
		op.Window = &plan.Window{Size: 10 * time.Second, Slide: time.Duration(slide) * time.Second, Start: "from", End: "to"}
		p.add("best", op, p.input("a", false))
		rows, _ := history(rng, 90, false)
		var want []string
		for start := int64(90); start < 140; start += slide {
			within := slices.DeleteFunc(slices.Clone(rows), func(f fact) bool { return f.At < start || f.At >= start+10 })
			want = append(want, topOf(op, order, within, start, start+10)...)
		}
		p.check(seed, map[string][]fact{"a": rows}, want)
	}
}

// A pattern keeps packed rows in its partial matches, over a checkpoint and a restore at another parallelism.
func TestPackedRowsGoThroughPatterns(t *testing.T) {
	schema := factSchema("a")
	layout := column.NewLayout(schema)
	unpacked := func(r keyedRow) Row {
		b := column.NewBatch(schema)
		must(layout.Unpack(b.Columns, r.Row))
		return Row{Batch: b}
	}
	above := func(limit int64) func(keyedRow) bool {
		return func(r keyedRow) bool { return unpacked(r).Value(1).Int > limit }
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		facts := stream.Read(g, "a", gen.Sequence(0, func(int64) fact { return fact{} }), stream.EventTime(func(f fact) time.Time { return time.Unix(f.At, 0) }, 0))
		packed := pack(stream.Map(facts, "columns", func(f fact) Row { return f.row(schema) }), "packed", func(p *rowPacker, r Row) (keyedRow, bool) {
			return keyedRow{p.key(r, []int{0}), p.row(r, layout)}, true
		})
		rises := pattern.Begin("low", above(0)).FollowedBy("high", above(10)).Within(time.Minute).SkipPastLast()
		stream.Discard(pattern.Find(stream.KeyBy(packed, func(r keyedRow) string { return r.Key }), "rises", rises, func(m pattern.Match[keyedRow]) string {
			return lineOf(unpacked(m.First("low"))) + ", " + lineOf(unpacked(m.First("high")))
		}), "end")
		return nil
	}, nil, streamtest.Parallelism(2))
	streamtest.PushAll(h, "a", []fact{{K: 1, V: 1, At: 100}, {K: -1, V: 2, At: 101}, {K: 2, V: 3, At: 102}, {K: 1, V: -1, At: 103}})
	h.Rescale(3)
	streamtest.PushAll(h, "a", []fact{{K: -1, V: 20, At: 104}, {K: 1, V: 30, At: 105}, {K: 2, V: 40, At: 200}})
	h.Drain()
	if got := slices.Sorted(slices.Values(streamtest.Rows[string](h, "rises"))); !slices.Equal(got, []string{"-1 2 101, -1 20 104", "1 1 100, 1 30 105"}) {
		t.Errorf("got %q", got)
	}
}
