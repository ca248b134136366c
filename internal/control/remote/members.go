package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
)

// MembersOptions configures Members. A zero field means its default; those without one
// are required.
type MembersOptions struct {
	Term   dataflow.Term    // in which this job manager leads
	Speaks control.Versions // a task manager that speaks none of them is refused; those of this binary
	Lease  time.Duration    // 8s
	Up     control.Link     // what task managers say; required
	Config []byte           // JSON that every task manager begins with; may be nil
	Mark   string           // the object by which they know the cluster's store
	// Here is the task manager of this process, if it has one: a member whose node has no
	// name.
	Here     control.Link
	HereSelf Member
	// Others returns the addresses of all job managers; nil: there are no others.
	Others func() []string
	// Changed is told who is there after each change, one call at a time.
	Changed func([]Member)
	// Ended reports whether the process of a member is known to be gone, so that its lease is not waited for. It
	// returns when ctx is done; nil: that is never known.
	Ended func(ctx context.Context, m Member) bool
	// Refused is told of a task manager that cannot join, and why; may be nil.
	Refused func(name, reason string)
	Clock   clock.Clock  // the wall clock
	Log     *slog.Logger // discards
}

// Members are the task managers that have joined. It is the control.Link to them all: a
// message goes to the node of its target.
type Members struct {
	opts MembersOptions
	wg   sync.WaitGroup
	ctx  context.Context
	stop context.CancelFunc
	said atomic.Value // string, of the last refusal

	mu     sync.Mutex
	all    map[string]*member // by node
	runs   int
	closed bool
}

type member struct {
	Member
	conn   *conn
	nth    int         // of its hello
	broken atomic.Bool // its connection
}

// NewMembers returns Members without any that has joined.
func NewMembers(opts MembersOptions) *Members {
	opts.Lease = cmp.Or(opts.Lease, DefaultLease)
	opts.Speaks = cmp.Or(opts.Speaks, control.Speaks())
	if opts.Clock == nil {
		opts.Clock = clock.Wall()
	}
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Refused == nil {
		opts.Refused = func(string, string) {}
	}
	if opts.Ended == nil {
		opts.Ended = func(context.Context, Member) bool { return false }
	}
	m := &Members{opts: opts, all: map[string]*member{}}
	m.ctx, m.stop = context.WithCancel(context.Background())
	return m
}

// DefaultLease is how long a process that says nothing is taken for alive.
const DefaultLease = 8 * time.Second

// Refer answers a task manager that has connected to a job manager which does not lead.
// leader is where to ask instead, "" while that is not known: it asks again then.
func Refer(c net.Conn, leader string) error {
	return errors.Join(newConn(c, clock.Wall()).write(welcome{Leader: leader}), c.Close())
}

// List returns who is there, by name.
func (m *Members) List() []Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.list()
}

func (m *Members) list() (all []Member) {
	if m.opts.Here != nil {
		all = append(all, m.opts.HereSelf)
	}
	for _, x := range m.all {
		all = append(all, x.Member)
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// addressed returns peers with where each takes rows. m.mu is held.
func (m *Members) addressed(peers []control.Peer) []control.Peer {
	peers = slices.Clone(peers)
	for i, p := range peers {
		if x := m.all[p.Node]; x != nil {
			peers[i].Address = x.Rows
		} else if p.Node == "" {
			peers[i].Address = m.opts.HereSelf.Rows
		}
	}
	return peers
}

// Send implements control.Link. A message to somebody who is gone is lost.
func (m *Members) Send(msg control.Message) {
	m.mu.Lock()
	to := m.all[msg.Target().Node]
	switch with := msg.(type) {
	case control.Deploy:
		with.Peers = m.addressed(with.Peers)
		msg = with
	case control.Resume:
		with.Peers = m.addressed(with.Peers)
		msg = with
	}
	m.mu.Unlock()
	if msg.Target().Node == "" && m.opts.Here != nil {
		m.opts.Here.Send(msg)
	} else if to != nil {
		to.conn.out.Put(msg)
	}
}

// Close ends all connections.
func (m *Members) Close() {
	m.Disconnect()
	m.wg.Wait()
}

// Disconnect is Close without the wait.
func (m *Members) Disconnect() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.stop()
}

// Take lets the task manager at the other end of c join, and returns at once.
func (m *Members) Take(c net.Conn) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		c.Close()
		return
	}
	m.wg.Go(func() {
		defer c.Close()
		defer context.AfterFunc(m.ctx, func() { c.Close() })()
		m.serve(newConn(c, m.opts.Clock))
	})
}

func (m *Members) serve(c *conn) {
	c.lease = m.opts.Lease
	if err := c.c.SetDeadline(m.opts.Clock.Now().Add(c.lease)); err != nil {
		return
	}
	line, err := c.line()
	var h hello
	if err != nil || json.Unmarshal(line, &h) != nil || h.Version == 0 {
		m.opts.Log.Warn("somebody connected who is no task manager", "from", c.c.RemoteAddr())
		return
	}
	c.heard.Store(int64(m.opts.Clock.Monotonic()))
	x, err := m.join(h, c)
	switch {
	case errors.Is(err, errOvertaken):
		return
	case errors.Is(err, errRuns):
		_ = c.write(welcome{Stop: true}) // if it does not hear it, its lease runs out
		return
	case err != nil:
		no := welcome{Refused: err.Error()}
		if errors.Is(err, errTaken) {
			no.Lease = c.lease
		}
		m.refused(h.Name, no.Refused)
		_ = c.write(no) // it is gone if it does not hear it
		return
	}
	m.opts.Log.Info("a task manager joined", "name", x.Name, "node", x.Node, "slots", x.Slots, "build", x.Build)
	answer := welcome{Node: x.Node, Lease: c.lease, Config: m.opts.Config, Term: m.opts.Term, Mark: m.opts.Mark, Stamps: true}
	if m.opts.Others != nil {
		answer.JobManagers = m.opts.Others()
	}
	if err = errors.Join(c.write(answer), c.c.SetWriteDeadline(time.Time{})); err == nil {
		err = c.run(m.ctx, func(msg control.Message) {
			if f, ok := msg.(control.Failed); ok && f.Job == "" {
				m.refused(x.Name, f.Reason)
			}
			m.opts.Up.Send(msg)
		})
	}
	x.broken.Store(true)
	c.c.Close()
	if m.outlast(x); m.ctx.Err() == nil {
		m.opts.Log.Warn("a task manager is gone", "name", x.Name, "node", x.Node, "reason", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all[x.Node] == x { // else it is back already
		delete(m.all, x.Node)
		m.changed()
	}
}

func (m *Members) refused(name, reason string) {
	if m.said.Swap(name+reason) != name+reason { // it may ask every second
		m.opts.Log.Warn("a task manager cannot join", "name", name, "reason", reason)
	}
	m.opts.Refused(name, reason)
}

var (
	// errTaken refuses a name that may be free when a lease is over.
	errTaken = errors.New("give this one another name")
	// errRuns refuses one that still runs what it had on an earlier connection, whose last messages may be lost.
	errRuns = errors.New("it has to stop first")
	// errOvertaken is of a hello that the network held back: nobody waits for the answer.
	errOvertaken = errors.New("a later hello came first")
)

// join gives a task manager its place, or says why not.
func (m *Members) join(h hello, c *conn) (*member, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := h.Speaks.Meet(fmt.Sprintf("task manager %q", h.Name), "the job manager", m.opts.Speaks); err != nil {
		return nil, err
	}
	if h.Name == "" || h.Slots < 1 || h.Rows == "" {
		return nil, fmt.Errorf("task manager %q with %d slots: it needs a name and at least one slot", h.Name, h.Slots)
	}
	if apart := ClocksApart(h.Now, m.opts.Clock.Now()); apart != "" {
		return nil, fmt.Errorf("the clock of task manager %q is %s that of the job manager: set both by the same time server (NTP)", h.Name, apart)
	}
	if h.Nth > 0 && h.Node != "" && (h.Term == m.opts.Term || m.all[h.Node] != nil) {
		return nil, errRuns
	}
	for _, x := range m.all {
		switch {
		case x.Name != h.Name:
		case x.First == h.First && h.Nth < x.nth:
			return nil, errOvertaken
		case x.yieldsTo(h.Member):
			x.conn.c.Close()
			delete(m.all, x.Node)
		default:
			return nil, fmt.Errorf("there is a task manager %q already: %w, or wait %v if it was just stopped", h.Name, errTaken, m.opts.Lease)
		}
	}
	x := &member{Member: h.Member, conn: c, nth: h.Nth}
	if h.Node == "" || h.Term >= m.opts.Term { // else it goes on with what another job manager gave it
		m.runs++
		x.Node = fmt.Sprintf("%s.%d.%d", h.Name, m.opts.Term, m.runs)
	}
	x.First = cmp.Or(h.First, x.Node)
	m.all[x.Node] = x
	m.changed()
	return x, nil
}

// yieldsTo reports whether one of the same name is the process of x again, or has the address of that since it ended.
func (x *member) yieldsTo(next Member) bool {
	return x.Node == next.Node || x.First == next.First || x.broken.Load() && x.Rows == next.Rows
}

// changed tells who is there before anybody else can see it: the lock is held.
func (m *Members) changed() {
	if m.opts.Changed != nil && m.ctx.Err() == nil {
		m.opts.Changed(m.list())
	}
}

// mostApart is how far clocks of one cluster may be from each other, the way of a message
// included. Times of theirs are in tables, tokens and certificates.
const mostApart = 5 * time.Minute

// ClocksApart says how a clock is wrong beside another, "" where it is not, or tells no time.
func ClocksApart(theirs, ours time.Time) string {
	switch d := theirs.Sub(ours).Round(time.Second); {
	case theirs.IsZero() || d.Abs() <= mostApart:
		return ""
	case d < 0:
		return d.Abs().String() + " behind"
	default:
		return d.String() + " ahead of"
	}
}
