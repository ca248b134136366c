package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// A childBroker is the embedded broker in a process of its own, with its records in memory.
type childBroker struct {
	address string
	lives   context.Context // ends with the process, for jobs and clients would wait for it to come back
	child   *exec.Cmd
	ended   chan struct{}
}

var errBrokerGone = errors.New("the embedded broker ended during the benchmark")

func startChildBroker(ctx context.Context, self string) (*childBroker, error) {
	child := exec.CommandContext(ctx, self, "broker", "--listen", "127.0.0.1:0")
	child.Stderr = os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	out, err := child.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := child.Start(); err != nil {
		return nil, fmt.Errorf("embedded broker: %w", err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		return nil, errors.Join(errors.New("the embedded broker did not start"), child.Wait())
	}
	lives, end := context.WithCancelCause(ctx)
	b := &childBroker{address: strings.TrimSpace(line), lives: lives, child: child, ended: make(chan struct{})}
	go func() {
		defer close(b.ended)
		_ = child.Wait() // its state tells how
		end(fmt.Errorf("%w (%v): it keeps all records in memory, so try fewer --events, or name a Kafka with --broker", errBrokerGone, child.ProcessState))
	}()
	return b, nil
}

// stop ends the broker and returns err, which is of the benchmark; or that the broker had ended, which is its cause then.
func (b *childBroker) stop(err error) error {
	if cause := context.Cause(b.lives); err != nil && errors.Is(cause, errBrokerGone) {
		return cause
	}
	if serr := b.child.Process.Signal(syscall.SIGTERM); serr != nil && !errors.Is(serr, os.ErrProcessDone) {
		return errors.Join(err, serr)
	}
	<-b.ended
	return err
}
