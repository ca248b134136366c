package order

import (
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

var byTime = []plan.SortKey{{Column: "aat"}}

// The even seeds follow the watermark, and the odd ones follow changes.
func TestRunningCountsAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(12) {
		p, retracts := newPlan(t), seed%2 == 1
		in := p.TimedInput("a")
		if retracts {
			p = newPlan(t)
			in = p.Input("a", true)
		}
		count := plan.OverCall{Call: plan.Call{Name: "n", Function: "count", Argument: plan.Col("av")}}
		count.Frame.Start.Unbounded = true
		p.Node("counted", plan.Over{Partition: []string{"ak"}, Order: byTime, Calls: []plan.OverCall{count}}, in)
		changes, remain := plantest.History(rand.New(rand.NewPCG(seed, 5)), 60, retracts)
		var want []string
		for _, f := range remain {
			var n int64
			for _, other := range remain {
				if other.K == f.K && other.At <= f.At && other.V >= 0 {
					n++
				}
			}
			want = append(want, plantest.Line(f.K, f.V, f.At, n))
		}
		p.Check(seed, map[string][]fact{"a": changes}, want)
	}
}

// The pattern is (LOW+ HIGH), and each match counts its rows. The rows of key 1 arrive out of order.
func TestMatchesFollowEventTime(t *testing.T) {
	p := newPlan(t)
	lows := plan.Pattern{Kind: plan.PatternRepeat, Min: 1, Max: -1}
	lows.Parts = []plan.Pattern{{Kind: plan.PatternRow, Variable: "LOW"}}
	p.Node("matched", plan.Match{
		Partition: []string{"ak"}, Order: byTime, Skip: plan.SkipPastLastRow,
		Pattern: plan.Pattern{Kind: plan.PatternSequence,
			Parts: []plan.Pattern{lows, {Kind: plan.PatternRow, Variable: "HIGH"}}},
		Define: []plan.Definition{
			{Variable: "LOW", Current: p.Expr("av < 5")}, {Variable: "HIGH", Current: p.Expr("av >= 5")},
		},
		Measures: []plan.MatchValue{{Call: plan.Call{Name: "n", Function: "count"}}},
	}, p.TimedInput("a"))
	p.Check(3, map[string][]fact{"a": {
		{K: 1, V: 9, At: 102}, {K: 1, V: 1, At: 100}, {K: 2, V: 9, At: 101}, {K: 1, V: 2, At: 101},
		{K: 2, V: 1, At: 103}, {K: 2, V: 7, At: 104}, {K: 1, V: 1, At: 105},
	}}, []string{"1 3", "2 2"})
}

// The watermark is 3 seconds behind the newest row.
func TestSortWaitsForTheWatermarkAndDropsLateRows(t *testing.T) {
	p := newPlan(t)
	p.Node("sorted", plan.Sort{Order: byTime}, p.TimedInput("a"))
	f := p.Feeder(streamtest.EvictAlways())
	f.Step("a", []fact{{At: 102}, {At: 100}, {At: 101}})
	f.Restart()
	f.Step("a", []fact{{At: 110}}, "+0 0 100", "+0 0 101", "+0 0 102")
	f.Step("a", []fact{{At: 103}})
	if n := f.Counter("sorted", operator.LateDroppedMetric); n != 1 {
		t.Errorf("%d rows were late, want 1", n)
	}
}

func TestTheFirstRowIsTheEarliestAndNotTheFirstToArrive(t *testing.T) {
	p := newPlan(t)
	p.Node("first", plan.FirstRow{Partition: []string{"ak"}, Order: byTime}, p.TimedInput("a"))
	f := p.Feeder()
	f.Step("a", []fact{{K: 1, V: 1, At: 102}, {K: 1, V: 2, At: 100}})
	f.Step("a", []fact{{K: 1, V: 3, At: 110}}, "+1 2 100")
	f.Step("a", []fact{{K: 1, V: 4, At: 120}})
}
