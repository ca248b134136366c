// Package remote joins task managers to job managers in other processes: Members is the
// side of the job manager that leads, Membership a task manager's.
//
// A task manager connects and says who it is; the answer is its lease, the address of the
// job manager that leads, or a sentence that says why it may not join. Then both send
// control messages, a JSON object a line, and a stamp or an empty line now and then so that the other
// side knows them alive. A task manager that has lost its job manager goes on for the rest of its lease:
// if another one leads by then, that takes its subtasks over, else they stop. A job manager that has lost
// a task manager runs them elsewhere when they have stopped (lease.go).
//
// Concurrency: all methods may be called from any goroutine; none blocks but Close.
//
// Durability: none. A lost message is the protocol's of package control to repeat.
package remote

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/queue"
)

// protocolVersion marks the first line of a task manager. It stays: Member.Speaks grows.
const protocolVersion = 1

// A Member is a task manager as it presents itself.
type Member struct {
	Name  string `json:"name"`
	Slots int    `json:"slots"`
	Rows  string `json:"rows"`            // where it takes the rows of other task managers
	Build string `json:"build,omitempty"` // checksum of its binary

	Version string `json:"version,omitempty"` // of its binary, for people

	Speaks control.Versions `json:"speaks,omitzero"`

	// Node names what it runs since it began to; the job manager's to give.
	Node string `json:"node,omitempty"`
	// First is the first Node of the same process: a drained one stays so when it lost its
	// place for a while and gets another Node.
	First string `json:"first,omitempty"`
}

// A Worker is what a task manager runs for the job managers of a cluster.
type Worker interface {
	control.Link // what they say
	// Running says what runs, to one that did not deploy it.
	Running() []control.Message
	// Renew says for how long it may run from now on, first before anything is sent to it.
	Renew(left time.Duration)
	// End stops all of it and returns when nothing is left.
	End()
}

// hello is the first line of a task manager, welcome the answer.
type hello struct {
	Version int `json:"weir_control"`
	Member
	Term dataflow.Term `json:"term,omitempty"` // of the job manager that gave it its node
	Now  time.Time     `json:"now,omitzero"`

	Nth int `json:"nth,omitempty"` // of its process
}

type welcome struct {
	Node    string          `json:"node,omitempty"`
	Lease   time.Duration   `json:"lease,omitempty"`
	Config  json.RawMessage `json:"config,omitempty"`
	Refused string          `json:"refused,omitempty"` // with a lease: ask again until it is over

	Term        dataflow.Term `json:"term,omitempty"`
	JobManagers []string      `json:"job_managers,omitempty"` // where else to ask when this one is gone
	Leader      string        `json:"leader,omitempty"`       // it is to ask there; it did not join here

	Mark   string `json:"mark,omitempty"`   // beside Config, for a task manager starts anew when that changes
	Stamps bool   `json:"stamps,omitempty"` // they are sent back; the previous release asks
	Stop   bool   `json:"stop,omitempty"`   // it is to end what it runs, and ask again
}

// maxLine bounds a message: a Deploy carries the parts of a whole checkpoint.
const maxLine = 256 << 20

// conn is one side of a connection.
type conn struct {
	c     net.Conn
	r     *bufio.Reader
	out   *queue.Queue[control.Message]
	lease time.Duration
	clock clock.Clock

	silence time.Duration // after which the other side is taken for gone; 0: lease
	heard   atomic.Int64  // monotonic
	echo    chan []byte   // a stamp that is to go back

	// On a task manager's side, called by the goroutine of run; else zero.
	stamps bool
	renew  func(from time.Duration)
	left   func() time.Duration
}

func newConn(c net.Conn, k clock.Clock) *conn {
	return &conn{c: c, clock: k, r: bufio.NewReaderSize(c, 64<<10), out: queue.New[control.Message](), echo: make(chan []byte, 1)}
}

func (c *conn) write(v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		_, err = c.c.Write(append(b, '\n'))
	}
	return err
}

func (c *conn) line() ([]byte, error) {
	var line []byte
	for {
		part, err := c.r.ReadSlice('\n')
		line = append(line, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
		if len(line) > maxLine {
			return nil, fmt.Errorf("a message of more than %d bytes", maxLine)
		}
	}
}

// run sends what is put to out and gives what comes to got, until the connection ends or
// nothing has come for too long.
func (c *conn) run(ctx context.Context, got func(control.Message)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer context.AfterFunc(ctx, func() { c.c.Close() })()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		cancel(c.send(ctx))
	}()
	err := c.receive(got)
	cancel(err)
	<-sent
	return context.Cause(ctx)
}

func (c *conn) send(ctx context.Context) error {
	alive := c.clock.NewTimer(0)
	defer alive.Stop()
	for {
		select {
		case <-c.out.Ready():
			for _, m := range c.out.Take() {
				b, err := control.Encode(m)
				if err != nil {
					return err
				}
				if _, err := c.c.Write(append(b, '\n')); err != nil {
					return err
				}
			}
		case <-alive.C():
			line, every := []byte("\n"), c.lease/4
			if c.stamps {
				line, every = stampLine(c.clock.Monotonic()), c.lease/8
			}
			alive.Reset(every)
			if _, err := c.c.Write(line); err != nil {
				return err
			}
		case line := <-c.echo:
			alive.Reset(c.lease / 4)
			if _, err := c.c.Write(line); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (c *conn) receive(got func(control.Message)) error {
	for {
		within := cmp.Or(c.silence, c.lease)
		if c.left != nil {
			within = min(within, c.left())
		}
		if err := c.c.SetReadDeadline(c.clock.Now().Add(within)); err != nil {
			return err
		}
		line, err := c.line()
		if err != nil {
			return err
		}
		if err := c.hear(line); err != nil {
			return err
		}
		if len(line) == 1 || line[0] == stampMark {
			continue
		}
		m, err := control.Decode(line)
		if err != nil {
			return err
		}
		got(m)
	}
}
