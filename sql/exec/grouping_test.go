package exec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func inBatches(rows Rows, name string) Rows {
	return stream.ProcessMany(rows, name+" batches", func(out stream.Emitter[Row], rows []Row) error {
		emitAll(out, rows, 0, record.Gather(rows))
		return nil
	})
}

// fewValues returns a slice of a batch whose columns have one to five values, and sometimes nulls.
func fewValues(rng *rand.Rand) *column.Batch {
	b := column.NewBatch(column.NewSchema(column.Col("l", longType), column.Col("i", column.Of(column.KindInteger)),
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
		g := groupRows(b, columns)
		made, _ := keying{columns: columns}.keys(record.Run{Batch: b, At: column.AllRows(b.Len)})
		var keys, sorts []string
		v, order := b.Columns[rng.IntN(4)], column.Order{Descending: rng.IntN(2) == 0, NullsLast: rng.IntN(2) == 0}
		for i := range b.Len {
			keys = append(keys, string(appendKey(nil, b.Columns, columns, i)))
			sorts = append(sorts, string(v.AppendSortKey(nil, i, order)))
			if first := int(g.first[g.of[i]]); first != slices.Index(keys, keys[i]) || made.StringAt(i) != keys[i] {
				t.Fatalf("seed %d: row %d has the key %q and is with row %d of %q", seed, i, made.StringAt(i), first, keys)
			}
		}
		want := slices.DeleteFunc(column.AllRows(b.Len), func(i int32) bool {
			return slices.ContainsFunc(column.AllRows(b.Len), func(j int32) bool {
				return j < i && keys[j] == keys[i] && sorts[j] < sorts[i]
			})
		})
		if got := g.unbeaten(v, order); !slices.Equal(got, want) {
			t.Fatalf("seed %d: unbeaten are %v, want %v", seed, got, want)
		}
		g.release()
	}
}

// The loops over longs leave the slots that single updates leave, also beyond the range of a long.
func TestFoldedColumnsAgainstSingleRows(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 22))
		v := fewValues(rng).Columns[0]
		a, err := expr.NewAggregate(expr.AggregateCall{Function: expr.AggregateNames[seed%5], Argument: longType})
		must(err)
		f, got := fold{Aggregate: a, linear: a.Linear()}, make([]expr.Slot, 1)
		var want expr.Slot
		var rows []foldRow
		for i := range v.Len {
			sign := 1 - 2*oneIf(f.linear && rng.IntN(2) == 0)
			rows = append(rows, foldRow{0, int32(i), int32(sign)})
			must(f.update(&want, nil, v, i, sign))
		}
		must(f.column([]accumulator{{slots: got}}, rows, 0, v, false))
		if got[0] != want {
			t.Fatalf("seed %d: %s is %+v, want %+v", seed, a.Function, got[0], want)
		}
	}
}

// A value that repeats in a large set still counts for another filter, in another group, and after its group expired.
func TestRepeatedDistinctValues(t *testing.T) {
	p := &testPlan{t: t, batched: true}
	p.TTL = time.Hour
	count := func(name, filter string) plan.Call {
		return plan.Call{Name: name, Function: "count", Argument: plan.Col("av"), Distinct: true, Filter: p.expr(filter)}
	}
	calls := []plan.Call{count("early", "second(aat) = 0"), count("late", "second(aat) = 1 and av < 500")}
	p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.input("a", false))
	var rows []fact
	for i := range int64(600 * 8) {
		rows = append(rows, fact{K: i % 2, V: i / 8, At: i / 2 % 2})
	}
	h := p.start()
	for round := range 2 {
		streamtest.PushAll(h, "a", rows)
		complete := slices.DeleteFunc(slices.Clone(streamtest.Rows[stream.Change[string]](h, "result")),
			func(c stream.Change[string]) bool { return c.Row[2:] != "600 500" })
		if len(complete) != 2*(round+1) {
			t.Fatalf("round %d: the complete results are %v", round, complete)
		}
		h.Wait(2 * time.Hour)
	}
}
