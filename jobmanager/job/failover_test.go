package job_test

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// regionOf returns the subtasks with one index, which the tests treat as a failover region.
func (w *world) regionOf(index int) []dataflow.SubtaskID {
	return slices.DeleteFunc(w.plan.Subtasks(), func(s dataflow.SubtaskID) bool { return s.Index != index })
}

// A failure restarts no more than it has to, and nothing if no restart can cure it.
func TestScopeOfAFailure(t *testing.T) {
	for _, tt := range []struct {
		name           string
		region, stop   bool
		want, unwanted []string
	}{
		{
			name: "a region", region: true,
			want:     []string{"log: restart 1 as 2", "journal: deploy", "a: halt", "a: resume as 2", "a: start as 2"},
			unwanted: []string{"cancel", "b: halt", "b: resume"},
		},
		{
			name:     "the attempt",
			want:     []string{"a: cancel", "b: cancel", "log: restarting", "log: attempt 2, restart true", "a: start"},
			unwanted: []string{"halt"},
		},
		{
			name: "the job", region: true, stop: true,
			want:     []string{"a: cancel", "b: cancel", "log: failed task manager a: broken"},
			unwanted: []string{"halt", "log: attempt 2"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newRunningWorld(t)
			failure := control.Failed{To: w.from("a"), Reason: "broken", Stop: tt.stop}
			if tt.region {
				failure.Region = w.regionOf(0)
			}
			w.receive(failure)
			w.wait(3)
			w.transcript().has(tt.want...).lacks(tt.unwanted...)
		})
	}
}

// Whatever follows a region's failure before that region resumes, the job counts one restart.
func TestRegionFailoverCountsOnce(t *testing.T) {
	for _, tt := range []struct {
		name string
		next func(*world) control.Failed
		want []string
	}{
		{
			"the node repeats its report",
			func(w *world) control.Failed { return control.Failed{To: w.from("a"), Region: w.regionOf(0)} },
			[]string{"a: resume as 2", "a: start as 2"},
		},
		{
			"another region joins",
			func(w *world) control.Failed { return control.Failed{To: w.from("b"), Region: w.regionOf(1)} },
			[]string{"log: attempt 3 is reserved", "a: resume as 3", "b: resume as 3", "a: start as 3"},
		},
		{
			"corrupt state escalates it",
			func(w *world) control.Failed { return control.Failed{To: w.from("b"), Corrupt: "an object"} },
			[]string{"a: cancel", "b: cancel", "log: attempt 3, restart false", "a: start"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newRunningWorld(t)
			w.receive(control.Failed{To: w.from("a"), Reason: "broken", Region: w.regionOf(0)})
			w.transcript().has("log: restart 1 as 2", "a: halt").lacks("resume")

			w.receive(tt.next(w))
			w.wait(5)
			w.transcript().has(tt.want...)
			if got := w.job().Restarts; got != 1 {
				t.Errorf("the job has %d restarts, want 1", got)
			}
		})
	}
}
