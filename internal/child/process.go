package child

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A Mode says which process group a child is in, and what ends it when this process dies.
type Mode int

const (
	// Background starts a new process group, which a Ctrl-C does not reach. When this process dies, the kernel kills
	// the child, but not its descendants.
	Background Mode = iota

	// Guarded is Background with a shell that kills the whole group when this process dies. It does not reach a
	// descendant that has moved to another group.
	Guarded

	// Foreground is Background without a new group: the child shares the terminal, and signals reach only the child.
	Foreground

	// Cooperative starts a new process group that nothing kills. The child must notice that this process has died,
	// and can clean up before it exits.
	Cooperative
)

// Options configure a child. The zero value starts it in the background, as the user of this process.
type Options struct {
	Mode Mode
	User *syscall.Credential // from Credentials
}

// A Process is a child that has started. Its owner must call Wait, Exited or Close, and must close a Guarded one.
type Process struct {
	cmd    *exec.Cmd
	target int    // of signals: the child's id, negated if it leads a group
	guard  *guard // nil unless it is Guarded

	reap   func() // lets the supervising goroutine call cmd.Wait
	exited chan struct{}
	err    error // of cmd.Wait; set before exited is closed

	mu     sync.Mutex
	closed bool // the id may belong to another process by now; guarded by mu
}

// Start starts cmd, whose SysProcAttr it sets. The caller must not call cmd.Wait.
func Start(cmd *exec.Cmd, o Options) (_ *Process, err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: o.Mode != Foreground}
	if o.Mode != Cooperative {
		cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	}
	if os.Geteuid() == 0 { // Credentials gives other users only their own
		cmd.SysProcAttr.Credential = o.User
	}
	started, reap := make(chan error), make(chan struct{})
	p := &Process{cmd: cmd, reap: sync.OnceFunc(func() { close(reap) }), exited: make(chan struct{})}
	if o.Mode == Guarded {
		if p.guard, err = startGuard(); err != nil {
			return nil, err
		}
	}
	go p.supervise(started, reap)
	if err := <-started; err != nil {
		p.guard.dismiss()
		return nil, err
	}
	p.target = cmd.Process.Pid
	if o.Mode != Foreground {
		p.target = -p.target
	}
	if err := p.guard.watch(cmd.Process.Pid); err != nil {
		p.Close()
		return nil, errors.Join(err, p.err)
	}
	return p, nil
}

// supervise holds one thread from the start of the child to its end. The kernel sends Pdeathsig when the thread that
// forked the child ends, and another goroutine could end a thread that is not locked.
func (p *Process) supervise(started chan<- error, reap <-chan struct{}) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := p.cmd.Start()
	started <- err
	if err != nil {
		return
	}
	<-reap
	p.err = p.cmd.Wait()
	close(p.exited)
}

// Wait returns the result of cmd.Wait, and may be called many times. Like cmd.Wait, it closes the pipes of
// cmd.StdoutPipe and cmd.StderrPipe when the child exits, so read those first.
func (p *Process) Wait() error {
	<-p.Exited()
	return p.err
}

// Exited is Wait for a select statement: the channel is closed when Wait would return.
func (p *Process) Exited() <-chan struct{} {
	p.reap()
	return p.exited
}

// signal sends a signal to the child's group, and reports whether it had a member. Signal 0 only asks.
func (p *Process) signal(s syscall.Signal) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && syscall.Kill(p.target, s) == nil
}

// Kill kills the child and its group, and does not wait. It does nothing after Close.
func (p *Process) Kill() {
	p.signal(syscall.SIGKILL)
	_ = p.cmd.Process.Kill() // it may have left its group, or exited
}

// Terminate sends SIGTERM to the group, and kills what is left when the grace period or ctx ends. It waits for the
// whole group, because a shell exits at once while its children clean up. The child counts as a member until
// somebody has called Wait or Exited.
func (p *Process) Terminate(ctx context.Context, c clock.Clock, grace time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := c.AfterFunc(grace, cancel)
	defer timer.Stop()
	for s := syscall.SIGTERM; p.signal(s); s = 0 {
		if clock.Sleep(ctx, clock.Wall(), 20*time.Millisecond) != nil {
			break
		}
	}
	p.Kill()
}

// Close kills what is left of the child and its group, and waits for the child.
func (p *Process) Close() {
	p.Kill()
	p.mu.Lock()
	if !p.closed {
		p.closed = true
		p.guard.dismiss()
	}
	p.mu.Unlock()
	<-p.Exited()
}
