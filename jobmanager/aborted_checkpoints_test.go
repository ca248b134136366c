package jobmanager

import (
	"testing"

	"github.com/weirstream/weir/checkpoint"
)

// Each aborted checkpoint is counted once, also after the coordinator has forgotten it.
func TestAbortCount(t *testing.T) {
	var c abortCount
	for i, step := range []struct {
		stats []checkpoint.Stat
		want  int64
	}{
		{[]checkpoint.Stat{{Epoch: 1, Status: "finished"}, {Epoch: 2, Status: "in_progress"}}, 0},
		{[]checkpoint.Stat{{Epoch: 1, Status: "finished"}, {Epoch: 2, Status: "aborted"}}, 1},
		{[]checkpoint.Stat{{Epoch: 2, Status: "aborted"}, {Epoch: 3, Status: "aborted"}}, 2},
		{[]checkpoint.Stat{{Epoch: 4, Status: "completed"}}, 2},
	} {
		if c.addNew(step.stats); c.n != step.want {
			t.Errorf("step %d: %d are counted, want %d", i, c.n, step.want)
		}
	}
}
