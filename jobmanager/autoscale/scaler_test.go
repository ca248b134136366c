package autoscale

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

var start = time.Unix(1e9, 0)

// A scenario is a steady load on a job with 128 key groups: the Kafka source "in" and the keyed operator "count".
// Each subtask of the source reads 500 rows a second. A window is 30 seconds, and the first one is the warm-up.
type scenario struct {
	parallelism int     // 2 by default
	partitions  int     // 8 by default
	slots       int     // 64 by default
	windows     int     // how many are run; 30 by default
	sourceLoad  float64 // 0.1 by default
	load        float64 // of count
	hotShare    float64 // of count
	fixed       bool    // count sets its own parallelism
	lag, growth int64   // of each subtask of the source: at the start, and per second
	outage      string
	disturbed   int // the window in which Disturb is called
	bounds      fsm.Autoscale
	memory      fsm.ScalingMemory
}

func (c scenario) job(t *testing.T) *fsm.Job {
	t.Helper()
	g := dataflow.Graph{
		Operators: []dataflow.Operator{
			{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "kafka"}},
			{Name: "count", Kind: dataflow.KindOp, Keyed: true},
		},
		Edges: []dataflow.Edge{{From: "in", To: "count", Exchange: dataflow.Hash}},
	}
	if c.fixed {
		g.Operators[1].Parallelism = c.parallelism
	}
	plan, err := dataflow.MakePlan(g, c.parallelism, 128)
	if err != nil {
		t.Fatal(err)
	}
	return &fsm.Job{Graph: g, Plan: plan, Options: fsm.Options{Autoscale: &c.bounds}, Scaling: c.memory}
}

func (c scenario) report(seconds int64) control.Report {
	r := control.Report{At: start.Add(time.Duration(seconds) * time.Second)}
	for i := range c.parallelism {
		r.Operators = append(r.Operators, control.OperatorReport{
			Operator: "in", Subtask: dataflow.SubtaskID{Chain: "in", Index: i}, Working: cmp.Or(c.sourceLoad, 0.1),
			Out: 500 * seconds, Lag: c.lag + c.growth*seconds, Splits: c.partitions / c.parallelism, Outside: c.outage,
		}, control.OperatorReport{
			Operator: "count", Subtask: dataflow.SubtaskID{Chain: "count", Index: i},
			Working: c.load, HotShare: c.hotShare,
		})
	}
	return r
}

// firstDecision returns the first decision that is not empty with its window, counted from 1, or 0 if there is none.
func (c scenario) firstDecision(t *testing.T) (Decision, int) {
	t.Helper()
	c.parallelism, c.partitions = cmp.Or(c.parallelism, 2), cmp.Or(c.partitions, 8)
	fit := func(wanted int) int { return min(wanted, cmp.Or(c.slots, 64)) }
	s := New(c.job(t), start)
	s.Observe(c.report(0))
	for window := 1; window <= cmp.Or(c.windows, 30); window++ {
		r := c.report(30 * int64(window))
		if window == c.disturbed {
			s.Disturb(r.At.Add(-time.Second))
		}
		s.Observe(r)
		if d, ok := s.Decide(r.At, fit); ok && d != (Decision{}) {
			return d, window
		}
	}
	return Decision{}, 0
}

// scaledUp is the memory of a scale-up at the start.
func scaledUp(from int, capacity float64, waited bool) fsm.ScalingMemory {
	return fsm.ScalingMemory{Up: start.UnixMicro(), From: from, Capacity: capacity, Waited: waited}
}

func TestRescales(t *testing.T) {
	for _, tt := range []struct {
		name       string
		scenario   scenario
		to, window int
	}{
		// A subtask has 64 key groups, and may keep 64 * 0.7 / 0.95 = 47. That takes 128 / 47 = 2.7 subtasks.
		{"overload, in its second window", scenario{load: 0.95}, 3, 3},
		{"a disturbed window starts the count again", scenario{load: 0.95, disturbed: 3}, 3, 5},
		// 2000 rows a second arrive and 1000 are read: 64 * 0.7 / 2 = 22 key groups each, and 128 / 22 = 5.8.
		{"a growing backlog", scenario{load: 1, lag: 30_000, growth: 500}, 6, 3},
		// Clearing 900,000 rows in 300 seconds takes 3000 a second, besides the 1000 that arrive.
		{"a large backlog", scenario{load: 1, lag: 450_000}, 8, 3},
		{"the upper bound", scenario{load: 1, lag: 450_000, bounds: fsm.Autoscale{Max: 4}}, 4, 3},
		{"the slots", scenario{load: 1, lag: 450_000, slots: 5}, 5, 3},
		// The rows are taken to double: 64 / 2 / 0.95 = 33 key groups each, and 128 / 33 = 3.9.
		{"an unknown backlog", scenario{load: 0.95, lag: -1}, 4, 3},
		// With fewer than 12 subtasks, some would still have two partitions.
		{"whole partitions", scenario{parallelism: 6, partitions: 12, sourceLoad: 0.95, load: 0.1}, 12, 3},
		// The capacity has grown from 600 to 1000 / 0.95 = 1053.
		{"after a scale-up that helped", scenario{load: 0.95, memory: scaledUp(1, 600, false)}, 3, 3},

		// A subtask has 16 key groups, and could take 16 * 0.7 / 0.2 = 56. That takes 128 / 56 = 2.3 subtasks.
		// The ten windows of the delay follow the second.
		{"a low load", scenario{parallelism: 8, load: 0.2}, 3, 12},
		{"a doubled delay", scenario{parallelism: 8, load: 0.2, memory: fsm.ScalingMemory{Backoff: 1}}, 3, 22},
		{"the lower bound", scenario{parallelism: 8, load: 0.2, bounds: fsm.Autoscale{Min: 5}}, 5, 12},
		// Under overload a subtask managed 5000 / 4 = 1250 rows a second. 4000 arrive, and 4000 / 1250 / 0.7 = 4.6.
		{"a job that waits for calls", scenario{parallelism: 8, load: 0.2, memory: scaledUp(4, 5000, true)}, 5, 12},
	} {
		d, window := tt.scenario.firstDecision(t)
		if d.To != tt.to || window != tt.window {
			t.Errorf("%s: got %+v in window %d, want %d subtasks in window %d", tt.name, d, window, tt.to, tt.window)
		}
	}
}

func TestLeavesAJobAlone(t *testing.T) {
	for name, c := range map[string]scenario{
		"it has a reserve":           {load: 0.85},
		"it catches up in time":      {load: 1, lag: 100_000, growth: -450, windows: 6},
		"an external system is down": {load: 0.95, outage: "the broker"},
		// A subtask could take 16 * 0.7 / 0.55 = 20 key groups. That takes 7 subtasks, and saves only an eighth.
		"it would save little": {parallelism: 8, load: 0.55},
	} {
		d, window := c.firstDecision(t)
		if window != 0 {
			t.Errorf("%s: got %+v in window %d, want no decision", name, d, window)
		}
	}
}

func TestSaysWhyItDoesNotScaleUp(t *testing.T) {
	for _, tt := range []struct {
		reason   string
		scenario scenario
		wanted   int
	}{
		{"count has a hot key", scenario{load: 0.95, hotShare: 0.9}, 0},
		{"count is the bottleneck, and has a fixed parallelism of 2", scenario{load: 0.95, fixed: true}, 0},
		{"source in has too few partitions", scenario{partitions: 2, sourceLoad: 0.95, load: 0.1}, 0},
		{"count is overloaded at the upper bound of 2", scenario{load: 0.95, bounds: fsm.Autoscale{Max: 2}}, 0},
		{"the cluster has too few slots", scenario{load: 0.95, slots: 2}, 3},
		// Twice the subtasks have raised the capacity by 5 %, from 1000 to 1053.
		{"scaling from 1 to 2 has gained little", scenario{load: 0.95, memory: scaledUp(1, 1000, false)}, 0},
	} {
		d, _ := tt.scenario.firstDecision(t)
		if d.To != 0 || d.Wanted != tt.wanted || !strings.Contains(d.Reason, tt.reason) {
			t.Errorf("got %+v, want no rescale, Wanted %d and the reason %q", d, tt.wanted, tt.reason)
		}
	}
}
