package jobmanager

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

func TestParseAutoscale(t *testing.T) {
	if got, err := model.ParseAutoscale("auto:1-2:1min"); err != nil || got.String() != "auto:1-2:1m0s" {
		t.Errorf("a window of 1min is read as %v (%v)", got, err)
	}
	for _, text := range []string{"auto", "auto:2-8", "auto:2-", "auto:10s", "auto:1-1:1m30s"} {
		if got, err := model.ParseAutoscale(text); err != nil || got.String() != text {
			t.Errorf("%s is read as %v (%v)", text, got, err)
		}
	}
	for _, text := range []string{
		"", "automatic", "auto:", "auto:8", "auto:0", "auto:0-4", "auto:-4", "auto:8-2", "auto:1-2-3", "auto:1s",
		"auto:10s:1-2", "auto:1-2:-5s",
	} {
		if got, err := model.ParseAutoscale(text); err == nil {
			t.Errorf("%s is read as %v", text, got)
		}
	}
}

// Idle jobs share their slots, and busy ones add up.
func TestTaskManagersNeeded(t *testing.T) {
	bubble(t, func(b *bench) {
		b.SetNodes([]job.Node{{Name: "a", Slots: 2}})
		var jobs []dataflow.JobID
		for n := range 5 {
			s := b.submission()
			s.Pipeline, s.Options.Checkpoint.Interval = dataflow.Pipeline(fmt.Sprint("p", n)), -1
			jobs = append(jobs, b.phase(b.submit(s), time.Minute, fsm.Running).ID)
		}
		for busy, want := range map[float64]int{0: 1, 0.5: 2, 1: 4} {
			for _, id := range jobs {
				b.Send(control.Report{To: control.To{Job: id, Attempt: 1, Node: "a"}, Operators: []control.OperatorReport{
					{Operator: "in", Subtask: dataflow.SubtaskID{Chain: "in"}, Busy: busy},
				}})
			}
			b.after(time.Second)
			if got := b.TaskManagersNeeded(); got != want {
				t.Errorf("five subtasks that are %v busy need %d task managers, want %d", busy, got, want)
			}
		}
	})
}
