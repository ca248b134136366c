package exec

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

func newPlan(t *testing.T) *plantest.Plan {
	build := func(g *stream.Graph, p *plan.Plan, inputs map[string]Rows) (map[*plan.Node]Rows, error) {
		return Build(g, p, Options{Inputs: inputs})
	}
	return &plantest.Plan{T: t, Build: build}
}

func TestDeferredRowsGiveTheSameResult(t *testing.T) {
	key, v := []string{"ak"}, newPlan(t).Expr("av")
	ops := []plan.Op{
		plan.Aggregate{Keys: key},
		plan.Aggregate{Keys: key, Calls: []plan.Call{{Name: "x", Function: "sum", Argument: v}}},
		plan.Aggregate{Keys: key, Calls: []plan.Call{{Name: "x", Function: "max", Argument: v}}},
		plan.TopN{Partition: key, Order: []plan.SortKey{{Column: "av"}}, N: 2},
	}
	for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
		ops = append(ops, plan.Join{Kind: kind, LeftKeys: key, RightKeys: []string{"bk"}})
	}
	for i, op := range ops {
		for seed := range testenv.Seeds(4) {
			rng, p := rand.New(rand.NewPCG(seed, uint64(i))), newPlan(t)
			inputs, facts := []*plan.Node{p.Input("a", true)}, map[string][]fact{}
			if _, joins := op.(plan.Join); joins {
				inputs = append(inputs, p.Input("b", true))
			}
			for _, in := range inputs {
				facts[in.Name], _ = plantest.History(rng, 30, true)
			}
			n := p.Node("keyed", op, inputs...)
			want, _ := p.Run(2, facts)
			p.Node("view", plan.Materialize{Table: "v"}, n)
			if h := p.Check(3*seed, facts, want); h.Counter("keyed", spi.DeferredRows) == 0 { // these seeds evict
				t.Errorf("%v has deferred no row", op)
			}
		}
	}
}

func TestKeysWithManyRows(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		rng, retracts := rand.New(rand.NewPCG(seed, 11)), seed%2 == 0
		changes, remain := plantest.ManyValues(rng, 1200, retracts)
		p := newPlan(t)
		p.Node("totals", plan.Aggregate{Calls: plantest.Calls(p, 6)}, p.Input("a", retracts))
		if h := p.Check(seed, map[string][]fact{"a": changes},
			[]string{plantest.Line(plantest.CallResults(remain, 6)...)}); h.State("totals") < 3 {
			t.Errorf("seed %d: the values are in %d rows of state", seed, h.State("totals"))
		}

		p = newPlan(t)
		op, order := plantest.RandomTopN(rng)
		op.N *= 40
		p.Node("best", op, p.Input("a", retracts))
		p.Check(seed, map[string][]fact{"a": changes}, plantest.TopOf(op, order, remain))

		p = newPlan(t)
		kind := []plan.JoinKind{plan.FullJoin, plan.AntiJoin, plan.InnerJoin}[seed%3]
		p.Node("joined", plan.Join{Kind: kind, Residual: p.Expr("av < bv")}, p.Input("a", retracts), p.Input("b", true))
		b := []fact{{K: 1, V: 300}, {K: 1, V: 900}, plantest.Gone(fact{K: 1, V: 900}), {K: 1, V: 500},
			plantest.Gone(fact{K: 1, V: 300}), {K: 1, V: 0}}
		p.Check(seed, map[string][]fact{"a": changes, "b": b},
			plantest.NestedLoops(kind, remain, []fact{b[3], b[5]}, func(l, r fact) bool { return l.V < r.V }))
	}
}

func TestGroupsAndPartitionsExpire(t *testing.T) {
	for _, c := range []struct {
		op     plan.Op
		suffix string
	}{
		{plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{plantest.SumOfV}}, ""},
		{plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{plantest.MaxOfV}}, ""},
		{plan.TopN{Partition: []string{"ak"}, Order: []plan.SortKey{{Column: "av"}}, N: 1}, " 0"},
	} {
		p := newPlan(t)
		p.TTL = time.Hour
		p.Node("kept", c.op, p.Input("a", true))
		f := p.Feeder(streamtest.EvictAlways())
		f.Step("a", []fact{{K: 1, V: 5}, {K: 2, V: 6}}, "+1 5"+c.suffix, "+2 6"+c.suffix)
		f.Wait(40 * time.Minute)
		f.Step("a", []fact{plantest.Gone(fact{K: 2, V: 6}), {K: 2, V: 6}})
		f.Rescale(1)
		f.Wait(40 * time.Minute)
		f.Step("a", []fact{plantest.Gone(fact{K: 1, V: 5}), plantest.Gone(fact{K: 2, V: 6})}, "-2 6"+c.suffix)
		f.Step("a", []fact{{K: 1, V: 5}}, "+1 5"+c.suffix)
		if n := f.Counter("kept", operator.UnmatchedRetractionsMetric); n != 1 {
			t.Errorf("%s counted %d unmatched retractions, want 1", c.op, n)
		}
		many, _ := plantest.ManyValues(rand.New(rand.NewPCG(1, 1)), 600, false)
		streamtest.PushAll(f.Harness, "a", many)
		f.Wait(2 * time.Hour)
		f.WantState("kept", 0)
	}
}

// Subtasks of the real engine run a join, an aggregate and a top-n, with checkpoints, kills and rescaling at any moment.
// A result that is held when a barrier passes would be lost.
func TestHeldResultsSurviveFaults(t *testing.T) {
	p := newPlan(t)
	a, b := p.Input("a", true), p.Input("b", true)
	joined := p.Node("joined", plan.Join{Kind: plan.LeftJoin, LeftKeys: []string{"av"}, RightKeys: []string{"bv"}}, a,
		b)
	sums := p.Node("sums", plan.Aggregate{Keys: []string{"ak", "aat"}, Calls: []plan.Call{plantest.SumOfV}}, joined)
	spread := p.Node("spread", plan.Aggregate{Keys: []string{"aat"},
		Calls: []plan.Call{{Name: "n", Function: "sum", Argument: plan.Col("sum"), Distinct: true}}}, sums)
	best := p.Node("best", plan.TopN{Order: []plan.SortKey{{Column: "n"}}, N: math.MaxInt32, Number: "number"}, spread)
	rng := rand.New(rand.NewPCG(1, 12))
	left, _ := plantest.History(rng, 90, true)
	right, _ := plantest.History(rng, 30, true)
	folder := t.TempDir()
	runs := len(slices.Collect(testenv.Seeds(16)))
	streamtest.Stress(t, runs, func(g *stream.Graph) error {
		inputs := map[string]Rows{}
		for _, n := range []*plan.Node{a, b} {
			facts := stream.Read(g, n.Name, gen.Sequence(0, func(int64) fact { return fact{} }))
			inputs[n.Name] = stream.Map(facts, n.Name+" columns", func(f fact) Row { return f.Row(n.Schema) })
		}
		rows, err := Build(g, &p.Plan, Options{Inputs: inputs})
		if err == nil {
			lines := stream.Map(rows[best], "result", func(r Row) stream.Change[resultLine] {
				return stream.Change[resultLine]{Kind: r.Change, Row: resultLine{plantest.LineOf(r)}}
			})
			stream.Write(lines, "out", delta.Table(folder, delta.Key("Text")))
		}
		return err
	}, nil, func(h *streamtest.Harness) {
		for i := range 10 {
			streamtest.PushAll(h, "a", left[9*i:9*i+9])
			streamtest.PushAll(h, "b", right[3*i:3*i+3])
		}
		h.Drain()
	})
}

type resultLine struct{ Text string }
