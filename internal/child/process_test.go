package child

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A process that is to die with its parent outlives the thread that asked for it.
func TestStarterOutlivesThreads(t *testing.T) {
	cmd := exec.Command("cat")
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	cmd.Stdout = &out
	started := make(chan error, 1)
	var thread int
	var p *Process
	go func() {
		runtime.LockOSThread() // and never unlocks: the thread ends with the goroutine
		thread = syscall.Gettid()
		var err error
		p, err = Start(cmd, Options{})
		started <- err
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(fmt.Sprintf("/proc/self/task/%d", thread)); err != nil || thread == os.Getpid() {
			break // the main thread never ends
		}
		if err := clock.Sleep(t.Context(), clock.Wall(), time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	_, err = io.WriteString(in, "alive")
	if err := errors.Join(err, in.Close(), p.Wait()); err != nil || out.String() != "alive" {
		t.Errorf("the process says %q: %v", out.String(), err)
	}
}

// In every mode the output can be read after the child has exited, and its status survives Close.
func TestModes(t *testing.T) {
	for _, mode := range []Mode{Background, Guarded, Foreground, Cooperative} {
		if _, err := Start(exec.Command(t.TempDir()+"/missing"), Options{Mode: mode}); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("mode %d: a missing program gives %v", mode, err)
		}
		cmd := exec.Command("/bin/sh", "-c", "printf done; exit 3")
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		p, err := Start(cmd, Options{Mode: mode})
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(out); err != nil || string(text) != "done" {
			t.Errorf("mode %d: it printed %q: %v", mode, text, err)
		}
		group, err := syscall.Getpgid(cmd.Process.Pid)
		if err != nil || (group == syscall.Getpgrp()) != (mode == Foreground) {
			t.Errorf("mode %d: it is in group %d: %v", mode, group, err)
		}
		<-p.Exited()
		p.Close()
		p.Close()
		if err := p.Wait(); err == nil || cmd.ProcessState.ExitCode() != 3 {
			t.Errorf("mode %d: it ended with %v, want exit status 3", mode, err)
		}
	}
}
