package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
)

// At a time-out the whole group gets SIGTERM and time to clean up, and then SIGKILL.
func TestTerminate(t *testing.T) {
	for _, tt := range []struct {
		name, script string
		grace        time.Duration
		want         string
	}{
		{"a child cleans up after its shell has ended", `(trap 'sleep 0.1; echo cleaned; exit' TERM; echo ready; while :; do sleep 0.01; done) & wait`, time.Minute, "cleaned\n"},
		{"a process that ignores SIGTERM is killed", `trap '' TERM; echo ready; sleep 30; echo survived`, 10 * time.Millisecond, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			s := supervisedCommand{cmd: exec.Command("/bin/sh", "-c", tt.script), grace: tt.grace}
			s.cmd.Stdout = w
			group, err := child.Start(s.cmd, child.Options{Mode: child.Guarded})
			w.Close()
			if err != nil {
				t.Fatal(err)
			}
			go group.Wait()
			if _, err := r.Read(make([]byte, len("ready\n"))); err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			output := &taskOutput{pipe: r, done: make(chan struct{})}
			go output.copyTo(&out)
			ctx, cancel := context.WithCancel(t.Context())
			go func() { // an orphan that nobody reaps stays in the group
				<-output.done
				cancel()
			}()
			group.Terminate(ctx, clock.Wall(), s.grace)
			group.Close()
			output.finish()
			if out.String() != tt.want {
				t.Errorf("it printed %q, want %q", out.String(), tt.want)
			}
		})
	}
}

// A task that has timed out has failed, and the signal that ended it was SIGTERM.
func TestTimeoutFails(t *testing.T) {
	s := supervisedCommand{cmd: exec.Command("sleep", "600"), out: new(strings.Builder), timeout: time.Millisecond, grace: time.Minute}
	err := s.run(t.Context())
	if signal := s.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(); !errors.Is(err, errTimeout) || signal != syscall.SIGTERM {
		t.Errorf("it ended by %v with %v", signal, err)
	}
}
