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

// This file is the main loop of a worker process, the child in which a task manager (its host) runs one job. The worker
// reads its configuration, creates a task manager of its own, and passes it the host's control messages. protocol.go
// describes the pipes.
//
// Invariant: a worker does not outlive its host. It shuts down when its input ends, and exits at once when its lease
// expires (lease.go).

// An Agent is the task manager of a process.
type Agent interface {
	control.Link
	SetStateBudget(bytes int64)
	Close() error
}

// Serve runs a worker until the host closes its input. start creates the worker's task manager, which sends its
// messages to up. rows is the socket for the rows of other nodes, or nil if there is none.
func Serve(start func(c Config, rows *net.UnixConn, up control.Link) (Agent, error)) error {
	in, out := os.NewFile(3, "control in"), os.NewFile(4, "control out")
	if in == nil || out == nil {
		return fmt.Errorf("%s is for weir alone to call: start the program without it", Arg)
	}
	syscall.CloseOnExec(3) // or processes that the job starts would keep the pipes open after this one exits
	syscall.CloseOnExec(4)
	signal.Ignore(os.Interrupt)   // the host decides when a worker ends, also after Ctrl-C
	signal.Reset(syscall.SIGTERM) // weir's main function has registered a handler for it
	r := bufio.NewReaderSize(in, 1<<16)
	line, err := r.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("worker: its configuration: %w", err)
	}
	var config Config
	if err := json.Unmarshal(line, &config); err != nil {
		return fmt.Errorf("worker: its configuration: %w", err)
	}
	if config.Protocol > 0 { // a host of version 0 would not understand the line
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
		go up.sendHeartbeats(done) // before start, which may take long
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
			// A CPU profile takes seconds and must not delay other messages. The exit of the process ends it.
			go func() { up.Send(takeProfiles(context.Background(), take)) }()
		} else if err == nil {
			agent.Send(m)
		}
		return err
	})
	return errors.Join(err, agent.Close())
}

// connOf turns a unix socket's file into a connection, and closes the file.
func connOf(f *os.File) (*net.UnixConn, error) {
	c, err := net.FileConn(f) // duplicates the descriptor, with close-on-exec
	unix, ok := c.(*net.UnixConn)
	if err == nil && !ok {
		err = fmt.Errorf("%s is no unix socket", f.Name())
	}
	return unix, errors.Join(err, f.Close())
}

// socketPair returns a connected pair of unix sockets: one for this process, and one as a file for a child.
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
