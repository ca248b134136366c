package subtask_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// restorePlan is a source, a keyed operator and a sink, all with the same parallelism.
func restorePlan(t *testing.T, parallelism int) *dataflow.Plan {
	t.Helper()
	p, err := dataflow.MakePlan(dataflow.Graph{
		Operators: []dataflow.Operator{
			{Name: "in", Kind: dataflow.KindSource, Outputs: []string{""}, Connector: &dataflow.Connector{Kind: "in"}},
			{Name: "op", Kind: dataflow.KindOp, Keyed: true, Inputs: 1, Outputs: []string{""}},
			{Name: "out", Kind: dataflow.KindSink, Inputs: 1, Connector: &dataflow.Connector{Kind: "out"}},
		},
		Edges: []dataflow.Edge{{From: "in", To: "op", Exchange: dataflow.Hash}, {From: "op", To: "out", Exchange: dataflow.Forward}},
	}, parallelism, 8)
	if err != nil {
		t.Fatal(err)
	}
	return &p
}

func partsOf(chain dataflow.OperatorID, states ...map[dataflow.OperatorID]dataflow.OpState) (parts []dataflow.Part) {
	for i, st := range states {
		parts = append(parts, dataflow.Part{Subtask: dataflow.SubtaskID{Chain: chain, Index: i}, Operators: st})
	}
	return parts
}

// Positions and watermarks of splits and the states of writers reach every new subtask,
// whatever the parallelism was: who reads a split, or fences a writer, is theirs to say.
func TestRestoreSharesWhatHasNoOwner(t *testing.T) {
	type ops = map[dataflow.OperatorID]dataflow.OpState
	parts := append(partsOf("in",
		ops{"in": {Splits: []dataflow.SplitState{{Split: "a"}}, Extra: []byte(`{"a":3}`)}},
		ops{"in": {Splits: []dataflow.SplitState{{Split: "b"}}, Extra: []byte(`{"b":5}`)}},
	), partsOf("op", ops{"op": {}, "out": {Writer: []byte("x")}}, ops{"op": {}, "out": {Writer: []byte("y")}})...)
	plan := restorePlan(t, 3)
	for i := range 3 {
		in, err := subtask.Restore(plan, dataflow.SubtaskID{Chain: "in", Index: i}, parts)
		if err != nil {
			t.Fatal(err)
		}
		if op := in.Ops[0]; len(op.Splits) != 2 || op.Marks["a"] != 3 || op.Marks["b"] != 5 || op.Extra != nil || in.Finished {
			t.Errorf("source %d gets splits %v with marks %v, finished %v", i, op.Splits, op.Marks, in.Finished)
		}
		out, err := subtask.Restore(plan, dataflow.SubtaskID{Chain: "op", Index: i}, parts)
		if err != nil {
			t.Fatal(err)
		}
		if op := out.Ops[1]; string(op.Writers[0])+string(op.Writers[1]) != "xy" || op.Parent != 0 {
			t.Errorf("sink %d gets writers %v, parent %d", i, op.Writers, op.Parent)
		}
	}
}

// A chain had ended if all former subtasks of all its operators had: one that is new to
// it has never run.
func TestRestoreFinished(t *testing.T) {
	type ops = map[dataflow.OperatorID]dataflow.OpState
	for _, tt := range []struct {
		name  string
		parts []dataflow.Part
		want  bool
	}{
		{"nothing restored", nil, false},
		{"all had ended", []dataflow.Part{{Finished: true, Operators: ops{"op": {}, "out": {}}}}, true},
		{"one goes on", []dataflow.Part{{Finished: true, Operators: ops{"op": {}, "out": {}}}, {Operators: ops{"op": {}, "out": {}}}}, false},
		{"an operator is new", []dataflow.Part{{Finished: true, Operators: ops{"op": {}}}}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := subtask.Restore(restorePlan(t, 1), dataflow.SubtaskID{Chain: "op"}, tt.parts)
			if err != nil || c.Finished != tt.want {
				t.Errorf("finished %v, %v; want %v", c.Finished, err, tt.want)
			}
		})
	}
}

// What a runner keeps beside keyed state goes back to the same subtask, and at another
// parallelism, where there is no such subtask, it is refused and not dropped.
func TestExtraIsNotLostByRescale(t *testing.T) {
	for _, tt := range []struct {
		name        string
		extra       [2]string
		parallelism int
		refused     bool
		want        []string
	}{
		{"same", [2]string{"a", "b"}, 2, false, []string{"a", "b"}},
		{"fewer", [2]string{"a", "b"}, 1, true, nil},
		{"more", [2]string{"a", "b"}, 3, true, nil},
		{"nothing of its own", [2]string{}, 3, false, []string{"", "", ""}},
		{"one for all", [2]string{"all", ""}, 3, false, []string{"all", "all", "all"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			parts := partsOf("op", map[dataflow.OperatorID]dataflow.OpState{"op": {Extra: []byte(tt.extra[0])}}, map[dataflow.OperatorID]dataflow.OpState{"op": {Extra: []byte(tt.extra[1])}})
			for i := range tt.parallelism {
				c, err := subtask.Restore(restorePlan(t, tt.parallelism), dataflow.SubtaskID{Chain: "op", Index: i}, parts)
				if tt.refused {
					if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "restore it at 2") {
						t.Errorf("2 to %d: the refusal does not stop the job or names no cure: %v", tt.parallelism, err)
					}
					continue
				}
				if err != nil || string(c.Ops[0].Extra) != tt.want[i] {
					t.Errorf("subtask %d gets %q, %v; want %q", i, c.Ops[0].Extra, err, tt.want[i])
				}
			}
		})
	}
}

// The keys of a keyed operator take no row before all that any former subtask had
// reached, or was reaching when it was cut, is reached again.
func TestTarget(t *testing.T) {
	for _, tt := range []struct {
		name   string
		states []dataflow.OpState
		want   int64
	}{
		{"nothing restored", nil, dataflow.MinTime},
		{"no watermark yet", []dataflow.OpState{{Watermark: dataflow.MinTime}}, dataflow.MinTime},
		{"one is behind", []dataflow.OpState{{Watermark: -20}, {Watermark: -10}}, -10},
		{"one was cut between two timers", []dataflow.OpState{{Watermark: 10, Target: 30}, {Watermark: 20}}, 30},
		{"the first watermark of all", []dataflow.OpState{{Watermark: dataflow.MinTime, Target: -5}}, -5},
		{"one has ended", []dataflow.OpState{{Watermark: dataflow.MaxTime}, {Watermark: 20}}, 20},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var parts []dataflow.Part
			for i, st := range tt.states {
				parts = append(parts, dataflow.Part{Subtask: dataflow.SubtaskID{Chain: "op", Index: i}, Operators: map[dataflow.OperatorID]dataflow.OpState{"op": st}})
			}
			c, err := subtask.Restore(restorePlan(t, 1), dataflow.SubtaskID{Chain: "op"}, parts)
			if err != nil || c.Ops[0].Target != tt.want {
				t.Errorf("target %d, %v; want %d", c.Ops[0].Target, err, tt.want)
			}
		})
	}
}

// Rows that waited for calls are dealt out, each to one of the new subtasks.
func TestLooseRowsAreDealtOut(t *testing.T) {
	type ops = map[dataflow.OperatorID]dataflow.OpState
	parts := partsOf("op", ops{"op": {Loose: [][]byte{{1}, {2}}}}, ops{"op": {Loose: [][]byte{{3}}}}, ops{"op": {}}, ops{"op": {Loose: [][]byte{{4}}}})
	for parallelism := 1; parallelism < 7; parallelism++ {
		plan, seen := restorePlan(t, parallelism), map[byte]int{}
		for i := range parallelism {
			cfg, err := subtask.Restore(plan, dataflow.SubtaskID{Chain: "op", Index: i}, parts)
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range cfg.Ops[0].Loose {
				seen[row[0]]++
			}
		}
		if len(seen) != 4 || seen[1]+seen[2]+seen[3]+seen[4] != 4 {
			t.Errorf("at parallelism %d the rows arrive %v times", parallelism, seen)
		}
	}
}

// A barrier may pass when an operator has told of a time that the next has not reached. The next
// then hears of it in the new attempt, where nothing else may come until it has: sources wait for it.
func TestTimeGoesOnInTheChain(t *testing.T) {
	b := newBench(t, 1, &fake.Each{F: pass}, func(c *subtask.Config) {
		next := c.Ops[0]
		next.Name, next.Parent, next.Runner = "next", 0, &fake.Each{F: pass}
		c.Ops[0].Watermark, next.Watermark = 100, 50
		c.Ops, c.Outs[0].Op = append(c.Ops, next), 1
	})
	b.turn(0, 9, "0: watermark 100")
}

// Restoring all subtasks of eight times the views allocates about eight times as much. The control derives the topology
// again for each subtask.
func TestRestoreIsLinear(t *testing.T) {
	allocations := func(views int, shared bool) float64 {
		g := dataflow.Graph{Operators: []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}}}
		var parts []dataflow.Part
		for i := range views {
			op, out := dataflow.OperatorID(fmt.Sprint("op", i)), dataflow.OperatorID(fmt.Sprint("out", i))
			watches := &dataflow.Connector{Options: map[string]string{spi.ProgressOption: "true"}}
			g.Operators = append(g.Operators, dataflow.Operator{Name: op, Kind: dataflow.KindOp, Keyed: true},
				dataflow.Operator{Name: out, Kind: dataflow.KindSink, Connector: watches})
			g.Edges = append(g.Edges, dataflow.Edge{From: "in", To: op, Exchange: dataflow.Hash},
				dataflow.Edge{From: op, To: out, Exchange: dataflow.Forward})
			parts = append(parts, partsOf(op, map[dataflow.OperatorID]dataflow.OpState{op: {}, out: {}})...)
		}
		return testing.AllocsPerRun(1, func() {
			plan, err := dataflow.MakePlan(g, 1, 8)
			if err != nil {
				t.Fatal(err)
			}
			topology := subtask.NewTopology(&plan)
			own := topology.PartsByChain(parts)
			for _, s := range plan.Subtasks() {
				if !shared {
					topology = subtask.NewTopology(&plan)
				}
				c, err := topology.Restore(s, own[s.Chain])
				if err != nil || s.Chain == "in" && len(c.Ops[0].Watchers) != views || s.Chain != "in" && len(own[s.Chain]) != 1 {
					t.Fatalf("%s has %d parts and the operators %v: %v", s, len(own[s.Chain]), c.Ops, err)
				}
			}
		})
	}
	for _, shared := range []bool{true, false} {
		if growth := allocations(80, shared) / allocations(10, shared); growth < 10 != shared {
			t.Errorf("shared topology: %v: allocations grow %.1f times", shared, growth)
		}
	}
}
