package job

import (
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

func TestACheckpointWaitsForSortedRows(t *testing.T) {
	const timeout, stops = 10, 100 // in seconds
	sorts := map[string]int64{spi.DeferredRows: 1}
	for _, tt := range []struct {
		name     string
		report   control.OperatorReport
		timesOut int64
	}{
		{"while it emits", control.OperatorReport{Counts: sorts}, stops + timeout},
		{"not once the barrier has passed", control.OperatorReport{Counts: sorts, Barrier: 1}, timeout},
		{"not for other operators", control.OperatorReport{}, timeout},
	} {
		now, sorted := time.Unix(0, 0), sortedOutput{}
		c := checkpoint.NewCoordinator(checkpoint.Options{Interval: -1, Timeout: timeout * time.Second})
		c.Step(now, checkpoint.Deployed{Attempt: 1, Subtasks: []dataflow.SubtaskID{{}}})
		c.Step(now, checkpoint.Request{ID: "a", Kind: checkpoint.OnDemand})
		c.Step(now, checkpoint.Opened{Attempt: 1, Epoch: 1})
		for c.Pending() != 0 {
			now = now.Add(time.Second)
			tt.report.Out = min(now.Unix(), stops)
			if sorted.advances(control.Report{Operators: []control.OperatorReport{tt.report}}, c.Pending()) {
				c.Step(now, checkpoint.Advanced{})
			}
			c.Step(now, checkpoint.Tick{})
		}
		if now.Unix() != tt.timesOut {
			t.Errorf("%s: the checkpoint timed out after %d s, want %d s", tt.name, now.Unix(), tt.timesOut)
		}
	}
}
