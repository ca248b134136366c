package exec

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func gone(f fact) fact {
	f.Change = stream.Delete
	return f
}

// A feeder gives a plan rows step by step, and checks the changes that each step makes.
type feeder struct {
	*streamtest.Harness
	t    *testing.T
	seen int
}

func (p *testPlan) feeder(options ...streamtest.Option) *feeder {
	return &feeder{Harness: p.start(options...), t: p.t}
}

// step wants each change as its line, after + or -.
func (f *feeder) step(input string, rows []fact, want ...string) {
	f.t.Helper()
	streamtest.PushAll(f.Harness, input, rows)
	var got []string
	for _, c := range streamtest.Rows[stream.Change[string]](f.Harness, "result")[f.seen:] {
		got = append(got, map[bool]string{false: "+", true: "-"}[c.Gone()]+c.Row)
	}
	if f.seen += len(got); !slices.Equal(got, want) {
		f.t.Fatalf("%v made %q, want %q", rows, got, want)
	}
}

func (f *feeder) wantState(op string, rows int) {
	f.t.Helper()
	if got := f.State(op); got != rows {
		f.t.Fatalf("%s has %d rows of state, want %d", op, got, rows)
	}
}

var (
	sumOfV = plan.Call{Name: "sum", Function: "sum", Argument: plan.Col("av")}
	maxOfV = plan.Call{Name: "max", Function: "max", Argument: plan.Col("av")}
)

func TestGroupsEmitNoIntermediateResults(t *testing.T) {
	for _, call := range []plan.Call{sumOfV, maxOfV} { // with and without partials
		p := &testPlan{t: t}
		p.add("totals", plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{call}}, p.input("a", true))
		f, five, seven := p.feeder(streamtest.EvictAlways()), fact{K: 1, V: 5}, fact{K: 1, V: 7}
		f.step("a", []fact{seven, five, gone(seven)}, "+1 5")
		f.step("a", []fact{gone(five), five})
		f.step("a", []fact{{K: 1, V: 0}, {K: 2, V: 1}, gone(fact{K: 2, V: 1})})
		f.step("a", []fact{gone(five), seven}, "-1 5", "+1 7")
		f.step("a", []fact{gone(seven), gone(fact{K: 1, V: 0})}, "-1 7")
		f.wantState("totals", 0)

		f.step("a", []fact{gone(five), seven}) // the group has no rows for the moment, but it is not empty
		f.step("a", []fact{five}, "+1 7")
	}
}

func TestDistinctEmitsEachRowOnce(t *testing.T) {
	for _, retracts := range []bool{false, true} {
		p := &testPlan{t: t}
		p.add("distinct", plan.Aggregate{Keys: []string{"ak", "av"}}, p.input("a", retracts))
		f, row := p.feeder(streamtest.EvictAlways()), fact{K: -1, V: 2}
		f.step("a", []fact{row, row, {K: 2, V: -1}}, "+-1 2", "+2 -1")
		f.step("a", []fact{row})
		if retracts {
			f.step("a", []fact{gone(row), gone(row)})
			f.step("a", []fact{gone(row)}, "--1 2")
		}
	}
}

// The keys are 0.0, -0.0 and NaN, as group, as distinct value, and in a maximum.
func TestFloatsCompareAsInSQL(t *testing.T) {
	p := &testPlan{t: t}
	floats := p.add("floats", plan.Project{Columns: []plan.Column{
		{Name: "x", Value: p.expr("case ak when 0 then cast('0.0' as double) when 1 then cast('-0.0' as double) else cast('NaN' as double) end")},
	}}, p.input("a", true))
	groups := p.add("groups", plan.Aggregate{Keys: []string{"x"}, Calls: []plan.Call{{Name: "n", Function: "count"}}}, floats)
	all := p.add("all", plan.Aggregate{Calls: []plan.Call{
		{Name: "most", Function: "max", Argument: plan.Col("n")},
		{Name: "values", Function: "count", Argument: plan.Col("x"), Distinct: true},
		{Name: "top", Function: "max", Argument: plan.Col("x")},
	}}, groups)
	p.add("select", plan.Project{Columns: []plan.Column{
		{Name: "most", Value: plan.Col("most")}, {Name: "values", Value: plan.Col("values")}, {Name: "zero", Value: p.expr("case when top = 0 then 1 else 0 end")},
	}}, all)
	f := p.feeder()
	f.step("a", []fact{{K: 0}, {K: 1}, {K: 1}, {K: 2}, {K: 3}}, "+3 2 0")
	f.step("a", []fact{gone(fact{K: 2}), gone(fact{K: 3})}, "-3 2 0", "+3 1 1")
}

// These functions cannot take a retraction before its value, so they get it only when the value has come.
func TestOtherFunctionsTakeRetractionsInAnyOrder(t *testing.T) {
	p := &testPlan{t: t}
	in := p.input("a", true)
	in.Schema.Fields = append(in.Schema.Fields, column.Col("pair", column.NewSchema(column.Col("v", longType), column.Col("k", longType)).Struct()))
	totals := p.add("totals", plan.Aggregate{Calls: []plan.Call{
		{Name: "best", Function: "max_by", Argument: plan.Col("pair")},
		{Name: "variance", Function: "var_pop", Argument: p.expr("cast(av as double)")},
	}}, in)
	p.add("select", plan.Project{Columns: []plan.Column{{Name: "best", Value: plan.Col("best")}, {Name: "variance", Value: p.expr("cast(variance as long)")}}}, totals)
	f, top := p.feeder(streamtest.EvictAlways()), fact{K: 9, V: 50}
	f.step("a", []fact{{K: 1, V: 2}, {K: 1, V: 2}, {K: 3, V: 8}, gone(top)}, "+3 8")
	f.step("a", []fact{top})
	f.step("a", []fact{gone(fact{K: 1, V: 2})}, "-3 8", "+3 9")
	f.step("a", []fact{gone(fact{K: 3, V: 8})}, "-3 9", "+1 0")
}

func TestDecimalKeysOfDifferentScalesJoin(t *testing.T) {
	p := &testPlan{t: t}
	as := func(name, typ string) *plan.Node {
		key := p.expr(fmt.Sprintf("cast(%sk as %s)", name, typ))
		return p.add(name+" key", plan.Project{Columns: []plan.Column{{Name: name + "d", Value: key}, {Name: name + "v", Value: plan.Col(name + "v")}}}, p.input(name, false))
	}
	joined := p.add("joined", plan.Join{LeftKeys: []string{"ad"}, RightKeys: []string{"bd"}}, as("a", "decimal(10,1)"), as("b", "decimal(20,6)"))
	p.add("select", plan.Project{Columns: []plan.Column{{Name: "av", Value: plan.Col("av")}, {Name: "bv", Value: plan.Col("bv")}}}, joined)
	p.check(1, map[string][]fact{"a": {{K: 10, V: 1}, {K: 1, V: 2}}, "b": {{K: 10, V: 3}, {K: 100, V: 4}}}, []string{"1 3"})
}

// manyValues returns changes of one key whose values fill several pages.
func manyValues(rng *rand.Rand, n int, retracts bool) (changes, remain []fact) {
	for range n {
		f := fact{K: 1, V: rng.Int64N(int64(n)), At: 100}
		if changes = append(changes, f); retracts && rng.IntN(2) == 0 {
			changes = append(changes, gone(f))
		} else {
			remain = append(remain, f)
		}
	}
	rng.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
	return changes, remain
}

func TestKeysWithManyRows(t *testing.T) {
	for seed := range testenv.Seeds(8) {
		rng, retracts := rand.New(rand.NewPCG(seed, 11)), seed%2 == 0
		changes, remain := manyValues(rng, 1200, retracts)
		p := &testPlan{t: t}
		p.add("totals", plan.Aggregate{Calls: testCalls(p, 6)}, p.input("a", retracts))
		if h := p.check(seed, map[string][]fact{"a": changes}, []string{line(callResults(remain, 6)...)}); h.State("totals") < 3 {
			t.Errorf("seed %d: the values are in %d rows of state", seed, h.State("totals"))
		}

		p = &testPlan{t: t}
		op, order := randomTopN(rng)
		op.N *= 40
		p.add("best", op, p.input("a", retracts))
		p.check(seed, map[string][]fact{"a": changes}, topOf(op, order, remain))

		p = &testPlan{t: t}
		kind := []plan.JoinKind{plan.FullJoin, plan.AntiJoin, plan.InnerJoin}[seed%3]
		p.add("joined", plan.Join{Kind: kind, Residual: p.expr("av < bv")}, p.input("a", retracts), p.input("b", true))
		b := []fact{{K: 1, V: 300}, {K: 1, V: 900}, gone(fact{K: 1, V: 900}), {K: 1, V: 500}, gone(fact{K: 1, V: 300}), {K: 1, V: 0}}
		p.check(seed, map[string][]fact{"a": changes, "b": b}, nestedLoops(kind, remain, []fact{b[3], b[5]}, func(l, r fact) bool { return l.V < r.V }))
	}
}

func TestAnUpdateDoesNotUnmatchTheOtherSide(t *testing.T) {
	p := &testPlan{t: t}
	p.add("joined", plan.Join{Kind: plan.LeftJoin}, p.input("a", false), p.input("b", true))
	f := p.feeder()
	f.step("b", []fact{{V: 1}})
	f.step("a", []fact{{V: 9}}, "+0 9 0 0 1 0")
	f.step("b", []fact{gone(fact{V: 1}), {V: 2}}, "+0 9 0 0 2 0", "-0 9 0 0 1 0")
}

func TestGroupsAndPartitionsExpire(t *testing.T) {
	for _, c := range []struct {
		op     plan.Op
		suffix string
	}{
		{plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{sumOfV}}, ""},
		{plan.Aggregate{Keys: []string{"ak"}, Calls: []plan.Call{maxOfV}}, ""},
		{plan.TopN{Partition: []string{"ak"}, Order: []plan.SortKey{{Column: "av"}}, N: 1}, " 0"},
	} {
		p := &testPlan{t: t}
		p.TTL = time.Hour
		p.add("kept", c.op, p.input("a", true))
		f := p.feeder(streamtest.EvictAlways())
		f.step("a", []fact{{K: 1, V: 5}, {K: 2, V: 6}}, "+1 5"+c.suffix, "+2 6"+c.suffix)
		f.Wait(40 * time.Minute)
		f.step("a", []fact{gone(fact{K: 2, V: 6}), {K: 2, V: 6}})
		f.Rescale(1)
		f.Wait(40 * time.Minute)
		f.step("a", []fact{gone(fact{K: 1, V: 5}), gone(fact{K: 2, V: 6})}, "-2 6"+c.suffix)
		f.step("a", []fact{{K: 1, V: 5}}, "+1 5"+c.suffix)
		if n := f.Counter("kept", unmatchedRetractions); n != 1 {
			t.Errorf("%s counted %d unmatched retractions, want 1", c.op, n)
		}
		many, _ := manyValues(rand.New(rand.NewPCG(1, 1)), 600, false)
		streamtest.PushAll(f.Harness, "a", many)
		f.Wait(2 * time.Hour)
		f.wantState("kept", 0)
	}
}

// The rows of a key expire one by one, and no result is retracted that was never emitted.
func TestJoinedRowsExpire(t *testing.T) {
	p := &testPlan{t: t}
	p.TTL = time.Hour
	p.add("joined", plan.Join{Kind: plan.LeftJoin, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}, p.input("a", true), p.input("b", true))
	f := p.feeder(streamtest.EvictAlways())
	f.step("b", []fact{{V: 1}})
	f.Wait(50 * time.Minute)
	f.step("a", []fact{{V: 7}}, "+0 7 0 0 1 0")
	f.Wait(20 * time.Minute)
	f.step("b", []fact{gone(fact{V: 1})})
	f.step("a", []fact{{V: 8}}, "+0 8 0 -1 -1 -1")
	f.step("b", []fact{{V: 2}}, "+0 7 0 0 2 0", "-0 8 0 -1 -1 -1", "+0 8 0 0 2 0")
	f.Wait(2 * time.Hour)
	f.step("a", []fact{gone(fact{V: 7})})
	f.wantState("joined", 0)
}

// Subtasks of the real engine run a join, an aggregate and a top-n, with checkpoints, kills and rescaling at any moment.
// A result that is held when a barrier passes would be lost.
func TestHeldResultsSurviveFaults(t *testing.T) {
	p := &testPlan{t: t}
	a, b := p.input("a", true), p.input("b", true)
	joined := p.add("joined", plan.Join{Kind: plan.LeftJoin, LeftKeys: []string{"av"}, RightKeys: []string{"bv"}}, a, b)
	sums := p.add("sums", plan.Aggregate{Keys: []string{"ak", "aat"}, Calls: []plan.Call{sumOfV}}, joined)
	spread := p.add("spread", plan.Aggregate{Keys: []string{"aat"}, Calls: []plan.Call{{Name: "n", Function: "sum", Argument: plan.Col("sum"), Distinct: true}}}, sums)
	best := p.add("best", plan.TopN{Order: []plan.SortKey{{Column: "n"}}, N: math.MaxInt32, Number: "number"}, spread)
	rng := rand.New(rand.NewPCG(1, 12))
	left, _ := history(rng, 90, true)
	right, _ := history(rng, 30, true)
	folder := t.TempDir()
	runs := len(slices.Collect(testenv.Seeds(16)))
	streamtest.Stress(t, runs, func(g *stream.Graph) error {
		inputs := map[string]Rows{}
		for _, n := range []*plan.Node{a, b} {
			facts := stream.Read(g, n.Name, gen.Sequence(0, func(int64) fact { return fact{} }))
			inputs[n.Name] = stream.Map(facts, n.Name+" columns", func(f fact) Row { return f.row(n.Schema) })
		}
		rows, err := Build(g, &p.Plan, Options{Inputs: inputs})
		if err == nil {
			lines := stream.Map(rows[best], "result", func(r Row) stream.Change[resultLine] {
				return stream.Change[resultLine]{Kind: r.Change, Row: resultLine{lineOf(r)}}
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
