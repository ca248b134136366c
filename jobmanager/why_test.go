package jobmanager

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// What holds an operator is followed to where it begins, and named as users know it.
func TestWhy(t *testing.T) {
	const minute = 60_000_000
	noon := int64(1767268800) * 1e6 // 2026-01-01T12:00:00Z
	sub := func(op dataflow.OperatorID, i int, f func(*control.OperatorReport)) SubtaskInfo {
		r := control.OperatorReport{Operator: op, Subtask: dataflow.SubtaskID{Chain: op, Index: i}, Watermark: noon, Lag: -1}
		f(&r)
		return SubtaskInfo{"tm-1", r}
	}
	none := func(*control.OperatorReport) {}
	graph := dataflow.Graph{Operators: []dataflow.Operator{{Name: "events", Kind: dataflow.KindSource}}, Edges: []dataflow.Edge{{From: "events", To: "sums"}}}
	running := Info{Phase: fsm.Running, Plan: dataflow.Plan{Graph: graph}, Slowest: []dataflow.OperatorID{"out"}}
	for name, c := range map[string]struct {
		job  Info
		all  []SubtaskInfo
		want string
	}{
		"a window is not over": {running, []SubtaskInfo{
			sub("events", 0, func(r *control.OperatorReport) { r.HeldBy = "orders-0" }),
			sub("events", 1, func(r *control.OperatorReport) { r.HeldBy = "orders-3" }),
			sub("sums", 0, func(r *control.OperatorReport) { r.Timer, r.HeldBy = noon+minute, "events/1" }),
		}, "sums/0 has its next window or timer due at 2026-01-01T12:01:00Z or soon after, and its watermark is 2026-01-01T12:00:00Z, held back by events/1, which is held back by split orders-3"},
		"an input has brought nothing": {running, []SubtaskInfo{
			sub("events", 0, func(r *control.OperatorReport) { r.Watermark, r.HeldBy = dataflow.MinTime, "events/0" }),
			sub("sums", 0, func(r *control.OperatorReport) { r.Watermark, r.Timer = dataflow.MinTime, noon }),
		}, "its watermark is not known, held back by events/0, which is held back by split events/0"},
		"a key is hot":      {running, []SubtaskInfo{sub("sums", 0, none), sub("sums", 1, func(r *control.OperatorReport) { r.HotKey, r.HotShare = "secret", 0.61 })}, "sums/1 gets 61 % of its rows with one key, which"},
		"it is slow itself": {running, []SubtaskInfo{sub("sums", 0, none), sub("sums", 1, func(r *control.OperatorReport) { r.Busy = 0.97 })}, "sums/1 is busy 97 % of the time on tm-1"},
		"what follows is":   {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) { r.Held = 0.9 })}, "sums/0 is backpressured 90 % of the time: it waits for out"},
		"a barrier":         {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) { r.Awaits = "events/1" })}, "waits for the barrier from events/1"},
		"it is aligned":     {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) { r.Early = true })}, "until slower sources have caught up"},
		"a region restarts": {Info{Phase: fsm.Running, Trouble: "1 of 4 subtasks restart: panic\nits stack", Hints: model.Hints{Outdated: true}}, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) { r.Busy = 1 })}, "1 of 4 subtasks restart: panic"},
		"it has failed":     {Info{Phase: fsm.Failed, Reason: "panic; its restart strategy is none\nits stack"}, nil, "the job is failed: panic; its restart strategy is none; weir info has the rest"},
		"calls are in flight": {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) {
			r.Counts = map[string]int64{"calls_started_total": 9, "calls_finished_total": 2}
		})}, "sums has 7 calls in flight"},
		"retractions are unmatched": {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) {
			r.Counts = map[string]int64{"unmatched_retractions_total": 5, "early_retractions_total": 3}
		})}, "sums has received 2 retractions that match no row"},
		"no more input":       {running, []SubtaskInfo{sub("sums", 0, func(r *control.OperatorReport) { r.Lag = 0 })}, "sums has read all that there is"},
		"nothing":             {running, []SubtaskInfo{sub("sums", 0, none)}, "nothing holds sums back"},
		"nothing was said":    {running, nil, "sums has not reported"},
		"the job waits":       {Info{Phase: fsm.Created, Progress: "3 slots are missing"}, nil, "the job is created: 3 slots are missing"},
		"it waits to restart": {Info{Phase: fsm.Restarting, Progress: "until noon", Reason: "no disk"}, nil, "the job is restarting: until noon: no disk"},
		"it got over a fault": {Info{Phase: fsm.Finished, Reason: "a secret failure"}, nil, "the job is finished"},
		"a server is away":    {Info{Phase: fsm.Running, Trouble: "events: no answer", Hints: model.Hints{OfSources: true}}, []SubtaskInfo{sub("events", 0, func(r *control.OperatorReport) { r.Outside = "no answer" }), sub("sums", 0, none)}, "events/0 waits: no answer"},
		"commits are refused": {Info{Phase: fsm.Running, Trouble: "the table is locked"}, []SubtaskInfo{sub("sums", 0, none)}, "the table is locked"},
	} {
		got := strings.Join(explain(&c.job, c.all, "sums"), "\n")
		if !strings.Contains(got, c.want) || strings.Count(got, "\n") > 0 {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
		if got := strings.Join(explain(&c.job, c.all, "sums"), "\n"); strings.Contains(got, "secret") {
			t.Errorf("%s: viewers are told a key: %s", name, got)
		}
	}
	long := hotKeys([]SubtaskInfo{sub("sums", 1, func(r *control.OperatorReport) { r.HotKey, r.HotShare = strings.Repeat("ä", 300), 0.61 })}, "sums")
	if want := "sums/1 gets 61 % of its rows with the key " + strings.Repeat("ä", 80) + "… (300 letters)"; len(long) != 1 || long[0] != want {
		t.Errorf("got %q, want %q", long, want)
	}
}

// The first sentence names the slow operator, wherever it is in its chain and whether it works or waits.
func TestWhyNamesTheBottleneck(t *testing.T) {
	plan := dataflow.Plan{
		Graph:  dataflow.Graph{Operators: []dataflow.Operator{{Name: "read", Kind: dataflow.KindSource}, {Name: "score"}, {Name: "store", Kind: dataflow.KindSink}}},
		Chains: []dataflow.Chain{{ID: "read", Operators: []dataflow.OperatorID{"read", "score", "store"}}},
	}
	for _, tt := range []struct {
		busy               float64
		working, saturated [3]float64
		ask                dataflow.OperatorID
		want               string
	}{
		{busy: 1, working: [3]float64{0.02, 0.97, 0.01}, ask: "score", want: "score is the bottleneck: score/0 is busy 97 % of the time on tm-1"},
		{busy: 1, working: [3]float64{0.02, 0.97, 0.01}, ask: "read", want: "read runs in one chain with score, which is the bottleneck"},
		{saturated: [3]float64{0, 0.99, 0}, ask: "score", want: "score is the bottleneck: score/0 waits 99 % of the time for answers"},
		{saturated: [3]float64{0, 0, 0.8}, ask: "store", want: "store is the bottleneck: store/0 waits 80 % of the time for its destination"},
		{busy: 1, working: [3]float64{0.3, 0.4, 0.3}, ask: "score", want: "score/0 is busy 100 %"}, // none stands out
		{busy: 1, ask: "score", want: "score/0 is busy 100 %"},                                     // an older worker
		{busy: 0.6, working: [3]float64{0, 0.6, 0}, ask: "score", want: "score/0 is busy 60 %"},    // it keeps up
	} {
		var report control.Report
		var all []SubtaskInfo
		for i, op := range plan.Chains[0].Operators {
			r := control.OperatorReport{Operator: op, Subtask: dataflow.SubtaskID{Chain: "read"}, Lag: -1, Busy: tt.busy, Working: tt.working[i], Saturated: tt.saturated[i]}
			report.Operators, all = append(report.Operators, r), append(all, SubtaskInfo{"tm-1", r})
		}
		ops, _ := sumOperators(&plan, report, control.Report{})
		j := Info{Phase: fsm.Running, Plan: plan, Slowest: findBottleneck(&plan, ops, report.Operators)}
		if got := explain(&j, all, tt.ask); !strings.HasPrefix(got[0], tt.want) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

// Output is said to wait for its commit where a sink does not commit, and not where checkpoints fail.
func TestWhyOfTrouble(t *testing.T) {
	for want, hook := range map[string]func(*node, control.Message) bool{
		`output waits to be committed: sink "out"`: func(_ *node, m control.Message) bool {
			_, ok := m.(control.Commit)
			return ok
		},
		"the last checkpoint failed": func(n *node, m control.Message) bool {
			tr, ok := m.(control.Trigger)
			if ok {
				n.up.Send(control.Declined{To: tr.To, Epoch: tr.Epoch, Subtask: n.subtasks()[0], Reason: "no disk"})
			}
			return ok
		},
	} {
		bubble(t, func(b *bench) {
			b.node.hook = hook
			i := b.until(b.submit(b.submission()), time.Minute, "it is in trouble", func(i Info) bool { return i.Trouble != "" })
			if got := explain(&i, nil, "count")[0]; !strings.HasPrefix(got, want) {
				b.t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
