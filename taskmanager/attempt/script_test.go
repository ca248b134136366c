package attempt

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// The scripts are the specification of what an attempt does. Bugs that were found are among
// them, each as the history that showed it.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var m *Machine
		var up *checkpoint.Upload
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "deploy" { // n: subtasks
				n := 0
				d.ScanArgs(t, "n", &n)
				m = New(control.Deploy{Pipeline: "p", Subtasks: make([]dataflow.SubtaskID, n)}, "w")
				return ""
			}
			var out strings.Builder
			for _, e := range m.Step(event(t, d, up)) {
				if u, ok := e.(Upload); ok {
					up = u.Upload
				}
				out.WriteString(say(e))
			}
			return out.String()
		})
	})
}

// event reads a command: n is a subtask, e an epoch.
func event(t *testing.T, d *datadriven.TestData, up *checkpoint.Upload) Event {
	var n int
	var e, complete uint64
	var reason string
	var files []string
	d.MaybeScanArgs(t, "n", &n)
	d.MaybeScanArgs(t, "e", &e)
	d.MaybeScanArgs(t, "complete", &complete)
	d.MaybeScanArgs(t, "reason", &reason)
	d.MaybeScanArgs(t, "files", &files)
	s, epoch := dataflow.SubtaskID{Chain: "c", Index: n}, dataflow.Epoch(e)
	switch d.Cmd {
	case "ready":
		return Ready{s}
	case "start":
		return Message{control.Start{}}
	case "trigger":
		return Message{control.Trigger{Epoch: epoch, Complete: dataflow.Epoch(complete)}}
	case "complete":
		return Message{control.Complete{Epoch: epoch}}
	case "abort":
		return Message{control.Abort{Epoch: epoch}}
	case "cancel":
		return Message{control.Cancel{Final: true}}
	case "ack":
		p := dataflow.Part{Subtask: s}
		for _, f := range files {
			p.Files = append(p.Files, dataflow.FileRef{Local: f, Length: 10})
		}
		return Acked{Epoch: epoch, Part: p}
	case "uploaded":
		if reason != "" {
			return Uploaded{up, errors.New(reason)}
		}
		return Uploaded{Upload: up}
	case "ended":
		return Ended{Subtask: s}
	case "failed":
		return Failed{control.Failed{Subtask: s, Reason: reason}}
	case "repeat":
		return Repeat{}
	}
	d.Fatalf(t, "unknown command %q", d.Cmd)
	return nil
}

func say(e Effect) string {
	switch e := e.(type) {
	case Order:
		return fmt.Sprintf("subtasks: %s\n", text(e.Message))
	case Send:
		return fmt.Sprintf("job manager: %s\n", text(e.Message))
	case Upload:
		return fmt.Sprintf("upload of %s for epoch %d\n", e.Paths, e.Epoch)
	case Place:
		return ""
	}
	return fmt.Sprintf("%T\n", e)
}

func text(m control.Message) string {
	switch m := m.(type) {
	case control.Trigger:
		return fmt.Sprintf("trigger %d", m.Epoch)
	case control.Complete:
		return fmt.Sprintf("complete %d", m.Epoch)
	case control.Acked:
		var objects []string
		for _, f := range m.Part.Files {
			objects = append(objects, f.Object[strings.LastIndex(f.Object, "epochs/"):])
		}
		return fmt.Sprintf("%s acks epoch %d with %v", m.Part.Subtask, m.Epoch, objects)
	case control.Declined:
		return fmt.Sprintf("%s declines epoch %d: %s", m.Subtask, m.Epoch, m.Reason)
	case control.Failed:
		return fmt.Sprintf("%s failed: %s", m.Subtask, m.Reason)
	case control.Ended:
		return fmt.Sprintf("%s ended", m.Subtask)
	}
	return strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", m), "control."))
}

// A node begins what is newer than all it was given, and ends what it replaces; a Deploy
// that comes late brings no attempt back.
func TestRoster(t *testing.T) {
	to := func(a dataflow.Attempt) control.To { return control.To{Job: "j", Attempt: a} }
	var r Roster
	for _, tt := range []struct {
		name   string
		msg    control.Message
		over   dataflow.Attempt // before it comes
		want   Verdict
		before int
	}{
		{"unknown", control.Trigger{To: to(1)}, 0, Drop, 0},
		{"unknown and cancelled", control.Cancel{To: to(1)}, 0, Gone, 0},
		{"the first", control.Deploy{To: to(2)}, 0, Begin, 0},
		{"doubled", control.Deploy{To: to(2)}, 0, Deliver, 0},
		{"of another job", control.Deploy{To: control.To{Job: "k", Attempt: 1}}, 0, Begin, 0},
		{"the next, while it runs", control.Deploy{To: to(3)}, 0, Begin, 1},
		{"to the one before, which is being ended", control.Finished{To: to(2)}, 0, Deliver, 0},
		{"late", control.Deploy{To: to(2)}, 2, Drop, 0},
		{"late, and all are over", control.Deploy{To: to(3)}, 3, Drop, 0},
		{"one that runs", control.Deploy{To: to(4)}, 0, Begin, 0},
		{"a head start beside it", control.Deploy{To: to(5), Beside: &control.Beside{Attempt: 4}}, 0, Begin, 0},
		{"another one, which ends that", control.Deploy{To: to(6), Beside: &control.Beside{Attempt: 4}}, 0, Begin, 1},
		{"confirmed, which ends the one that ran", control.Deploy{To: to(6), Confirms: true}, 5, Confirms, 1},
		{"confirmed, and not here", control.Deploy{To: to(7), Confirms: true}, 0, Missed, 0},
		{"subtasks of one that is older than a head start was", control.Deploy{To: to(4), Takes: &control.Halt{As: 8}}, 4, Begin, 0},
		{"more of them", control.Deploy{To: to(4), Takes: &control.Halt{As: 9}}, 0, Deliver, 0},
		{"late again", control.Deploy{To: to(4), Takes: &control.Halt{As: 9}}, 4, Drop, 0},
	} {
		if tt.over != 0 {
			r.Over(to(tt.over))
		}
		if got, before := r.Judge(tt.msg); got != tt.want || len(before) != tt.before {
			t.Errorf("%s: %v, %d are ended; want %v, %d", tt.name, got, len(before), tt.want, tt.before)
		}
	}
}
