package exec

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
)

// testCalls returns the first n of the calls that callResults computes.
func testCalls(p *testPlan, n int) []plan.Call {
	v := plan.Col("av")
	return []plan.Call{
		{Name: "rows", Function: "count"},
		{Name: "sum", Function: "sum", Argument: v},
		{Name: "min", Function: "min", Argument: v},
		{Name: "rests", Function: "sum", Argument: p.expr("7 % av"), Filter: p.expr("av <> 0")},
		{Name: "distinct", Function: "count", Argument: v, Distinct: true},
		{Name: "big", Function: "count", Filter: p.expr("av > 2")},
	}[:n]
}

func callResults(rows []fact, n int) []int64 {
	sum, least, rests, big, seen := int64(-1), int64(-1), int64(-1), int64(0), map[int64]bool{}
	for _, f := range rows {
		if f.V < 0 {
			continue
		}
		sum, seen[f.V] = max(sum, 0)+f.V, true
		if least < 0 || f.V < least {
			least = f.V
		}
		if f.V != 0 {
			rests = max(rests, 0) + 7%f.V
		}
		if f.V > 2 {
			big++
		}
	}
	return []int64{int64(len(rows)), sum, least, rests, int64(len(seen)), big}[:n]
}

func TestWindowAggregatesAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		p, calls, slide := &testPlan{t: t}, []int{1, 4, 6}[seed/4%3], int64(6>>(seed%2))
		window := &plan.Window{Size: 6 * time.Second, Slide: time.Duration(slide) * time.Second}
		in := p.input("a", false)
		if seed >= 12 { // a key that is not a long
			in = p.add("narrow", plan.Project{Columns: []plan.Column{{Name: "ak", Value: p.expr("cast(ak as int)")}, {Name: "av", Value: plan.Col("av")}}}, in)
		}
		p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Window: window, Calls: testCalls(p, calls), TextKeys: seed%4 < 2}, in)
		rows, _ := history(rand.New(rand.NewPCG(seed, 1)), 60, false)
		groups := map[[2]int64][]fact{}
		for _, f := range rows {
			for start := f.At - f.At%slide; start > f.At-6; start -= slide {
				groups[[2]int64{f.K, start}] = append(groups[[2]int64{f.K, start}], f)
			}
		}
		var want []string
		for g, rows := range groups {
			want = append(want, line(append([]int64{g[0], g[1], g[1] + 6}, callResults(rows, calls)...)...))
		}
		p.check(seed, map[string][]fact{"a": rows}, want)
	}
}

// The changes of the aggregation also pass a filter and a projection.
func TestUpdatingAggregatesAgainstRecomputation(t *testing.T) {
	for seed := range testenv.Seeds(32) {
		p, retracts := &testPlan{t: t}, seed%2 == 0
		totals := p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: testCalls(p, 6)}, p.input("a", retracts))
		var columns []plan.Column
		for _, f := range totals.Schema.Fields {
			columns = append(columns, plan.Column{Name: f.Name, Value: plan.Col(f.Name)})
		}
		p.add("copy", plan.Project{Columns: columns}, p.add("some", plan.Filter{Condition: p.expr("big <> 1")}, totals))
		rng := rand.New(rand.NewPCG(seed, 2))
		changes, remain := history(rng, 60, retracts)
		if seed%4 == 0 {
			overtake(rng, changes)
		}
		var want []string
		for k := int64(-1); k < 3; k++ {
			rows := slices.DeleteFunc(slices.Clone(remain), func(f fact) bool { return f.K != k })
			if results := callResults(rows, 6); len(rows) > 0 && results[5] != 1 {
				want = append(want, line(append([]int64{k}, results...)...))
			}
		}
		p.check(seed, map[string][]fact{"a": changes}, want)
	}
}

func TestDeduplicateKeepsTheFirstRowWithinItsSpan(t *testing.T) {
	for _, text := range []bool{false, true} {
		p := &testPlan{t: t}
		p.add("once", plan.Deduplicate{Keys: []string{"ak", "av"}, Within: 10 * time.Second, TextKeys: text}, p.input("a", false))
		rows := []fact{{K: 1, V: 1, At: 100}, {K: -1, V: 1, At: 101}, {K: 1, V: -1, At: 102}, {K: -1, V: 1, At: 103}, {K: 1, V: 1, At: 109}, {K: 1, V: 1, At: 110}}
		p.check(1, map[string][]fact{"a": rows}, []string{"1 1 100", "-1 1 101", "1 -1 102", "1 1 110"})
	}
}

func TestAggregateNamesWhatIsWrong(t *testing.T) {
	p := &testPlan{t: t}
	in, count := p.input("a", true), plan.Call{Name: "n", Function: "count"}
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
