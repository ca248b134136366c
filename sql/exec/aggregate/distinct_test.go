package aggregate

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

// distinctCalls has two DISTINCT arguments, one of them with and without a filter, among other calls.
func distinctCalls(p *plantest.Plan) []plan.Call {
	v := plan.Col("av")
	return []plan.Call{
		{Name: "rows", Function: "count"},
		{Name: "big", Function: "sum", Argument: v, Distinct: true, Filter: p.Expr("av > 2")},
		{Name: "rests", Function: "count", Argument: p.Expr("av % 3"), Distinct: true},
		{Name: "values", Function: "count", Argument: v, Distinct: true},
		plantest.SumOfV,
	}
}

func distinctResults(rows []fact) []int64 {
	big, sum, rests, values := int64(-1), int64(-1), map[int64]bool{}, map[int64]bool{}
	for _, f := range rows {
		if f.V < 0 {
			continue
		}
		if f.V > 2 && !values[f.V] {
			big = max(big, 0) + f.V
		}
		sum, rests[f.V%3], values[f.V] = max(sum, 0)+f.V, true, true
	}
	return []int64{int64(len(rows)), big, int64(len(rests)), int64(len(values)), sum}
}

func balanced(p *plantest.Plan, op plan.Aggregate, in *plan.Node) *plan.Node {
	n := p.Node("totals", op, in)
	if !HasTwoStages(n) {
		p.T.Fatalf("%v cannot be balanced", op)
	}
	p.Balanced = []string{n.Name}
	return n
}

func TestTwoStagesAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		p, retracts, rng := newPlan(t), seed%2 == 0, rand.New(rand.NewPCG(seed, 7))
		p.Batched = seed%3 > 0
		balanced(p, plan.Aggregate{Keys: []string{"ak"}, Calls: distinctCalls(p)}, p.Input("a", retracts))
		changes, remain := plantest.History(rng, 60, retracts)
		if seed%4 == 0 {
			plantest.Overtake(rng, changes)
		} else if seed < 3 {
			changes, remain = plantest.ManyValues(rng, 1500, retracts)
		}
		var want []string
		for k := int64(-1); k < 3; k++ {
			rows := slices.DeleteFunc(slices.Clone(remain), func(f fact) bool { return f.K != k })
			if len(rows) > 0 {
				want = append(want, plantest.Line(append([]int64{k}, distinctResults(rows)...)...))
			}
		}
		p.Check(seed, map[string][]fact{"a": changes}, want)
	}
}

// The windows are tumbling, sliding and cumulative, with and without a key.
func TestTwoStagesInWindowsAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(18) {
		p, slide, step := newPlan(t), []int64{6, 2, 6}[seed%3], []int64{6, 6, 2}[seed%3]
		op := plan.Aggregate{Window: &plan.Window{Size: 6 * time.Second}, Calls: distinctCalls(p)}
		if slide < 6 {
			op.Window.Slide = 2 * time.Second
		} else if step < 6 {
			op.Window.Step = 2 * time.Second
		}
		keys := int(seed % 2)
		op.Keys = []string{"ak"}[:keys]
		balanced(p, op, p.Input("a", false))
		rows, _ := plantest.History(rand.New(rand.NewPCG(seed, 8)), 60, false)
		groups := map[[3]int64][]fact{}
		for _, f := range rows {
			for start := f.At - f.At%slide; start > f.At-6; start -= slide {
				for end := start + 6; end > f.At; end -= step {
					g := [3]int64{f.K * int64(keys), start, end}
					groups[g] = append(groups[g], f)
				}
			}
		}
		var want []string
		for g, rows := range groups {
			want = append(want, plantest.Line(slices.Concat(g[1-keys:], distinctResults(rows))...))
		}
		p.Check(seed, map[string][]fact{"a": rows}, want)
	}
}

func TestTwoStagesFreeTheirState(t *testing.T) {
	p := newPlan(t)
	balanced(p, plan.Aggregate{Keys: []string{"ak"}, Calls: distinctCalls(p)}, p.Input("a", true))
	f, row := p.Feeder(streamtest.EvictAlways()), fact{K: 1, V: 4}
	f.Step("a", []fact{row, row}, "+1 2 4 1 1 8")
	f.WantState("totals distinct 0", 1)
	f.Step("a", []fact{plantest.Gone(row), plantest.Gone(row)}, "-1 2 4 1 1 8")
	for _, operator := range []string{"totals", "totals distinct 0", "totals distinct 1"} {
		f.WantState(operator, 0)
	}
}

// The second stage exchanges rows by another value, so a repeat of the first may overtake the row that counts.
func TestNoResultHasRowsWithoutTheirDistinctValue(t *testing.T) {
	for seed := range testenv.Seeds(20) {
		p := newPlan(t)
		balanced(p, plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{
			{Name: "n", Function: "count", Argument: plan.Col("ak"), Distinct: true},
			{Name: "m", Function: "count", Argument: plan.Col("av"), Distinct: true},
		}}, p.Input("a", false))
		h := p.Start(streamtest.Parallelism(3), streamtest.Shuffle(seed), streamtest.Room(1))
		var rows []fact
		for i := range int64(60) {
			rows = append(rows, fact{K: i / 6, V: i})
		}
		streamtest.PushAll(h, "a", rows)
		h.Drain()
		for _, c := range streamtest.Rows[stream.Change[string]](h, "result") {
			if c.Row[1:4] != " 1 " {
				t.Fatalf("seed %d: a group has the result %q", seed, c.Row)
			}
		}
	}
	u := &updating{aggregation: &aggregation{calls: make([]call, 2)}, witnessed: []int{0}}
	if !u.awaitsValue(&groupState{Rows: 1, Slots: []expr.Slot{{}, {Count: 1}}}) {
		t.Error("a group that has only a repeat has a result")
	}
}

// A TTL that an upgrade has added frees nothing, because a value whose bucket had expired would count again.
func TestTwoStagesIgnoreALaterTTL(t *testing.T) {
	p := newPlan(t)
	p.TTL = time.Hour
	n := balanced(p, plan.Aggregate{Keys: []string{"ak"}, Calls: distinctCalls(p)[3:4]}, p.Input("a", false))
	f := p.Feeder()
	f.Step("a", []fact{{K: 1, V: 4}}, "+1 1")
	f.Wait(2 * time.Hour)
	f.Step("a", []fact{{K: 1, V: 4}, {K: 1, V: 5}}, "-1 1", "+1 2")
	if p.TTLWarning(n) == "" {
		t.Error("there is no warning")
	}
}

// Checkpoints have keys with these buckets.
func TestBucketsAreStable(t *testing.T) {
	p := newPlan(t)
	p.Lower = func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		rows, _ := (&Builder{Builder: b}).addBuckets(&aggregation{}, in[0], n.Inputs[0].Schema, "stage", []int{1})
		return stream.Map(rows, "bucket", func(r Row) Row {
			r.Batch = r.Batch.Project(column.NewSchema(r.Batch.Schema.Fields[0]))
			return r
		}), nil
	}
	p.Node("totals", plan.Aggregate{Keys: []string{"ak"}}, p.Input("a", false))
	p.Feeder().Step("a", []fact{{V: 0}, {V: 1}, {V: 1 << 40}}, "+18", "+31", "+122")
}
