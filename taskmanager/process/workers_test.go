package process

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
)

// newWorkers returns workers with a budget of 1200 bytes.
func newWorkers(t *testing.T, dir string, here Agent, up control.Link, command func(pack string) ([]string, error)) *Workers {
	t.Helper()
	w, err := New(Options{Dir: filepath.Join(dir, "workers"), StateBudget: 1200, Up: up, Command: command})
	if err != nil {
		t.Fatal(err)
	}
	w.Attach(here)
	return w
}

// heard is a link that keeps what it is sent.
type heard struct{ got chan control.Message }

func (h heard) Send(m control.Message) { h.got <- m }

// agent is a task manager that keeps what it is told.
type agent struct {
	heard
	share int64 // Workers.mu guards it
}

func (a *agent) SetStateBudget(bytes int64) { a.share = bytes }

func (a *agent) Close() error { return nil }

// While one job's command is looked for, messages of others pass, and its own
// keep their order.
func TestSendDoesNotWait(t *testing.T) {
	for _, fault := range []error{nil, errors.New("no such pack")} {
		here, up, found := heard{make(chan control.Message, 9)}, heard{make(chan control.Message, 9)}, make(chan struct{})
		w := newWorkers(t, t.TempDir(), &agent{heard: here}, up, func(string) ([]string, error) { <-found; return nil, fault })
		slow, other := control.To{Job: "slow", Attempt: 1}, control.To{Job: "other", Attempt: 1}
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			w.Send(control.Deploy{To: slow})
			w.Send(control.Cancel{To: slow})
			w.Send(control.Start{To: other})
		}()
		select {
		case <-sent:
		case <-time.After(time.Minute):
			t.Fatal("a message waits for the executable of another job")
		}
		if m := <-here.got; m != (control.Start{To: other}) {
			t.Errorf("got %#v first", m)
		}
		close(found)
		if fault == nil {
			if d, ok := (<-here.got).(control.Deploy); !ok || d.To != slow {
				t.Errorf("got %#v, want the Deploy", d)
			}
		} else if f, ok := (<-up.got).(control.Failed); !ok || f.To != slow || f.Reason != fault.Error() {
			t.Errorf("got %#v, want Failed", f)
		}
		if m := <-here.got; m != (control.Cancel{To: slow}) {
			t.Errorf("got %#v, want the Cancel", m)
		}
		w.Close()
	}
}

// A worker of a newer protocol is refused with the cure; one that does not say its version
// is an older one and is heard.
func TestProtocolVersion(t *testing.T) {
	dir, to := t.TempDir(), control.To{Job: "j", Attempt: 1}
	stopped, err := control.Encode(control.Stopped{To: to})
	if err != nil {
		t.Fatal(err)
	}
	for first, want := range map[string]string{"": "", `{"protocol":1}`: "", `{"protocol":99}`: fmt.Sprintf("built with a newer weir (worker protocol 99, this weir speaks %d)", Version)} {
		exe := filepath.Join(dir, "worker")
		if err := os.WriteFile(exe, []byte(fmt.Sprintf("#!/bin/sh\nprintf '%%s\\n' '%s' '%s' | grep . >&4\ncat <&3 >/dev/null\n", first, stopped)), 0o755); err != nil {
			t.Fatal(err)
		}
		up := heard{make(chan control.Message, 9)}
		w := newWorkers(t, dir, &agent{heard: up}, up, func(string) ([]string, error) { return []string{exe}, nil })
		w.Send(control.Deploy{To: to})
		m := <-up.got
		f, failed := m.(control.Failed)
		if failed != (want != "") || !strings.Contains(f.Reason, want) {
			t.Errorf("%s: got %#v, want a failure with %q", first, m, want)
		}
		w.Close()
	}
}

// A process is prepared beside the one that runs a job, and becomes the job's with the Deploy
// that it waits for.
func TestPrepared(t *testing.T) {
	dir := t.TempDir()
	exe, up := filepath.Join(dir, "worker"), heard{make(chan control.Message, 9)}
	// It says what it is told, by the kind of message, as the reason of a failure.
	script := fmt.Sprintf(`#!/bin/sh
echo '{"protocol":%d}' >&4
all=
while read -r line <&3; do
	case $line in
	*'"type":"prepare"'*) all="${all}prepare "; echo '{"type":"prepared","body":{"job":"j","attempt":2}}' >&4 ;;
	*'"type":"deploy"'*) echo "{\"type\":\"failed\",\"body\":{\"job\":\"j\",\"attempt\":2,\"reason\":\"${all}deploy\"}}" >&4 ;;
	esac
done
`, Version)
	if err := os.WriteFile(exe, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	w := newWorkers(t, dir, &agent{heard: up}, up, func(string) ([]string, error) { return []string{exe}, nil })
	next := control.Deploy{To: control.To{Job: "j", Attempt: 2}, Pack: "pack"}
	w.Send(control.Prepare{Deploy: next})
	if m := <-up.got; m != (control.Prepared{To: next.To}) {
		t.Errorf("got %#v, want Prepared", m)
	}
	if w.Pid("j") != 0 {
		t.Error("what is prepared is the job's process already")
	}
	w.Send(next)
	if f, ok := (<-up.got).(control.Failed); !ok || f.Reason != "prepare deploy" {
		t.Errorf("the process was told %q, want %q", f.Reason, "prepare deploy")
	}
	w.Close()
}

func TestWorkerOutput(t *testing.T) {
	var logged bytes.Buffer
	s := newWorkerOutput(slog.New(slog.NewTextHandler(&logged, nil)), func() dataflow.Attempt { return 1 })
	say := func(text string) {
		t.Helper()
		if n, err := io.WriteString(s, text); n != len(text) || err != nil {
			t.Fatalf("Write: %d, %v", n, err)
		}
	}
	say("no such shop\ntime=12:00 level=INFO\n\n")
	if got := s.exitReason(errors.New("exit status 3")); !strings.HasPrefix(got, "exit status 3; ") || !strings.HasSuffix(got, ": no such shop") {
		t.Errorf("after an exit: %q", got)
	}
	say("weir: a hiccup, long ago\nall is well\n\npan")
	say("ic: at last\ngoroutine 1\n")
	if s.exitReason(nil) != "panic: at last" {
		t.Errorf("last is %q", s.exitReason(nil))
	}
	for range 64 {
		say(strings.Repeat("x", 10_000))
	}
	say("y\nweir: after it") // a last line needs no line break
	if n := strings.Count(logged.String(), "x"); n < joblog.MaxLine || n > joblog.MaxLine+100 {
		t.Errorf("%d bytes of a long line are logged", n)
	}
	if s.exitReason(nil) != "weir: after it" {
		t.Errorf("last is %q", s.exitReason(nil))
	}
}

// A standby goes to whoever was prepared for it, is ended with what it was prepared for, and
// fails where nobody was.
func TestStandbyInThisProcess(t *testing.T) {
	here, up := heard{make(chan control.Message, 9)}, heard{make(chan control.Message, 9)}
	w := newWorkers(t, t.TempDir(), &agent{heard: here}, up, func(string) ([]string, error) { return nil, nil })
	defer w.Close()
	to := func(a dataflow.Attempt) control.To { return control.To{Job: "j", Attempt: a} }
	told := func(m control.Message, want ...string) {
		t.Helper()
		w.Send(m)
		for _, want := range want {
			m := <-here.got
			if got := fmt.Sprint(control.Name(m), " ", m.Target().Attempt); got != want {
				t.Fatalf("it is told %s, want %s", got, want)
			}
		}
	}
	beside := &control.Beside{Attempt: 1}
	told(control.Deploy{To: to(2), Beside: beside})
	if f, ok := (<-up.got).(control.Failed); !ok || f.To != to(2) {
		t.Fatalf("got %#v, want a failure", f)
	}
	told(control.Prepare{Deploy: control.Deploy{To: to(3)}}, "prepare 3")
	told(control.Deploy{To: to(3), Beside: beside}, "deploy 3")
	told(control.Cut{To: to(2)})
	told(control.Cut{To: to(3)}, "cut 3")
	told(control.Prepare{Deploy: control.Deploy{To: to(4)}}, "cancel 3", "prepare 4")
	told(control.Deploy{To: to(4), Beside: beside}, "deploy 4")
	told(control.Deploy{To: to(4), Confirms: true}, "deploy 4")
	told(control.Start{To: to(4)}, "start 4")
}
