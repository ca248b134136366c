package aggregate

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	views "github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

func TestGroupsEmitNoIntermediateResults(t *testing.T) {
	for _, call := range []plan.Call{plantest.SumOfV, plantest.MaxOfV} { // with and without partials
		p := newPlan(t)
		p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{call}}, p.Input("a", true))
		f, five, seven := p.Feeder(streamtest.EvictAlways()), fact{K: 1, V: 5}, fact{K: 1, V: 7}
		f.Step("a", []fact{seven, five, plantest.Gone(seven)}, "+1 5")
		f.Step("a", []fact{plantest.Gone(five), five})
		f.Step("a", []fact{{K: 1, V: 0}, {K: 2, V: 1}, plantest.Gone(fact{K: 2, V: 1})})
		f.Step("a", []fact{plantest.Gone(five), seven}, "-1 5", "+1 7")
		f.Step("a", []fact{plantest.Gone(seven), plantest.Gone(fact{K: 1, V: 0})}, "-1 7")
		f.WantState("totals", 0)

		f.Step("a", []fact{plantest.Gone(five), seven}) // the group has no rows for the moment, but it is not empty
		f.Step("a", []fact{five}, "+1 7")
	}
}

func TestDistinctEmitsEachRowOnce(t *testing.T) {
	for _, retracts := range []bool{false, true} {
		p := newPlan(t)
		p.Node("distinct", plan.Aggregate{Keys: []string{"ak", "av"}}, p.Input("a", retracts))
		f, row := p.Feeder(streamtest.EvictAlways()), fact{K: -1, V: 2}
		f.Step("a", []fact{row, row, {K: 2, V: -1}}, "+-1 2", "+2 -1")
		f.Step("a", []fact{row})
		if retracts {
			f.Step("a", []fact{plantest.Gone(row), plantest.Gone(row)})
			f.Step("a", []fact{plantest.Gone(row)}, "--1 2")
		}
	}
}

// The keys are 0.0, -0.0 and NaN, as group, as distinct value, and in a maximum.
func TestFloatsCompareAsInSQL(t *testing.T) {
	p := newPlan(t)
	floats := p.Node("floats", plan.Project{Columns: []plan.Column{
		{Name: "x", Value: p.Expr("case ak when 0 then cast('0.0' as double) when 1 then cast('-0.0' as double) else cast('NaN' as double) end")},
	}}, p.Input("a", true))
	groups := p.Node("groups", plan.Aggregate{Keys: []string{"x"}, Calls: []plan.Call{{Name: "n", Function: "count"}}},
		floats)
	all := p.Node("all", plan.Aggregate{Calls: []plan.Call{
		{Name: "most", Function: "max", Argument: plan.Col("n")},
		{Name: "values", Function: "count", Argument: plan.Col("x"), Distinct: true},
		{Name: "top", Function: "max", Argument: plan.Col("x")},
	}}, groups)
	p.Node("select", plan.Project{Columns: []plan.Column{
		{Name: "most", Value: plan.Col("most")}, {Name: "values", Value: plan.Col("values")},
		{Name: "zero", Value: p.Expr("case when top = 0 then 1 else 0 end")},
	}}, all)
	f := p.Feeder()
	f.Step("a", []fact{{K: 0}, {K: 1}, {K: 1}, {K: 2}, {K: 3}}, "+3 2 0")
	f.Step("a", []fact{plantest.Gone(fact{K: 2}), plantest.Gone(fact{K: 3})}, "-3 2 0", "+3 1 1")
}

// These functions cannot take a retraction before its value, so they get it only when the value has come.
func TestOtherFunctionsTakeRetractionsInAnyOrder(t *testing.T) {
	p := newPlan(t)
	in := p.Input("a", true)
	in.Schema.Fields = append(in.Schema.Fields,
		column.Col("pair", column.NewSchema(column.Col("v", plantest.Long), column.Col("k", plantest.Long)).Struct()))
	totals := p.Node("totals", plan.Aggregate{Calls: []plan.Call{
		{Name: "best", Function: "max_by", Argument: plan.Col("pair")},
		{Name: "variance", Function: "var_pop", Argument: p.Expr("cast(av as double)")},
	}}, in)
	p.Node("select", plan.Project{Columns: []plan.Column{{Name: "best", Value: plan.Col("best")},
		{Name: "variance", Value: p.Expr("cast(variance as long)")}}}, totals)
	f, top := p.Feeder(streamtest.EvictAlways()), fact{K: 9, V: 50}
	f.Step("a", []fact{{K: 1, V: 2}, {K: 1, V: 2}, {K: 3, V: 8}, plantest.Gone(top)}, "+3 8")
	f.Step("a", []fact{top})
	f.Step("a", []fact{plantest.Gone(fact{K: 1, V: 2})}, "-3 8", "+3 9")
	f.Step("a", []fact{plantest.Gone(fact{K: 3, V: 8})}, "-3 9", "+1 0")
}

// A value that repeats in a large set still counts for another filter, in another group, and after its group expired.
func TestRepeatedDistinctValues(t *testing.T) {
	p := newPlan(t)
	p.Batched = true
	p.TTL = time.Hour
	count := func(name, filter string) plan.Call {
		return plan.Call{Name: name, Function: "count", Argument: plan.Col("av"), Distinct: true,
			Filter: p.Expr(filter)}
	}
	calls := []plan.Call{count("early", "second(aat) = 0"), count("late", "second(aat) = 1 and av < 500")}
	p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.Input("a", false))
	var rows []fact
	for i := range int64(600 * 8) {
		rows = append(rows, fact{K: i % 2, V: i / 8, At: i / 2 % 2})
	}
	h := p.Start()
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

// Checkpoints have this layout.
func TestTheRowIDOfAGroupIsItsLastSlot(t *testing.T) {
	u, id := &updating{aggregation: new(aggregation)}, views.RowID{Segment: 7, Slot: 3}
	var s groupState
	if u.setRowID(&s, id); !slices.Equal(s.Slots, []expr.Slot{{Int: 7, Count: 3}}) || u.rowID(&s) != id {
		t.Errorf("%+v is stored as %+v", id, s)
	}
}

// Huge doubles come and go, within one batch and over several, and with and without partials.
func TestSumOfDoublesKeepsNoTrace(t *testing.T) {
	for _, others := range [][]plan.Call{nil, {plantest.MaxOfV}} {
		p := newPlan(t)
		p.Batched = true
		x := p.Expr("cast(case av when 1 then '1e16' when 2 then '1e33' when 3 then '3.3e24' when 4 then '1.7e308' " +
			"else '0.25' end as double)")
		calls := append(others, plan.Call{Name: "total", Function: "sum", Argument: x})
		totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.Input("a", true))
		quarters := p.Expr("case when total < 100 then cast(total * 4 as long) else -1 end")
		p.Node("select", plan.Project{Columns: []plan.Column{{Name: "quarters", Value: quarters}}}, totals)
		f, small := p.Feeder(streamtest.EvictAlways()), fact{}
		huge := []fact{{V: 1}, {V: 2}, {V: 3}, {V: 4}, {V: 4}}
		var gone []fact
		for _, row := range huge {
			gone = append(gone, plantest.Gone(row))
		}
		f.Step("a", slices.Concat([]fact{small}, huge, []fact{small}), "+-1")
		f.Step("a", gone, "--1", "+2")
		f.Step("a", slices.Concat(huge, []fact{small}, gone), "-2", "+3")
		f.Step("a", slices.Repeat([]fact{plantest.Gone(small)}, 3), "-3")
		f.WantState("totals", 0)
	}
}

// releasedGroup stores a sum of 0.25 as the releases did that gave it no tail.
type releasedGroup struct {
	operator.HoldsNothing[groupState, int]
}

func (releasedGroup) Process(keys stream.Keys[groupState, int], _ int, _ []int) error {
	*keys.Change(0) = groupState{Rows: 1, Slots: []expr.Slot{{Count: 1, Real: 0.25}}}
	return nil
}

func TestReleasedSumOfDoublesBecomesExact(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		spec := stream.KeyedSpec[groupState, int, int]{}
		spec.New = func() stream.KeyedProcessor[groupState, int, int] { return releasedGroup{} }
		key := func(int) string { return string(rowkey.BinaryOf([]int{0})(fact{}.Row(plantest.Schema("")))) }
		rows := stream.Read(g, "once", gen.Sequence(0, func(int64) int { return 0 }))
		stream.Discard(stream.ProcessKeyed("totals", spec, stream.KeyBy(rows, key)), "none")
		return nil
	}, nil)
	h.Push("once", 0)
	p := newPlan(t)
	x := p.Expr("cast(case av when 1 then '1e16' else '1e33' end as double)")
	calls := []plan.Call{{Name: "total", Function: "sum", Argument: x}}
	totals := p.Node("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: calls}, p.Input("a", true))
	quarters := p.Expr("case when total < 100 then cast(total * 4 as long) else -1 end")
	p.Node("select", plan.Project{Columns: []plan.Column{{Name: "quarters", Value: quarters}}}, totals)
	h.Upgrade(p.Start().Job())
	h.Push("a", fact{V: 2}, fact{V: 1})
	h.Push("a", plantest.Gone(fact{V: 2}), plantest.Gone(fact{V: 1}))
	h.Drain()
	got := streamtest.Rows[stream.Change[string]](h, "result")
	if len(got) == 0 || got[len(got)-1].Gone() || got[len(got)-1].Row != "1" {
		t.Errorf("got %v, want one quarter in the end", got)
	}
}
