package process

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

// A Broker is the embedded broker in a process of its own, with its records in memory.
type Broker struct {
	Address string
	Lives   context.Context // ends with the process, for jobs and clients would wait for it to come back
	child   *exec.Cmd
	ended   chan struct{}
}

var errBrokerGone = errors.New("the embedded broker ended during the benchmark")

// StartBroker starts weir broker with the executable self, and waits until it listens.
func StartBroker(ctx context.Context, self string) (*Broker, error) {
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
	b := &Broker{Address: strings.TrimSpace(line), Lives: lives, child: child, ended: make(chan struct{})}
	go func() {
		defer close(b.ended)
		_ = child.Wait() // its state tells how
		end(fmt.Errorf("%w (%v): it keeps all records in memory, so try fewer --events, or name a Kafka with --broker", errBrokerGone, child.ProcessState))
	}()
	return b, nil
}

// Stop ends the broker and returns err, which is of the benchmark; or that the broker had ended, which is its cause then.
func (b *Broker) Stop(err error) error {
	if cause := context.Cause(b.Lives); err != nil && errors.Is(cause, errBrokerGone) {
		return cause
	}
	if serr := b.child.Process.Signal(syscall.SIGTERM); serr != nil && !errors.Is(serr, os.ErrProcessDone) {
		return errors.Join(err, serr)
	}
	<-b.ended
	return err
}
