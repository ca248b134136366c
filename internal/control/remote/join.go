package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/retry"
)

// JoinOptions configures a Membership. All but Discover, Clock and Log are required.
type JoinOptions struct {
	JobManagers []string        // host:port of one of them, or more
	Discover    func() []string // job managers that may be asked besides; nil: none are known
	Dial        func(ctx context.Context, address string) (net.Conn, error)
	Member      Member
	// Begin starts what takes the job manager's messages, with the name that it gave this
	// node and its MembersOptions.Config and Mark.
	Begin func(node string, config []byte, mark string) (Worker, error)
	Clock clock.Clock  // the wall clock
	Log   *slog.Logger // discards
}

// A RefusedError is a job manager's no; to ask again is of no use.
type RefusedError struct{ Reason string }

// Error returns the reason.
func (e *RefusedError) Error() string { return e.Reason }

// A Membership is a task manager's link to its job manager. What is sent while there is
// no connection is lost.
type Membership struct {
	opts JoinOptions
	to   atomic.Pointer[conn]
	at   atomic.Pointer[string] // address of to

	// What follows belongs to Run.
	known  []string // job managers, the one that was heard last at the end
	worker Worker   // nil: nothing runs
	node   string
	config []byte // that worker began with
	first  string // the first node it was given
	hellos int    // that it has said
	term   dataflow.Term
	until  time.Duration // monotonic: when the lease of worker ends
	taken  time.Duration // monotonic: until when it may be that only its own past has its name
}

// NewMembership returns a link that leads nowhere before Run.
func NewMembership(opts JoinOptions) *Membership {
	if opts.Clock == nil {
		opts.Clock = clock.Wall()
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	return &Membership{opts: opts, known: slices.Clone(opts.JobManagers)}
}

// Leader returns the address of the job manager that it is connected with, "" if there is none. Any goroutine.
func (m *Membership) Leader() string {
	if at := m.at.Load(); at != nil {
		return *at
	}
	return ""
}

// Send implements control.Link.
func (m *Membership) Send(msg control.Message) {
	if c := m.to.Load(); c != nil {
		c.out.Put(msg)
	}
}

const (
	firstPause = 100 * time.Millisecond
	mostPause  = 2 * time.Second
	dialWithin = 5 * time.Second
)

// Run joins, and joins again when the connection breaks, until ctx is done or a job
// manager refuses, or Begin does.
func (m *Membership) Run(ctx context.Context) error {
	defer m.end()
	said := ""
	backoff := retry.Policy{First: firstPause, Max: mostPause}
	for try := 1; ; try++ {
		joined, err := m.any(ctx)
		if ctx.Err() != nil {
			return nil
		}
		var refused *RefusedError
		if errors.As(err, &refused) {
			return err
		}
		if joined {
			try, said = 1, ""
		} else if err != nil && err.Error() != said {
			said = err.Error()
			m.opts.Log.Warn("no job manager takes this task manager yet, they are asked again", "reason", err)
		}
		rest := backoff.Pause(try)
		if m.expire(); m.worker != nil {
			try = min(try, 3) // the pauses stay short while the lease lasts
			rest = min(backoff.Pause(try), m.left())
		}
		if clock.Sleep(ctx, m.opts.Clock, rest) != nil {
			return nil
		}
		m.expire()
	}
}

// left is how long what runs here may go on.
func (m *Membership) left() time.Duration { return m.until - m.opts.Clock.Monotonic() }

// expire stops what runs here if its lease is over.
func (m *Membership) expire() {
	if m.worker != nil && m.left() <= 0 {
		m.opts.Log.Warn("no job manager was heard for a lease: what runs here is stopped")
		m.end()
	}
}

func (m *Membership) end() {
	if m.worker != nil {
		m.worker.End()
		m.worker, m.node, m.term = nil, "", 0
	}
}

// any asks the job managers that are known, one after the other, until one takes this task
// manager, and lives until that connection breaks.
func (m *Membership) any(ctx context.Context) (joined bool, err error) {
	ask := slices.Clone(m.known)
	if m.opts.Discover != nil {
		ask = append(ask, slices.DeleteFunc(m.opts.Discover(), func(a string) bool { return slices.Contains(ask, a) })...)
	}
	for _, address := range ask {
		for range 3 { // it may name another, and that one another again
			leader := ""
			if joined, leader, err = m.once(ctx, address); leader == "" || leader == address {
				break
			}
			address = leader
		}
		var refused *RefusedError
		if joined || errors.As(err, &refused) || ctx.Err() != nil || m.worker != nil && m.left() <= 0 {
			return joined, err
		}
	}
	return false, err
}

// once joins and lives until the connection breaks. leader is where to ask instead.
func (m *Membership) once(ctx context.Context, address string) (joined bool, leader string, err error) {
	within := dialWithin
	if m.worker != nil {
		within = max(time.Millisecond, min(within, m.left()/2)) // others may answer
	}
	soon, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	s, err := m.opts.Dial(soon, address)
	if err != nil {
		return false, "", err
	}
	defer s.Close()
	asked := m.opts.Clock.Monotonic()
	c, w, err := m.greet(s, address, within)
	if err != nil || w.Leader != "" {
		return false, w.Leader, err
	}
	if w.Stop {
		m.opts.Log.Warn("the connection to the job manager broke, and messages may be lost: what runs here is stopped, and starts again")
		m.end()
		return true, "", nil
	}
	if w.Node == "" {
		return false, "", errors.New("no job manager leads yet")
	}
	if w.Term < m.term { // it will hear that it leads no more
		return false, "", fmt.Errorf("%s leads in term %d, another job manager in %d", address, w.Term, m.term)
	}
	if w.Node == m.node && !bytes.Equal(w.Config, m.config) { // under another name it is given its subtasks anew
		m.opts.Log.Warn("the job manager has other settings than before: what runs here is stopped, and starts again with those")
		m.end()
		return true, "", nil
	}
	if w.Node != m.node {
		m.end()
		m.config = w.Config
		if m.worker, err = m.opts.Begin(w.Node, w.Config, w.Mark); err != nil {
			if b, eerr := control.Encode(control.Failed{Reason: err.Error()}); eerr == nil {
				_, _ = s.Write(append(b, '\n')) // for those who look there
			}
			return false, "", &RefusedError{err.Error()}
		}
	}
	m.node, m.term = w.Node, w.Term
	m.first = cmp.Or(m.first, m.node)
	m.known = append(slices.DeleteFunc(append(w.JobManagers, m.opts.JobManagers...), func(a string) bool { return a == address }), address)
	if len(w.JobManagers) > 0 {
		c.silence = c.lease / 2 // the rest is for finding the next one
	}
	m.hold(c, asked)
	for _, msg := range m.worker.Running() {
		c.out.Put(msg)
	}
	m.to.Store(c)
	m.at.Store(&address)
	m.opts.Log.Info("joined", "job_manager", address, "node", w.Node, "term", w.Term)
	err = c.run(ctx, m.worker.Send)
	m.to.Store(nil)
	m.at.Store(nil)
	if ctx.Err() == nil {
		m.opts.Log.Warn("the job manager is gone", "address", address, "reason", err)
	}
	return true, "", err
}

// greet says who this is and returns the answer.
func (m *Membership) greet(s net.Conn, address string, within time.Duration) (*conn, welcome, error) {
	c, me := newConn(s, m.opts.Clock), m.opts.Member
	me.Node, me.First = m.node, m.first
	m.hellos++
	var w welcome
	if err := errors.Join(s.SetDeadline(m.opts.Clock.Now().Add(within)), c.write(hello{protocolVersion, me, m.term, m.opts.Clock.Now().Add(failpoint.Skew()), m.hellos})); err != nil {
		return nil, w, err
	}
	line, err := c.line()
	if err != nil {
		return nil, w, err
	}
	if err := json.Unmarshal(line, &w); err != nil {
		return nil, w, fmt.Errorf("%s is no job manager: %w", address, err)
	}
	now := m.opts.Clock.Monotonic()
	if w.Refused == "" {
		if w.Node != "" { // to be referred to the leader is no yes
			m.taken = 0
		}
	} else if m.taken = cmp.Or(m.taken, now+w.Lease+time.Second); w.Lease > 0 && now < m.taken {
		return nil, w, errors.New(w.Refused)
	} else {
		return nil, w, &RefusedError{w.Refused}
	}
	c.lease = w.Lease
	return c, w, s.SetDeadline(time.Time{})
}
