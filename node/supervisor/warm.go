package supervisor

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
)

// A warm is a Python process that has imported Airflow and forks tasks. Its protocol is described in
// weir_airflow/run/server.py. If this process dies, it kills its tasks and exits.
type warm struct {
	key     warmKey
	cmd     *exec.Cmd
	control *net.UnixConn
	exited  chan struct{}
	printed tail // complete once exited is closed

	users   int
	retired bool
}

// A tail keeps the end of what is written to it.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	*t = (*t)[max(0, len(*t)-16<<10):]
	return len(b), nil
}

// socketPair returns this process's end, and the end for a child.
func socketPair(kind int) (*net.UnixConn, *os.File, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, kind|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket")
	defer ours.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return conn.(*net.UnixConn), theirs, nil
}

func startWarm(dir string, key warmKey, as *syscall.Credential) (*warm, error) {
	home, err := os.MkdirTemp(dir, "home-")
	if err == nil {
		err = child.Give(home, as)
	}
	if err != nil {
		return nil, err
	}
	control, theirs, err := socketPair(syscall.SOCK_SEQPACKET)
	if err != nil {
		return nil, errors.Join(err, os.Remove(home))
	}
	defer theirs.Close()
	dialect := "3"
	if key.airflow2 {
		dialect = "2"
	}
	cmd := exec.Command(key.python, "-u", "-m", "weir_airflow.run", key.folder, home, dialect)
	w := &warm{key: key, cmd: cmd, control: control, exited: make(chan struct{})}
	cmd.Dir, cmd.Env, cmd.ExtraFiles = dir, child.Environ(), []*os.File{theirs}
	cmd.Env = append(cmd.Env, "PYTHONHASHSEED=0") // a DAG that iterates over a set must look as it did to the parser
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &w.printed, &w.printed, time.Second
	process, err := child.Start(cmd, child.Options{Mode: child.Cooperative, User: as})
	if err != nil {
		err = fmt.Errorf("%w: install this interpreter with Airflow on every task manager, or submit the DAG with another --python", err)
		return nil, errors.Join(err, control.Close(), os.Remove(home))
	}
	go func() {
		defer close(w.exited)
		<-process.Exited() // its tasks report how it ended
		control.Close()
		_ = os.RemoveAll(home) // the next start of the node removes what is left
	}()
	return w, nil
}

func (w *warm) alive() bool {
	select {
	case <-w.exited:
		return false
	default:
		return true
	}
}

func (w *warm) kill() { _ = w.cmd.Process.Kill() } // it may have exited

// failure ends a process that no longer answers, copies its output to a task's log and returns the cause.
func (w *warm) failure(log io.Writer) error {
	select {
	case <-w.exited:
	case <-clock.After(clock.Wall(), killGrace):
		w.kill()
		<-w.exited
	}
	printed := strings.TrimSpace(string(w.printed))
	fmt.Fprintln(log, printed)
	return fmt.Errorf("the process that loads Airflow for %s ended (%s): %s; "+
		"repair Airflow on this task manager, or submit the DAG with --stand-in",
		w.key.python, w.cmd.ProcessState, printed[strings.LastIndexByte(printed, '\n')+1:])
}

// A forked is the process of one task.
type forked struct {
	pid      int
	requests *net.UnixConn
	output   *os.File // the writing end, which subprocesses of the SDK ask for
	log      *os.File // the reading end
	copied   chan struct{}

	exited chan struct{} // closed when neither it nor any descendant is left
	err    error         // nil for exit code 0; set before exited is closed
}

// fork starts a process, which waits for its order.
func (w *warm) fork(ctx context.Context, file string, log io.Writer) (*forked, error) {
	requests, theirs, err := socketPair(syscall.SOCK_STREAM)
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	p := &forked{requests: requests, copied: make(chan struct{}), exited: make(chan struct{})}
	if p.log, p.output, err = os.Pipe(); err != nil {
		return nil, errors.Join(err, requests.Close())
	}
	go func() {
		defer close(p.copied)
		_, _ = io.Copy(log, p.log) // only close ends it early
	}()
	status, reports, err := os.Pipe()
	if err != nil {
		p.close()
		return nil, err
	}
	_, _, err = w.control.WriteMsgUnix([]byte(file), syscall.UnixRights(int(theirs.Fd()), int(p.output.Fd()), int(reports.Fd())), nil)
	reports.Close()
	lines := bufio.NewReader(status)
	keep := context.AfterFunc(ctx, func() { status.Close() })
	if err == nil {
		_, err = fmt.Fscanln(lines, &p.pid)
	}
	if !keep() {
		p.log.Close() // the warm process still holds the other end
		p.close()
		return nil, context.Cause(ctx)
	}
	if err != nil {
		status.Close()
		p.close()
		return nil, w.failure(log)
	}
	go func() {
		defer close(p.exited)
		defer status.Close()
		var code int
		switch _, err := fmt.Fscanln(lines, &code); {
		case err != nil:
			_ = syscall.Kill(-p.pid, syscall.SIGKILL) // the group may be empty
			p.err = w.failure(log)
		case code < 0:
			p.err = fmt.Errorf("its process ended with signal %d (%s)", -code, syscall.Signal(-code))
		case code > 0:
			p.err = fmt.Errorf("its process ended with exit code %d", code)
		}
	}()
	return p, nil
}

// killGrace is how long on_kill may take.
const killGrace = 10 * time.Second

// stop ends the process, if onKill after the operator's method of that name.
func (p *forked) stop(onKill bool) {
	if onKill && syscall.Kill(p.pid, syscall.SIGHUP) == nil {
		select {
		case <-p.exited:
			return
		case <-clock.After(clock.Wall(), killGrace):
		}
	}
	_ = syscall.Kill(p.pid, syscall.SIGKILL) // it may have exited
	<-p.exited
}

// close returns when the output is copied. Only a process that could not be killed can still hold the pipe.
func (p *forked) close() {
	p.requests.Close()
	p.output.Close()
	_ = p.log.SetReadDeadline(clock.Wall().Now().Add(killGrace)) // it may be closed
	<-p.copied
	p.log.Close()
}
