package job_test

import (
	"testing"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// No node hears of an attempt before the journal has its number, and no row flows before it has the job as running.
func TestDeploymentWaitsForTheJournal(t *testing.T) {
	w := newWorld(t)
	w.pauses = job.BeforeDeploy
	w.step(job.Tick{})
	w.transcript().has("log: attempt 1", "journal: deploy").lacks("a: deploy", "b: deploy")

	w.answerJournal(nil, job.BeforeStart)
	w.transcript().has("a: deploy", "b: deploy", "log: running", "journal: start").lacks("a: start", "b: start")

	w.answerJournal(nil, "")
	w.transcript().has("a: start", "b: start")
}

// A cluster that has lost the pipeline to another one deploys nothing, and fails the job.
func TestFencedDeploymentFails(t *testing.T) {
	w := newWorld(t)
	w.pauses = job.BeforeDeploy
	w.step(job.Tick{})
	w.answerJournal(fsm.ErrNotOwner, "")
	w.transcript().has("log: failed "+fsm.ErrNotOwner.Error()).lacks("a: deploy", "b: deploy")
	if !w.d.Over() {
		t.Errorf("the driver is not over: %s", w.d)
	}
}

// The next attempt starts only when every node of the previous one has stopped, is lost or has timed out.
func TestOneAttemptAtATime(t *testing.T) {
	for name, release := range map[string]func(*world){
		"the last node stops": func(w *world) { w.receive(control.Stopped{To: w.from("b")}) },
		"it is lost":          func(w *world) { w.step(job.Nodes{Nodes: w.nodes[:1]}) },
		"it times out":        func(w *world) { w.wait(21) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newRunningWorld(t)
			w.lost = map[string]bool{"stopped": true}
			w.receive(control.Failed{To: w.from("a"), Reason: "broken"})
			w.receive(control.Stopped{To: w.from("a")})
			w.receive(control.Stopped{To: w.from("a")}) // a duplicate does not count for b
			w.wait(10)
			w.transcript().has("a: cancel", "b: cancel").lacks("log: restarting", "log: attempt 2")

			release(w)
			w.wait(3)
			w.transcript().has("log: restarting", "log: attempt 2, restart true", "a: deploy", "a: start")
		})
	}
}
