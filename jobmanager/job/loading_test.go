package job

import (
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Checkpoints are put off only while no sink could publish, the load advances, and the last one is recent.
func TestCheckpointsDuringAFirstLoad(t *testing.T) {
	const view, never = checkpoint.ViewKind, 1000
	for _, tt := range []struct {
		name                        string
		second                      string // the kind of the second sink
		secondReads                 dataflow.OperatorID
		interval, stalls, ends, due int64 // in seconds
	}{
		{"at the end of the snapshot", view, "table", 3, never, 12, 12},
		{"after ten intervals", view, "table", 3, never, never, 30},
		{"when the source stalls", view, "table", 3, 10, never, 15},
		{"without an interval, though a subtask has ended", view, "table", -1, never, never, 120},
		{"a view of another source", view, "topic", 3, never, never, 3},
		{"another kind of sink", "delta", "table", 3, never, never, 3},
	} {
		g := &dataflow.Graph{
			Operators: []dataflow.Operator{
				{Name: "first", Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: view}},
				{Name: "second", Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: tt.second}},
			},
			Edges: []dataflow.Edge{
				{From: "join", To: "first"}, {From: "table", To: "join"}, {From: tt.secondReads, To: "second"},
			},
		}
		c, load := checkpoint.NewCoordinator(checkpoint.Options{Interval: time.Duration(tt.interval) * time.Second}), firstLoad{}
		c.Step(time.Unix(0, 0), checkpoint.Deployed{Attempt: 1, Subtasks: []dataflow.SubtaskID{{}, {Index: 1}}})
		if tt.interval < 0 {
			c.Step(time.Unix(0, 0), checkpoint.Loading{For: loadingLease})
			c.Step(time.Unix(0, 0), checkpoint.Ended{Attempt: 1})
		}
		var now int64
		for now < never && len(c.Step(time.Unix(now, 0), checkpoint.Tick{})) == 0 {
			now++
			source := control.OperatorReport{Operator: "table", Out: min(now, tt.stalls), Loading: now < tt.ends}
			report := control.Report{Operators: []control.OperatorReport{source, {Operator: "filter"}}}
			if ev, tell := load.observe(g, report); tell {
				c.Step(time.Unix(now, 0), ev)
			}
		}
		if now != tt.due {
			t.Errorf("%s: the first checkpoint came after %d s, want %d s", tt.name, now, tt.due)
		}
	}
}
