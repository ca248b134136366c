package attempt

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

func takes(as dataflow.Attempt, all, halted []dataflow.SubtaskID) control.Deploy {
	return control.Deploy{To: control.To{Job: "j", Attempt: 1, Node: "w"}, Subtasks: all, Takes: &control.Halt{As: as, Subtasks: halted}}
}

// A node takes subtasks over as it restarts a region, and waits for their parts from then on. One that would have to
// have run some of them itself is a new process: it cannot go on.
func TestTakeOverSubtasks(t *testing.T) {
	both := []dataflow.SubtaskID{{Chain: "c"}, {Chain: "c", Index: 1}}
	m := New(takes(2, both[:1], both[:1]), "w")
	for _, tt := range []struct {
		ev   Event
		want string
	}{
		{Message{takes(2, both[:1], both[:1])}, "attempt.Own attempt.Halt"},
		{Halted{2}, "job manager: halted"},
		{Message{takes(2, both[:1], both[:1])}, "job manager: halted"},
		{Message{control.Resume{As: 2}}, "attempt.Resume"},
		{Ready{both[0]}, "job manager: resumed"},
		{Message{control.Start{As: 2}}, "subtasks: start"},
		{Message{takes(3, both, both[1:])}, "attempt.Own attempt.Halt"},
		{Message{takes(2, both[:1], both[:1])}, ""},
		{Acked{Epoch: 5, Part: dataflow.Part{Subtask: both[0]}}, ""},
		{Acked{Epoch: 5, Part: dataflow.Part{Subtask: both[1]}}, "upload of [] for epoch 5"},
	} {
		var got []string
		for _, e := range m.Step(tt.ev) {
			got = append(got, strings.TrimSpace(say(e)))
		}
		if strings.Join(got, " ") != tt.want {
			t.Fatalf("%+v: it does %q, want %q", tt.ev, got, tt.want)
		}
	}
	d := takes(3, both, both[1:])
	if got := New(d, "w").Step(Message{d}); len(got) != 1 || !strings.Contains(say(got[0]), "its worker process ended") {
		t.Errorf("a new process does %v, want a failure", got)
	}
}

// The next job manager hears of subtasks that were taken over, and no longer of the process that they replace.
func TestLedgerOfTakeOver(t *testing.T) {
	both := []dataflow.SubtaskID{{Chain: "c"}, {Chain: "c", Index: 1}}
	l, d := Ledger{Node: "w"}, takes(2, both, both)
	l.Down(control.Deploy{To: d.To, Subtasks: both[:1]})
	l.Up(control.Ready{To: d.To, Regions: control.Regions{both[:1], both[1:]}})
	if l.Up(control.Failed{To: d.To, Gone: true}); len(l.Running()) != 2 {
		t.Fatalf("it says %+v, want the failure too", l.Running())
	}
	l.Down(d)
	if said := l.Running(); len(said) != 1 || len(said[0].(control.Running).Subtasks) != 2 || len(said[0].(control.Running).Regions) != 2 {
		t.Errorf("it says %+v, want two subtasks and their regions", said)
	}
}

// A job whose first nodes are all gone still has its regions for the next job manager.
func TestLedgerOfJoining(t *testing.T) {
	both := []dataflow.SubtaskID{{Chain: "c"}, {Chain: "c", Index: 1}}
	l, d := Ledger{Node: "w"}, takes(2, both, both)
	d.Regions = control.Regions{both[:1], both[1:]}
	if l.Down(d); len(l.Running()) != 1 || len(l.Running()[0].(control.Running).Regions) != 2 {
		t.Errorf("it says %+v, want two regions", l.Running())
	}
}
