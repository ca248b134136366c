package job_test

import (
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/job"
)

// A standby attempt is deployed when its number is in the journal. It is promoted only after the last checkpoint is
// committed and the old attempt has stopped, and the job's record keeps the old plan until then.
func TestStandbyIsPromotedLast(t *testing.T) {
	w := newRunningWorld(t)
	w.ahead, w.pauses, w.lost = true, job.BeforeDeploy, map[string]bool{"stopped": true}
	w.step(job.Rescale{ID: 1, Plan: w.planOf(4)})
	w.transcript().has("a: prepare attempt 2", "log: attempt 2 is reserved", "journal: deploy").lacks("beside")

	w.answerJournal(nil, "")
	w.wait(1)
	w.transcript().has("beside 1", "a: trigger, the last", "log: 2 is finished", "a: cancel attempt 1").
		lacks("confirm", "reply 1")
	if got := len(w.job().Plan.Subtasks()); got != 6 {
		t.Fatalf("the job's record has %d subtasks while the old attempt stops, want 6", got)
	}

	w.receive(control.Stopped{To: w.from("a")})
	w.receive(control.Stopped{To: w.from("b")})
	w.wait(1)
	w.transcript().has("reply 1: on-demand 2", "log: attempt 2, restart false", "a: confirm", "a: start")
	if got := len(w.job().Plan.Subtasks()); got != 12 {
		t.Errorf("the job has %d subtasks, want 12", got)
	}
}

// A handover that a node refuses leaves the running attempt untouched.
func TestAbortedHandoverChangesNothing(t *testing.T) {
	w := newRunningWorld(t)
	w.refuses = "no such table"
	w.step(job.Rescale{ID: 1, Plan: w.planOf(4)})
	w.wait(1)
	w.transcript().has("reply 1: the job goes on as it was: task manager a: no such table").
		lacks("trigger", "cancel", "log: ")
	if !w.d.Runs() || w.d.Attempt() != 1 {
		t.Errorf("attempt 1 is not running: %s", w.d)
	}
}

// A handover whose standby fails continues without one, and the standby's number is never used.
func TestFailedStandbyIsCancelled(t *testing.T) {
	w := newRunningWorld(t)
	w.ahead, w.lost = true, map[string]bool{"running": true}
	w.step(job.Rescale{ID: 1, Plan: w.planOf(4)})
	w.transcript().has("a: attempt 2 of", "beside 1").lacks("the last")

	w.receive(control.Failed{To: w.beside, Reason: "panic", Stop: true})
	w.wait(1)
	w.transcript().has("a: cancel attempt 2", "a: cancel attempt 1", "log: attempt 3, restart false", "a: deploy").
		has("reply 1: on-demand 2").lacks("confirm", "log: failed")
}

// A second request waits until the attempt of the first one runs.
func TestOneHandoverAtATime(t *testing.T) {
	w := newRunningWorld(t)
	w.lost = map[string]bool{"prepared": true}
	w.step(job.Rescale{ID: 1, Plan: w.planOf(4)})
	w.transcript().has("prepare attempt 2")
	w.step(job.Rescale{ID: 2, Plan: w.planOf(1)})
	w.transcript().lacks("prepare", "reply")

	w.lost = nil
	w.wait(12) // Prepare is repeated after 10 seconds
	w.transcript().has("reply 1: on-demand 1", "log: attempt 2", "log: running", "prepare attempt 3",
		"reply 2: on-demand 2", "log: attempt 3")
}
