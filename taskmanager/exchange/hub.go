// Package exchange carries rows between the workers of a cluster: a Hub in each worker
// sends the frames of all its attempts to another one over one connection.
//
// Concurrency: the methods of Hub and Wire may be called from any goroutine; none
// blocks but Close.
//
// Durability: none. What is lost with a connection fails the attempts that used it, and
// their checkpoint brings it back.
package exchange

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// Options configures a Hub. A zero field means its default.
type Options struct {
	Name      string        // of the task manager, for those who refuse it
	Listen    string        // host:port, and a unix socket for this machine; tcp:host:port or unix:path for just one; a free port of the loopback interface
	Advertise string        // as in cluster.PortOptions
	Keys      *cluster.Keys // likewise
	Log       *slog.Logger  // discards
}

// A Peer is a worker that runs subtasks of an attempt.
type Peer struct {
	Node    string // its name for people; "": the job manager's own
	Address string // where it takes rows
}

// String names it in what users read.
func (p Peer) String() string {
	return fmt.Sprintf("%s (%s)", cmp.Or(p.Node, "the job manager"), p.Address)
}

// A LostError is what attempts fail with that used a connection.
type LostError struct {
	Here, There Peer
	Err         error // what Unwrap returns
}

// Error names both ends.
func (e *LostError) Error() string {
	return fmt.Sprintf("the connection for rows between %s and %s is lost: %v", e.Here, e.There, e.Err)
}

// Unwrap returns the cause.
func (e *LostError) Unwrap() error { return e.Err }

// A Key names an attempt in the whole cluster, or the regions of it that were opened again together.
type Key struct {
	Job     dataflow.JobID
	Attempt dataflow.Attempt
	As      dataflow.Attempt // the number of those; 0: the attempt as it began
}

// An Attempt is what a Hub delivers to: an *actors.Attempt.
type Attempt interface {
	Deliver(frames []byte) error
	Fail(s dataflow.SubtaskID, err error)
}

// A Hub is one worker's end of all connections.
type Hub struct {
	log    *slog.Logger
	port   *cluster.Port // nil in a worker process, which has a host
	host   *hostConn
	ctx    context.Context // until Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	direct    bool // worker processes have connections of their own
	encrypted bool // which are encrypted

	timeout atomic.Int64 // time.Duration

	mu           sync.Mutex
	wires        map[Key]*Wire
	peers        map[string]*peer
	inbound      map[net.Conn]bool
	workers      map[Key]*hostConn // worker processes, by the first attempt that each runs
	pendingDials map[route]chan<- timeoutConn
	closed       bool
}

// Listen returns a Hub that others reach by its Address.
func Listen(opts Options) (*Hub, error) {
	port, err := cluster.OpenPort(cluster.PortOptions{Flag: "rows", Name: opts.Name, Listen: cmp.Or(opts.Listen, "127.0.0.1:0"), Near: true, Advertise: opts.Advertise, Keys: opts.Keys, Log: opts.Log})
	if err != nil {
		return nil, err
	}
	h := newHub(opts.Log)
	h.port, h.direct, h.encrypted = port, true, opts.Keys.API() != nil
	l := port.Take(rowsService)
	h.wg.Go(func() { h.accept(l, h.serveConn) })
	own := port.Take(workerRowsService)
	h.wg.Go(func() { h.accept(own, h.acceptDirect) })
	return h, nil
}

func newHub(log *slog.Logger) *Hub {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	h := &Hub{log: log, wires: map[Key]*Wire{}, peers: map[string]*peer{}, inbound: map[net.Conn]bool{}, workers: map[Key]*hostConn{}, pendingDials: map[route]chan<- timeoutConn{}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.SetSilence(defaultTimeout)
	return h
}

// rowsService is what workers say to a port that they want.
const rowsService = "rows"

// Address is what other workers dial.
func (h *Hub) Address() string { return h.port.Address() }

// Port is where other processes reach this one, for rows and whatever else they have to say.
func (h *Hub) Port() *cluster.Port { return h.port }

// SetSilence says how long others may say nothing on the connections to come; 0 means the
// default, for a job manager that does not say.
func (h *Hub) SetSilence(d time.Duration) { h.timeout.Store(int64(cmp.Or(d, defaultTimeout))) }

func (h *Hub) withTimeout(c net.Conn) timeoutConn {
	return timeoutConn{c, time.Duration(h.timeout.Load()), clock.Wall()}
}

// Open returns the wire of an attempt whose subtasks run at these places. self is a
// subtask that runs here: it fails with a connection.
func (h *Hub) Open(key Key, where map[dataflow.SubtaskID]Peer, self dataflow.SubtaskID) *Wire {
	w := &Wire{h: h, key: key, where: where, self: self, directPeers: map[string]*peer{}, peersReady: make(chan struct{})}
	w.ctx, w.cancel = context.WithCancel(h.ctx)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wires[key] = w
	return w
}

// Close ends all connections.
func (h *Hub) Close() error {
	h.mu.Lock()
	h.closed = true
	h.cancel()
	var err error
	if h.host != nil {
		err = h.host.c.Close()
	} else {
		err = h.port.Close()
	}
	for c := range h.inbound {
		_ = c.Close() // it may have ended by itself
	}
	for _, p := range h.peers {
		p.cancel()
	}
	h.mu.Unlock()
	h.wg.Wait()
	return err
}

// A Wire is the actors.Dialer of the subtasks of one Key.
type Wire struct {
	h     *Hub
	key   Key
	where map[dataflow.SubtaskID]Peer
	self  dataflow.SubtaskID

	ctx        context.Context // until Close
	cancel     context.CancelFunc
	peersReady chan struct{} // closed by Connect
	once       sync.Once

	mu          sync.Mutex
	directPeers map[string]*peer // connections of its own, by address
	receiver    Attempt
	earlyErr    error // came before Attach
}

// Attach names the attempt that frames are for. None comes before all its subtasks said
// that they are ready.
func (w *Wire) Attach(a Attempt) {
	w.mu.Lock()
	w.receiver = a
	lost := w.earlyErr
	w.mu.Unlock()
	if lost != nil {
		a.Fail(w.self, lost)
	}
}

func (w *Wire) attempt() Attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.receiver
}

func (w *Wire) fail(err error) {
	w.mu.Lock()
	to := w.receiver
	if to == nil {
		w.earlyErr = err
	}
	w.mu.Unlock()
	if to != nil {
		to.Fail(w.self, err)
	}
}

// Dial implements actors.Dialer.
func (w *Wire) Dial(s dataflow.SubtaskID) (actors.Link, error) {
	to, ok := w.where[s]
	if !ok {
		return nil, fmt.Errorf("exchange: nobody said where subtask %s runs", s)
	}
	if w.h.host != nil && w.h.direct {
		return link{w.directPeer(to.Address), header(w.key)}, nil
	}
	p, err := w.h.peer(to.Address)
	if err != nil {
		return nil, err
	}
	return link{p, header(w.key)}, nil
}

// Ends implements actors.Dialer.
func (w *Wire) Ends(s dataflow.SubtaskID) string {
	return fmt.Sprintf("%s and %s", w.where[w.self], w.where[s])
}

// peerAt returns who runs subtasks of the attempt at address.
func (w *Wire) peerAt(address string) (p Peer, ok bool) {
	for _, p := range w.where {
		if p.Address == address {
			return p, true
		}
	}
	return p, false
}

// Close forgets the attempt: frames for it go nowhere.
func (w *Wire) Close() {
	w.cancel()
	w.h.mu.Lock()
	defer w.h.mu.Unlock()
	if w.h.wires[w.key] == w {
		delete(w.h.wires, w.key)
	}
}

// failPeer fails every attempt that has subtasks at address.
func (h *Hub) failPeer(address string, err error) {
	h.mu.Lock()
	hit := map[*Wire]Peer{}
	for _, w := range h.wires {
		if p, ok := w.peerAt(address); ok {
			hit[w] = p
		}
	}
	closed := h.closed
	for _, p := range h.workers {
		p.out.Put(message{to: address, frames: []byte(err.Error())})
	}
	h.mu.Unlock()
	if closed {
		return
	}
	h.log.Warn("connection to a worker lost", "address", address, "attempts", len(hit), "err", err)
	for w, p := range hit {
		w.fail(&LostError{w.where[w.self], p, err})
	}
}
