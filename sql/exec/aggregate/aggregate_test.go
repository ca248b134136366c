package aggregate

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/test/rig/plantest"
)

type fact = plantest.Fact

func newPlan(t *testing.T) *plantest.Plan {
	return &plantest.Plan{T: t, Lower: func(b *operator.Builder, n *plan.Node, in []Rows) (Rows, error) {
		return (&Builder{Builder: b}).Add(n, n.Op.(plan.Aggregate), in[0])
	}}
}

func TestWindowAggregatesAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		p, calls, slide := newPlan(t), []int{1, 4, 6}[seed/4%3], int64(6>>(seed%2))
		window := &plan.Window{Size: 6 * time.Second, Slide: time.Duration(slide) * time.Second}
		in := p.Input("a", false)
		if seed >= 12 { // a key that is not a long
			in = p.Node("narrow", plan.Project{Columns: []plan.Column{{Name: "ak", Value: p.Expr("cast(ak as int)")},
				{Name: "av", Value: plan.Col("av")}}}, in)
		}
		p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Window: window, Calls: plantest.Calls(p, calls),
			TextKeys: seed%4 < 2}, in)
		rows, _ := plantest.History(rand.New(rand.NewPCG(seed, 1)), 60, false)
		groups := map[[2]int64][]fact{}
		for _, f := range rows {
			for start := f.At - f.At%slide; start > f.At-6; start -= slide {
				groups[[2]int64{f.K, start}] = append(groups[[2]int64{f.K, start}], f)
			}
		}
		var want []string
		for g, rows := range groups {
			want = append(want,
				plantest.Line(append([]int64{g[0], g[1], g[1] + 6}, plantest.CallResults(rows, calls)...)...))
		}
		p.Check(seed, map[string][]fact{"a": rows}, want)
	}
}

// The changes of the aggregation also pass a filter and a projection.
func TestUpdatingAggregatesAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(32) {
		p, retracts := newPlan(t), seed%2 == 0
		totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: plantest.Calls(p, 6)},
			p.Input("a", retracts))
		var columns []plan.Column
		for _, f := range totals.Schema.Fields {
			columns = append(columns, plan.Column{Name: f.Name, Value: plan.Col(f.Name)})
		}
		p.Node("copy", plan.Project{Columns: columns},
			p.Node("some", plan.Filter{Condition: p.Expr("big <> 1")}, totals))
		rng := rand.New(rand.NewPCG(seed, 2))
		changes, remain := plantest.History(rng, 60, retracts)
		if seed%4 == 0 {
			plantest.Overtake(rng, changes)
		}
		var want []string
		for k := int64(-1); k < 3; k++ {
			rows := slices.DeleteFunc(slices.Clone(remain), func(f fact) bool { return f.K != k })
			if results := plantest.CallResults(rows, 6); len(rows) > 0 && results[5] != 1 {
				want = append(want, plantest.Line(append([]int64{k}, results...)...))
			}
		}
		p.Check(seed, map[string][]fact{"a": changes}, want)
	}
}

func TestAggregateNamesWhatIsWrong(t *testing.T) {
	p := newPlan(t)
	in, count := p.Input("a", true), plan.Call{Name: "n", Function: "count"}
	for _, wrong := range []plan.Call{
		{Name: "x", Function: "sum", Argument: plan.Col("aat")},
		{Name: "x", Function: "sum"},
		{Name: "x", Function: "median", Argument: plan.Col("av")},
		{Name: "x", Function: "count", Filter: plan.Col("av")},
		count,
	} {
		_, err := p.Add("totals", plan.Aggregate{Calls: []plan.Call{count, wrong}}, in)
		if call, ok := errors.AsType[*plan.CallError](err); !ok || call.Index != 1 || errors.Is(err, expr.ErrNoAggregate) != (wrong.Function == "median") {
			t.Errorf("%v: %v", wrong, err)
		}
	}
	_, err := p.Add("totals", plan.Aggregate{Keys: []string{"missing"}}, in)
	if key, ok := errors.AsType[*plan.KeyError](err); !ok || key.Name != "missing" {
		t.Errorf("a missing key: %v", err)
	}
	if _, err := p.Add("totals", plan.Aggregate{Window: &plan.Window{Size: time.Second}, Calls: []plan.Call{count}}, in); !errors.Is(err, plan.ErrChanging) {
		t.Errorf("a window over changes: %v", err)
	}
}
