package process

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
)

// taskGrace is how long the processes of a task have to end after SIGTERM.
const taskGrace = 10 * time.Second

var errTimeout = errors.New("it was stopped after its time-out")

// A supervisedCommand is the command of a task with every process that it starts.
type supervisedCommand struct {
	cmd            *exec.Cmd
	user           *syscall.Credential // nil: the user of this process
	out            io.Writer           // takes standard output and standard error
	timeout, grace time.Duration       // no time-out if it is 0
}

// run returns when none of the processes is left. When ctx ends they are killed at once, because the task
// may then start elsewhere. After the time-out they get SIGTERM first, and the error is errTimeout.
func (s supervisedCommand) run(ctx context.Context) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	s.cmd.Stdout, s.cmd.Stderr = w, w
	process, err := child.Start(s.cmd, child.Options{Mode: child.Guarded, User: s.user})
	w.Close()
	if err != nil {
		return err
	}
	output := &taskOutput{pipe: r, done: make(chan struct{})}
	go output.copyTo(s.out)
	var late <-chan time.Time
	if s.timeout > 0 {
		timer := clock.Wall().NewTimer(s.timeout)
		defer timer.Stop()
		late = timer.C()
	}
	select {
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-late:
		err = errTimeout
		process.Terminate(ctx, clock.Wall(), s.grace)
	case <-process.Exited():
		select { // a filter in the background may still be writing
		case <-output.done:
		case <-ctx.Done():
		case <-clock.After(clock.Wall(), pipeDrainTimeout):
		}
	}
	process.Close() // what is left would run beside the next try
	output.finish()
	if err != nil {
		return err
	}
	return process.Wait()
}

// A taskOutput reads what the processes of a task print.
type taskOutput struct {
	pipe      *os.File
	groupDead atomic.Bool // the group is dead, so only a process that left it can still hold the pipe
	done      chan struct{}
}

// maxPipeBytes is the most that a pipe can hold.
const maxPipeBytes = 1 << 20

func (o *taskOutput) copyTo(out io.Writer) {
	defer close(o.done)
	buf := make([]byte, 64<<10)
	for left := maxPipeBytes; left > 0; {
		over := o.groupDead.Load()
		if over { // the time that out takes does not count, or a slow store would cost the last lines
			o.stopSoon()
		}
		n, err := o.pipe.Read(buf)
		if _, werr := out.Write(buf[:n]); err != nil || werr != nil {
			return
		}
		if over {
			left -= n
		}
	}
}

func (o *taskOutput) stopSoon() {
	_ = o.pipe.SetReadDeadline(clock.Wall().Now().Add(pipeDrainTimeout)) // pipes have deadlines
}

// finish returns when all that the group has printed is copied.
func (o *taskOutput) finish() {
	o.groupDead.Store(true)
	o.stopSoon()
	<-o.done
}
