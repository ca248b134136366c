package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// proc returns what the system says of a process in a file.
func proc(t *testing.T, pid int, file string) string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// nearSockets counts the connections of a process that came by a task manager's unix socket.
func nearSockets(t *testing.T, pid int) (n int) {
	t.Helper()
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is right
	for i, f := range files {
		files[i], _ = os.Readlink(f) // it may be closed by now
	}
	for line := range strings.Lines(proc(t, pid, "net/unix")) {
		if f := strings.Fields(line); len(f) == 8 && strings.HasPrefix(f[7], "@weir/") && slices.Contains(files, "socket:["+f[6]+"]") {
			n++
		}
	}
	return n
}

// Unasked, a job has a process on each node, none of the cluster's own opens its code, and rows take unix sockets on one
// machine. A worker is started again by itself, also when an upgrade has taken the place of the task manager's file.
func TestWorkers(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	w := newWorld(t, 997)
	built, installed := w.bin, t.TempDir()
	weir := filepath.Join(installed, "weir")
	program, err := os.ReadFile(filepath.Join(built, "weir"))
	syscall.ForkLock.RLock() // a file cannot be run while a child of another test has it open for writing
	err = errors.Join(err, os.WriteFile(weir, program, 0o755))
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	w.bin = installed
	c := openCrew(w, 1, nil, 8*time.Second)
	w.bin = built
	w.startFeed(500, 0)
	c.submit()
	c.progress("the start")
	for _, name := range c.names() {
		if strings.Contains(proc(t, c.of(name).Pid(), "maps"), "/plugins/") {
			t.Errorf("%s has opened a plugin", name)
		}
	}
	for _, name := range workerNames {
		pids := c.workers[name].children()
		if len(pids) != 1 || !strings.Contains(proc(t, pids[0], "maps"), "/plugins/") {
			t.Fatalf("%s has the processes %v, want one with the plugin", name, pids)
		}
		if n := nearSockets(t, pids[0]); n != len(workerNames)-1 {
			t.Errorf("rows come to the worker of %s by %d unix sockets, want one for each other node", name, n)
		}
	}
	if err := errors.Join(os.Remove(weir), os.WriteFile(weir, []byte("#!/bin/sh\nexit 1\n"), 0o755)); err != nil {
		t.Fatal(err)
	}
	first := c.workers["a"].children()[0]
	syscall.Kill(first, syscall.SIGKILL)
	c.until("a has another worker", func() bool {
		pids := c.workers["a"].children()
		return len(pids) == 1 && pids[0] != first && nearSockets(t, pids[0]) > 0
	})
	c.progress("the death of a worker")
	c.finish()
}
