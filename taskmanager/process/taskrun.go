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

// This file runs the command of a scheduled task, together with all processes that it starts, and copies their output.
//
// Invariants:
//   - When run returns, the task's process group has been killed. A process that has left the group may survive.
//   - A timeout sends SIGTERM and kills after a grace period. A cancellation kills at once, because the task may then
//     start on another node.
//   - All output of the group is copied, but a process that has left the group and still holds the pipe cannot delay
//     the end of the task indefinitely.

// taskGrace is how long the processes of a task have to end after SIGTERM.
const taskGrace = 10 * time.Second

var errTimeout = errors.New("it was stopped after its time-out")

// A supervisedCommand is the command of a task with its limits.
type supervisedCommand struct {
	cmd            *exec.Cmd
	user           *syscall.Credential // nil: the user of this process
	out            io.Writer           // takes standard output and standard error
	timeout, grace time.Duration       // no time-out if it is 0
}

// run returns the result of the command, errTimeout, or the cause of ctx.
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
		select { // a background process, such as a log filter, may still be writing
		case <-output.done:
		case <-ctx.Done():
		case <-clock.After(clock.Wall(), pipeDrainTimeout):
		}
	}
	process.Close() // kills what is left of the group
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

// maxPipeBytes is the most that a pipe can hold. Output beyond that, after the group is dead, is not the group's.
const maxPipeBytes = 1 << 20

func (o *taskOutput) copyTo(out io.Writer) {
	defer close(o.done)
	buf := make([]byte, 64<<10)
	for left := maxPipeBytes; left > 0; {
		over := o.groupDead.Load()
		// The deadline is renewed for each read, so that the time spent in out does not count. Otherwise a slow store
		// would cost the last lines.
		if over {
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

// stopSoon makes a read fail if the pipe stays empty for pipeDrainTimeout.
func (o *taskOutput) stopSoon() {
	_ = o.pipe.SetReadDeadline(clock.Wall().Now().Add(pipeDrainTimeout)) // pipes have deadlines
}

// finish returns when all that the group has printed is copied.
func (o *taskOutput) finish() {
	o.groupDead.Store(true)
	o.stopSoon()
	<-o.done
}
