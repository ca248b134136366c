package process

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// hosting is a worker that answers what it is told. Its process id is in what it refuses.
const hosting = `#!/bin/sh
echo '{"protocol":2}' >&4
while read -r line <&3; do
	attempt=${line#*'"attempt":'}
	to='"job":"j","attempt":'${attempt%%[,\}]*}
	case $line in
	*'"type":"prepare"'*) echo "{\"type\":\"prepared\",\"body\":{$to,\"refused\":\"$$\"}}" >&4 ;;
	*'"beside"'*) ;;
	*'"type":"deploy"'*) echo "{\"type\":\"ready\",\"body\":{$to,\"moves\":$1,\"notes\":[\"$$\"]}}" >&4 ;;
	*'"type":"cancel"'*) echo "{\"type\":\"stopped\",\"body\":{$to}}" >&4 ;;
	*'"type":"drain"'*) exit 1 ;;
	esac
done
`

// A host is workers with such a process.
type host struct {
	*Workers
	t  *testing.T
	up heard
}

func newHost(t *testing.T, moves string) (h host, pid string) {
	exe := filepath.Join(t.TempDir(), "worker")
	if err := os.WriteFile(exe, []byte(hosting), 0o755); err != nil {
		t.Fatal(err)
	}
	h = host{t: t, up: heard{make(chan control.Message, 9)}}
	h.Workers = newWorkers(t, t.TempDir(), &agent{heard: heard{make(chan control.Message, 9)}}, h.up, func(string) ([]string, error) { return []string{exe, moves}, nil })
	t.Cleanup(h.Close)
	return h, h.deploy(1)
}

func attemptOf(a dataflow.Attempt) control.Deploy {
	plan := dataflow.Plan{KeyGroups: 4, Chains: []dataflow.Chain{{ID: "count", Parallelism: 1, Keyed: true}}}
	return control.Deploy{To: control.To{Job: "j", Attempt: a}, Plan: plan, Subtasks: plan.Subtasks()}
}

// deploy and prepare return the id of the process that answers.
func (h host) deploy(a dataflow.Attempt) string {
	h.Send(attemptOf(a))
	for m := range h.up.got {
		if r, ok := m.(control.Ready); ok {
			return r.Notes[0]
		}
	}
	return ""
}

func (h host) prepare(a dataflow.Attempt, stays bool) string {
	h.Send(control.Prepare{Deploy: attemptOf(a), Stays: stays})
	return (<-h.up.got).(control.Prepared).Refused
}

// outlive deploys a standby attempt and ends the one before.
func (h host) outlive(a dataflow.Attempt) {
	d := attemptOf(a)
	d.Beside = &control.Beside{Attempt: a - 1}
	h.Send(d)
	h.cancel(a - 1)
}

func (h host) cancel(a dataflow.Attempt) {
	h.Send(control.Cancel{To: attemptOf(a).To})
	if m := <-h.up.got; m != (control.Stopped{To: attemptOf(a).To}) {
		h.t.Fatalf("got %#v, want attempt %d stopped", m, a)
	}
}

// An attempt with a successor runs in the process of the one before, which keeps a share of the memory between them.
func TestColocatedAttempt(t *testing.T) {
	h, pid := newHost(t, "true")
	if got := h.prepare(2, true); got != pid {
		t.Fatalf("process %s is prepared, want %s", got, pid)
	}
	h.outlive(2)
	h.mu.Lock()
	keyed := h.shares.keyed[attemptOf(2).To]
	h.mu.Unlock()
	if got := h.deploy(2); got != pid || keyed != 1 {
		t.Errorf("process %s runs it, and %d of its subtasks had a share; want %s and 1", got, keyed, pid)
	}
	if got := h.prepare(3, false); got == pid {
		t.Error("an attempt without an heir is a guest")
	}
}

// A process does not outlive its attempt for a colocated attempt that is no standby, or is cancelled.
func TestColocatedAttemptIsDiscarded(t *testing.T) {
	for name, end := range map[string]func(h host){
		"no head start": func(h host) { h.cancel(1) },
		"cancelled":     func(h host) { h.outlive(2); h.Send(control.Cancel{To: attemptOf(2).To}) },
		"passed over":   func(h host) { h.outlive(2) },
		"it dies": func(h host) {
			h.outlive(2)
			h.Send(control.Drain{To: attemptOf(1).To})
			if f, ok := (<-h.up.got).(control.Failed); !ok || f.Attempt != 2 {
				t.Errorf("got %#v, want the head start failed", f)
			}
		},
	} {
		h, pid := newHost(t, "true")
		h.prepare(2, true)
		end(h)
		if got := h.deploy(3); got == pid {
			t.Errorf("%s: the next attempt runs in the same process", name)
		}
		h.mu.Lock()
		if len(h.shares.keyed) != 1 {
			t.Errorf("%s: shares %v, want that of one attempt", name, h.shares.keyed)
		}
		h.mu.Unlock()
	}
}

func TestOlderWorkerCannotColocate(t *testing.T) {
	if h, pid := newHost(t, "false"); h.prepare(2, true) == pid {
		t.Error("it is prepared in a process that cannot keep state for it")
	}
}
