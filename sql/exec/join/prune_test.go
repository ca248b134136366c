package join

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

// A filter between a join and its reader prevents pruning, and so gives the expected rows.
func TestPruningDropsOnlyPairsThatCannotMatter(t *testing.T) {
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
		for seed := range testenv.Seeds(6) {
			rng := rand.New(rand.NewPCG(seed, 13))
			a, _ := plantest.History(rng, 60, false)
			b, _ := plantest.History(rng, 60, false)
			kind := seed % 6 // regular, interval, lookup, temporal, and two interval joins with a unique input
			if kind >= 4 {
				a = []fact{{K: 0, V: 1, At: 100}, {K: 1, V: 1, At: 108}, {K: 2, V: 2, At: 116}}
			}
			run := func(filtered bool) (rows []string, pairs int) {
				p, on := newPlan(t), plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
				left, right := p.TimedInput("a"), p.TimedInput("b")
				if kind == 3 {
					right = p.Node("versions", plan.Versions{Key: on.RightKeys}, right)
				} else if kind >= 4 {
					on.Unique = plan.LeftInput
				}
				joins := []plan.Op{
					on, within(on, 20, 20), plan.LookupJoin{Join: on}, plan.TemporalJoin{Join: on, LeftTime: "aat", RightTime: "bat"},
					within(on, 20, 20), within(on, 3, 6),
				}
				n := p.Node("joined", joins[kind], left, right)
				if filtered {
					n = p.Node("all", plan.Filter{Condition: p.Expr("ak = bk")}, n)
				}
				p.Node("best", c.reader, p.Node("picked", plan.Pick([]string{"bv", "av", "bat", "bk"}), n))
				rows, h := p.Run(seed, map[string][]fact{"a": a, "b": b})
				return rows, len(streamtest.Rows[Row](h, "joined"))
			}
			want, all := run(true)
			got, pairs := run(false)
			if !slices.Equal(got, want) || kind < 2 && pairs < all != c.drops {
				t.Fatalf("seed %d: %s reads %d of %d pairs\n got %q\nwant %q", seed, c.reader, pairs, all, got, want)
			}
		}
	}
}

// A pair also loses to those of earlier batches, until its key gets another unique row.
func TestPruningOfAUniqueRowSpansBatches(t *testing.T) {
	p := uniqueJoins(t)[1]
	most := plan.Call{Name: "most", Function: "max", Argument: plan.Col("av")}
	p.Node("best", plan.Aggregate{Keys: []string{"bv"}, Calls: []plan.Call{most}}, p.Nodes[len(p.Nodes)-1])
	h := p.Start()
	h.Push("b", fact{K: 1, V: 1, At: 100})
	for _, v := range []int64{5, 3, 7, 6} {
		h.Push("a", fact{K: 1, V: v, At: 100})
	}
	h.Push("a", fact{K: 2, At: 200})
	h.Push("b", fact{K: 3, At: 200})
	h.Push("a", fact{K: 1, V: 2, At: 200})
	h.Push("b", fact{K: 1, V: 2, At: 200})
	var got []int64
	for _, r := range streamtest.Rows[Row](h, "joined") {
		got = append(got, r.Value(1).Int)
	}
	if want := []int64{5, 7, 2}; !slices.Equal(got, want) {
		t.Errorf("the join emits the values %v, want %v", got, want)
	}
}
