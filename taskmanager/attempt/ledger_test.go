package attempt

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A node hears the newest job manager alone, and can tell the next one what runs here.
func TestLedger(t *testing.T) {
	l := Ledger{Node: "a"}
	to := func(attempt dataflow.Attempt, term dataflow.Term) control.To {
		return control.To{Job: "j", Attempt: attempt, Node: "a", Term: term}
	}
	subtasks := []dataflow.SubtaskID{{Chain: "c"}}
	for _, tt := range []struct {
		name  string
		msg   control.Message
		heard bool
		runs  []control.Message // afterwards
	}{
		{"a deploy", control.Deploy{To: to(1, 2), Subtasks: subtasks, Restored: 7}, true, []control.Message{control.Running{To: to(1, 0), Subtasks: subtasks, Restored: 7}}},
		{"its start", control.Start{To: to(1, 2)}, true, []control.Message{control.Running{To: to(1, 0), Subtasks: subtasks, Restored: 7, Started: true}}},
		{"the next leader", control.Abort{To: to(1, 3)}, true, []control.Message{control.Running{To: to(1, 0), Subtasks: subtasks, Restored: 7, Started: true}}},
		{"the one before", control.Cancel{To: to(1, 2)}, false, []control.Message{control.Running{To: to(1, 0), Subtasks: subtasks, Restored: 7, Started: true}}},
		{"the next attempt", control.Deploy{To: to(2, 3)}, true, []control.Message{control.Running{To: to(1, 0), Subtasks: subtasks, Restored: 7, Started: true}, control.Running{To: to(2, 0)}}},
	} {
		got := l.Down(tt.msg)
		if (got != nil) != tt.heard || got != nil && got.Target().Term != 0 {
			t.Errorf("%s: the node hears %+v", tt.name, got)
		}
		if runs := l.Running(); !reflect.DeepEqual(runs, tt.runs) {
			t.Errorf("%s: %+v run, want %+v", tt.name, runs, tt.runs)
		}
	}
	l.Up(control.Stopped{To: to(1, 0)})
	// A worker of an older build leaves the name of its node out.
	l.Up(control.Failed{To: to(2, 0), Reason: "mended by now", Region: []dataflow.SubtaskID{{Chain: "in"}}})
	failed := l.Up(control.Failed{To: control.To{Job: "j", Attempt: 2}, Reason: "luck"})
	l.Up(control.Failed{To: to(2, 0), Reason: "an echo"})
	if want := []control.Message{control.Running{To: to(2, 0)}, control.Failed{To: to(2, 0), Reason: "luck"}}; !reflect.DeepEqual(l.Running(), want) || !reflect.DeepEqual(failed, want[1]) {
		t.Errorf("%+v run, want %+v", l.Running(), want)
	}
	l.Up(control.Stopped{To: to(2, 0)})
	l.Down(control.Deploy{To: to(2, 3)})
	if got := l.Running(); len(got) > 0 {
		t.Errorf("a late deploy is taken for %+v", got)
	}
}
