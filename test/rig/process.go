package rig

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// Output runs a command to its end and returns its standard output. An error includes all that the command printed.
func Output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = io.MultiWriter(&stderr, cmp.Or(cmd.Stderr, io.Discard))
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", commandLine(cmd), err, strings.TrimSpace(string(out)+stderr.String()))
	}
	return string(out), err
}

// Run is Output for a command that must succeed.
func Run(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := Output(cmd)
	Check(t, err)
	return out
}

func commandLine(cmd *exec.Cmd) string {
	return strings.Join(append([]string{filepath.Base(cmd.Path)}, cmd.Args[1:]...), " ")
}

// InGroup gives a command a process group of its own, so that the signals of its Process reach its children too.
func InGroup(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true
	return cmd
}

// A Process is a program that runs beside a test, with its standard output and standard error in one file. It is
// killed when the test ends, and fails the test if it has reported a data race.
type Process struct {
	t    testing.TB
	cmd  *exec.Cmd
	log  string
	read int // bytes of the log that Expect has passed
	kill sync.Once
	done chan struct{}
	err  error // valid once done is closed
}

// Start starts a command.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	return StartLogged(t, cmd, t.TempDir())
}

// StartLogged is Start with a folder for the output, which may outlive the test.
func StartLogged(t testing.TB, cmd *exec.Cmd, dir string) *Process {
	t.Helper()
	log, err := os.CreateTemp(dir, "out-*.txt")
	Check(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	dieWithParent(cmd.SysProcAttr)
	p := &Process{t: t, cmd: cmd, log: log.Name(), done: make(chan struct{})}
	started := make(chan error)
	go p.run(started)
	Check(t, <-started)
	t.Cleanup(func() {
		p.Kill()
		if out := p.Output(); strings.Contains(out, "DATA RACE") {
			t.Errorf("%s has a data race: %s", commandLine(cmd), out)
		}
	})
	return p
}

// run keeps its thread until the process exits, because Linux takes the end of that thread for the parent's death.
func (p *Process) run(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer close(p.done)
	err := p.cmd.Start()
	started <- err
	if err == nil {
		p.err = p.cmd.Wait()
	}
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait waits for the process to exit, and returns what exec.Cmd.Wait does.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Signal sends a signal. It is no error if the process has exited.
func (p *Process) Signal(signal syscall.Signal) {
	if p.cmd.SysProcAttr.Setpgid {
		_ = syscall.Kill(-p.Pid(), signal)
	} else {
		_ = p.cmd.Process.Signal(signal)
	}
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	p.kill.Do(func() { p.Signal(syscall.SIGKILL) }) // once, because another group may get the ID later
	<-p.done
}

// Stop sends a signal at which the process must exit, and returns what Wait does. It then kills what is left
// of a group.
func (p *Process) Stop(signal syscall.Signal) error {
	p.t.Helper()
	if !p.Exited() {
		p.Signal(signal)
		p.Eventually("the exit after the signal "+signal.String(), p.Exited)
	}
	p.Kill()
	return p.err
}

// Output returns what the process has printed so far.
func (p *Process) Output() string {
	text, _ := os.ReadFile(p.log) // a test may have deleted the folder
	return string(text)
}

// Eventually is testenv.Eventually, but fails as soon as the process has exited, and shows its output.
func (p *Process) Eventually(what string, holds func() bool) {
	p.t.Helper()
	p.Within(testenv.Patience, what, holds)
}

// Within is Eventually with another time limit.
func (p *Process) Within(limit time.Duration, what string, holds func() bool) {
	p.t.Helper()
	testenv.Within(p.t, limit, what, func() error {
		exited := p.Exited() // before the check, which must see all that the process did
		if holds() {
			return nil
		}
		if exited {
			p.t.Fatalf("the process exited (%v) during the wait for %s: %v", p.err, what, outputError{p})
		}
		return outputError{p}
	})
}

// An outputError reads the output only when it is printed.
type outputError struct{ p *Process }

func (e outputError) Error() string { return commandLine(e.p.cmd) + " printed:\n" + e.p.Output() }

// Find waits for a line of the output that matches a regular expression, and returns the match and its groups.
func (p *Process) Find(pattern string) []string {
	p.t.Helper()
	return p.scan(pattern, new(int))
}

// Expect is Find for the lines after the one that the previous Expect found.
func (p *Process) Expect(pattern string) []string {
	p.t.Helper()
	return p.scan(pattern, &p.read)
}

func (p *Process) scan(pattern string, offset *int) (match []string) {
	p.t.Helper()
	wanted := regexp.MustCompile(pattern)
	p.Eventually("the output "+pattern, func() bool {
		for line := range strings.Lines(p.Output()[*offset:]) {
			text, complete := strings.CutSuffix(line, "\n")
			if !complete {
				break
			}
			*offset += len(line)
			if match = wanted.FindStringSubmatch(text); match != nil {
				return true
			}
		}
		return false
	})
	return match
}

// REST waits until weir dev or a job manager is ready, and returns the host and port of its REST API.
func (p *Process) REST() string {
	p.t.Helper()
	return p.Find(`REST http://(\S+)`)[1]
}
