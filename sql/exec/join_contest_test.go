package exec

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
)

// A filter between a join and its reader prevents the contest, and so gives the expected rows.
func TestContestsDropOnlyPairsThatCannotMatter(t *testing.T) {
	call := func(function, of string) plan.Call {
		return plan.Call{Name: function, Function: function, Argument: plan.Col(of)}
	}
	by := func(name string, o column.Order) []plan.SortKey {
		return []plan.SortKey{{Column: name, Order: o}, {Column: "bat"}}
	}
	for _, c := range []struct {
		reader plan.Op
		drops  bool
	}{
		{plan.Aggregate{Keys: []string{"bk", "av"}, Calls: []plan.Call{call("max", "bv"), call("min", "bat")}}, true},
		{plan.Aggregate{Keys: []string{"bv", "bat"}, Calls: []plan.Call{call("min", "av")}}, true},
		{plan.TopN{Partition: []string{"av", "bk"}, Order: by("bv", column.Order{Descending: true}), N: 1}, true},
		{plan.TopN{Partition: []string{"av"}, Order: by("bv", column.Order{NullsLast: true}), N: 2, Rank: true}, true},
		{plan.Aggregate{Keys: []string{"bat"}, Calls: []plan.Call{call("max", "bv")}}, false},
		{plan.Aggregate{Keys: []string{"bk"}, Calls: []plan.Call{call("max", "bv"), call("min", "av")}}, false},
		{plan.Aggregate{Keys: []string{"bk"}, Calls: []plan.Call{call("max", "bv"), call("sum", "bv")}}, false},
	} {
		for seed := range testenv.Seeds(4) {
			rng := rand.New(rand.NewPCG(seed, 13))
			a, _ := history(rng, 60, false)
			b, _ := history(rng, 60, false)
			run := func(filtered bool) (rows []string, pairs int) {
				p, on := &testPlan{t: t}, plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
				n := p.add("joined", []plan.Op{on, within(on, 20, 20)}[seed%2], p.timedInput("a"), p.timedInput("b"))
				if filtered {
					n = p.add("all", plan.Filter{Condition: p.expr("ak = bk")}, n)
				}
				p.add("best", c.reader, p.add("picked", plan.Pick([]string{"bv", "av", "bat", "bk"}), n))
				rows, h := p.run(seed, map[string][]fact{"a": a, "b": b})
				return rows, len(streamtest.Rows[Row](h, "joined"))
			}
			want, all := run(true)
			got, pairs := run(false)
			if !slices.Equal(got, want) || pairs < all != c.drops {
				t.Fatalf("seed %d: %s reads %d of %d pairs\n got %q\nwant %q", seed, c.reader, pairs, all, got, want)
			}
		}
	}
}
