package job_test

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// A busy node is left out where the others are enough, and used where they are not.
func TestBusyNodesComeLast(t *testing.T) {
	nodes := []job.Node{{Name: "a", Slots: 1, Busy: true}, {Name: "b", Slots: 1}, {Name: "c", Slots: 1}}
	for parallelism, want := range []string{1: "b", 2: "bc", 3: "bca"} {
		plan := &dataflow.Plan{KeyGroups: 8, Chains: []dataflow.Chain{{ID: "x", Parallelism: parallelism}}}
		if parallelism == 0 {
			continue
		}
		placed, err := job.Place(&fsm.Job{ID: "job-000001"}, plan, nodes)
		got := ""
		for _, p := range placed {
			got += p.Node
		}
		if err != nil || got != want {
			t.Errorf("%d subtasks are on %q, %v, want %q", parallelism, got, err, want)
		}
	}
}
