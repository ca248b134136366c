package jobmanager

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/job"
)

// A node that reports no more is named before its lease ends, and its last rate counts no more.
func TestQuietNode(t *testing.T) {
	v, began := new(statusView), time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	v.setPlacement([]job.Placement{{Node: "tm-1"}, {Node: "tm-2"}}, "")
	plan := dataflow.Plan{Graph: dataflow.Graph{Operators: []dataflow.Operator{{Name: "sums"}}}}
	for second := range 9 {
		now := began.Add(time.Duration(second) * time.Second)
		for _, node := range []string{"tm-1", "tm-2"} {
			if node == "tm-1" || second <= 2 || second == 8 {
				v.handleMessage(control.Report{To: control.To{Node: node}, At: now,
					Operators: []control.OperatorReport{{Operator: "sums", In: int64(100 * second)}}}, now)
			}
		}
		last, before := v.mergedReports(now)
		ops, _ := sumOperators(&plan, last, before)
		switch said := v.describeSilentNode(now); {
		case second != 7 && said != "":
			t.Errorf("after %d s: %s", second, said)
		case second == 2 && ops[0].InRate != 200:
			t.Errorf("both nodes take %v rows a second", ops[0].InRate)
		case second == 7 && (ops[0].InRate != 100 || !strings.HasPrefix(said, "task manager tm-2 has said nothing of the job since 2026-01-01T12:00:02Z")):
			t.Errorf("one node takes %v rows a second, and of the other is said %q", ops[0].InRate, said)
		}
	}
}

// Those that have stopped for a node that stands still are not blamed beside it, or in its place.
func TestQuietNodeIsTheCause(t *testing.T) {
	v, began := new(statusView), time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	v.setPlacement([]job.Placement{{Node: "stopped"}, {Node: "failed"}, {Node: "later"}, {Node: "first"}}, "")
	for node, second := range map[string]time.Duration{"stopped": 0, "failed": 0, "later": 3, "first": 1} {
		v.handleMessage(control.Report{To: control.To{Node: node}}, began.Add(second*time.Second))
	}
	v.handleMessage(control.Stopped{To: control.To{Node: "stopped"}}, began)
	v.handleMessage(control.Failed{To: control.To{Node: "failed"}}, began)
	now := began.Add(time.Minute)
	all, said := v.silentNodes(now), v.describeSilentNode(now)
	if strings.Join(all, " ") != "later first" || !strings.HasPrefix(said, "task manager first ") {
		t.Errorf("quiet are %q, and users are told: %s", all, said)
	}
}

// A subtask without a partition does not hold back the watermark that is shown, as it does not that of the job.
func TestIdleWatermark(t *testing.T) {
	plan := dataflow.Plan{Graph: dataflow.Graph{Operators: []dataflow.Operator{{Name: "out", Kind: dataflow.KindSink}}}}
	for idle, want := range map[bool]int64{false: 7, true: 9} {
		now := control.Report{Operators: []control.OperatorReport{{Operator: "out", Watermark: 3, Idle: true}, {Operator: "out", Watermark: 7, Idle: idle}, {Operator: "out", Watermark: 9, Idle: idle}}}
		if _, got := sumOperators(&plan, now, control.Report{}); got != want {
			t.Errorf("all are idle: %v: the watermark is %d, want %d", idle, got, want)
		}
	}
}
