package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/retry"
)

const (
	longestRest = time.Minute     // between two tries of a command that fails
	linger      = 5 * time.Second // how long a command has to end when it is told to
)

// A runner runs a command, again and again, and puts what it prints into a log.
type runner struct {
	taken.Filler
	plan
	as     *syscall.Credential // nil: as this process
	last   int64               // when it began last, microseconds; 0: never
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// stop ends the command when what it printed is in the log.
func (x *runner) stop() {
	x.cancel()
	x.wg.Wait()
}

func (x *runner) run() {
	loop := retry.Policy{First: time.Second, Max: longestRest}.Start(x.Clock)
	for {
		if clock.Sleep(x.ctx, x.Clock, x.due()) != nil || !x.Put(x.ctx, taken.Piece{}.Entry(began)) {
			return
		}
		x.last = x.Clock.Now().UnixMicro()
		err := x.once()
		switch {
		case x.ctx.Err() != nil:
			return
		case err == nil && x.every == 0:
			x.Put(x.ctx, taken.Piece{}.Entry(ended))
			return
		case err != nil:
			x.Warn("the command failed", "command", x.command[0], "reason", err)
		}
		if x.every > 0 {
			continue
		}
		if x.Clock.Now().UnixMicro()-x.last > longestRest.Microseconds() {
			loop.Reset() // it ran for a while
		}
		if loop.Wait(x.ctx) != nil {
			return
		}
	}
}

// due returns how long the command has to wait.
func (x *runner) due() time.Duration {
	if x.every == 0 || x.last == 0 {
		return 0
	}
	next := (x.last/x.every.Microseconds() + 1) * x.every.Microseconds()
	return max(0, time.UnixMicro(next).Sub(x.Clock.Now()))
}

// once runs the command to its end.
func (x *runner) once() error {
	said := joblog.NewStderr(x.Say, "command")
	cmd := exec.Command(x.command[0], x.command[1:]...)
	cmd.Dir, cmd.Env, cmd.Stderr = x.Text("folder"), child.Environ(), said
	for name, value := range x.Secrets("env.") {
		cmd.Env = append(cmd.Env, name+"="+value.Reveal())
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	process, err := child.Start(cmd, child.Options{User: x.as})
	if err != nil {
		return err
	}
	stop := context.AfterFunc(x.ctx, func() { process.Terminate(context.Background(), x.Clock, linger) })
	rest := x.take(out)
	err = process.Wait()
	stop()
	process.Close() // kills what it left behind, and ends Terminate
	for i := range rest {
		if x.ctx.Err() != nil || !cmd.ProcessState.Exited() { // the line may be cut short
			rest[i].Fault = cmp.Or(rest[i].Fault, "the command was stopped within it")
		}
	}
	x.put(rest)
	if last := said.End(); errors.As(err, new(*exec.ExitError)) && last != "" {
		err = fmt.Errorf("%w: %s", err, last)
	}
	return err
}

// take puts whole lines into the log, up to the end of the output. It returns a last line without a line break.
func (x *runner) take(out io.Reader) []taken.Piece {
	var cutter taken.Cutter
	buf, have := make([]byte, 64<<10), 0
	for {
		if have == len(buf) {
			buf = append(buf, make([]byte, len(buf))...)
		}
		n, err := out.Read(buf[have:])
		pieces, rest := cutter.Cut(buf[:have+n], false)
		if !x.put(pieces) {
			_, _ = io.Copy(io.Discard, out) // the log has no room, and the job ends
			return nil
		}
		if err != nil {
			pieces, _ = cutter.Cut(rest, true)
			return pieces
		}
		have = copy(buf, rest)
	}
}

func (x *runner) put(pieces []taken.Piece) bool {
	entries := make([][]byte, len(pieces))
	for i, p := range pieces {
		entries[i] = p.Entry(line)
	}
	return x.Put(x.ctx, entries...)
}
