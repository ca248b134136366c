package process

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"

	"github.com/weirstream/weir/internal/control"
)

// An Agent is the task manager of a process.
type Agent interface {
	control.Link
	SetStateBudget(bytes int64)
	Close() error
}

// Serve is the life of a worker whose links are files: start makes its agent, which
// speaks to up, and gets the rows of other nodes by a connection that is nil where there are
// none. It returns when the host has closed the worker's input.
func Serve(start func(c Config, rows *net.UnixConn, up control.Link) (Agent, error)) error {
	in, out := os.NewFile(3, "control in"), os.NewFile(4, "control out")
	if in == nil || out == nil {
		return fmt.Errorf("%s is for weir alone to call: start the program without it", Arg)
	}
	syscall.CloseOnExec(3) // else what the job starts holds them open when this process is gone
	syscall.CloseOnExec(4)
	signal.Ignore(os.Interrupt)   // the end of the input ends a worker
	signal.Reset(syscall.SIGTERM) // which weir's own main waits for
	r := bufio.NewReaderSize(in, 1<<16)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("worker: its configuration: %w", err)
	}
	var config Config
	if err := json.Unmarshal(line, &config); err != nil {
		return fmt.Errorf("worker: its configuration: %w", err)
	}
	if config.Protocol > 0 {
		if err := json.NewEncoder(out).Encode(versionLine{Protocol: Version, Profiles: true}); err != nil {
			return fmt.Errorf("worker: %w", err)
		}
	}
	if config.Lease != 0 {
		if err := enforceLease(config.Lease); err != nil {
			return fmt.Errorf("worker: %w", err)
		}
	}
	var rows *net.UnixConn
	if config.Rows {
		if rows, err = connOf(os.NewFile(5, "rows")); err != nil {
			return fmt.Errorf("worker: %w", err)
		}
	}
	up, done := &lineWriter{to: out}, make(chan struct{})
	defer close(done)
	if config.Beat {
		go up.sendHeartbeats(done)
	}
	agent, err := start(config, rows, up)
	if err != nil {
		return err
	}
	err = readLines(r, func(line []byte) error {
		if budget, ok := budgetOf(line); ok {
			agent.SetStateBudget(budget)
			return nil
		}
		m, err := control.Decode(line)
		if take, ok := m.(control.TakeProfiles); ok {
			go func() { up.Send(takeProfiles(context.Background(), take)) }() // it ends with the process
		} else if err == nil {
			agent.Send(m)
		}
		return err
	})
	return errors.Join(err, agent.Close())
}

// connOf takes a socket for a connection.
func connOf(f *os.File) (*net.UnixConn, error) {
	c, err := net.FileConn(f) // a copy, which no child inherits
	unix, ok := c.(*net.UnixConn)
	if err == nil && !ok {
		err = fmt.Errorf("%s is no unix socket", f.Name())
	}
	return unix, errors.Join(err, f.Close())
}

// socketPair returns a connection, and its other end for a process.
func socketPair() (*net.UnixConn, *os.File, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	there := os.NewFile(uintptr(fds[1]), "rows")
	c, err := connOf(os.NewFile(uintptr(fds[0]), "rows"))
	if err != nil {
		return nil, nil, errors.Join(err, there.Close())
	}
	return c, there, nil
}
