// Package exchange carries frames of rows between the processes of a cluster, like Flink's Netty shuffle. Each process
// has one Hub, which serves all its attempts.
//
// Concurrency: the methods of Hub and Wire may be called from any goroutine. Only Hub.Close blocks.
//
// Durability: none. A lost connection fails the attempts that used it, and they recover from a checkpoint.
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

// This file has the Hub, a process's end of all data connections, and the Wire, one attempt's view of the Hub. An
// attempt is one execution of a job. Frames take one of three paths:
//
//	between task managers      one shared connection in each direction (conn.go)
//	between worker processes   connections of their own, which their task managers open for them (direct.go)
//	as a fallback              relayed through those task managers (relay.go)
//
// Invariants:
//   - The frames that a link sends arrive in order, or the attempt fails. Nothing is retransmitted.
//   - Every message carries the Key of its attempt. Frames for an attempt that has no Wire here are dropped, so an old
//     attempt cannot disturb a new one.
//   - A lost shared connection fails every attempt that has subtasks at its other end. A direct one fails only its own
//     attempt.
//   - Sending never blocks. The queues are bounded by the credit-based flow control of package actors.

// Options configures a Hub. A zero field means its default.
type Options struct {
	Name string // of the task manager, for error messages
	// Listen is host:port, which also opens a unix socket for processes on this machine. With tcp:host:port or
	// unix:path only that one is opened. The default is a free port of the loopback interface.
	Listen    string
	Advertise string        // as in cluster.PortOptions
	Keys      *cluster.Keys // likewise
	Log       *slog.Logger  // discards
}

// A Peer is a worker that runs subtasks of an attempt.
type Peer struct {
	Node    string // for messages; "" is the job manager's own node
	Address string // where it listens for rows
}

// String names the peer in error messages.
func (p Peer) String() string {
	return fmt.Sprintf("%s (%s)", cmp.Or(p.Node, "the job manager"), p.Address)
}

// A LostError is the failure of an attempt whose connection to a peer broke.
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

// A Key identifies an attempt in the cluster, or the regions of it that restarted together in a region failover.
type Key struct {
	Job     dataflow.JobID
	Attempt dataflow.Attempt
	As      dataflow.Attempt // the number of that restart; 0 for the original deployment
}

// An Attempt receives the frames and the connection failures of a Wire.
type Attempt interface {
	Deliver(frames []byte) error
	Fail(s dataflow.SubtaskID, err error)
}

// A Hub is one process's end of all data connections.
type Hub struct {
	log    *slog.Logger
	port   *cluster.Port   // nil in a worker process
	host   *hostConn       // to the task manager that started this worker process; otherwise nil
	ctx    context.Context // until Close
	cancel context.CancelFunc
	wg     sync.WaitGroup

	direct    bool // worker processes get connections of their own
	encrypted bool // and those use TLS

	timeout atomic.Int64 // a time.Duration; see SetHeartbeatTimeout

	mu           sync.Mutex
	wires        map[Key]*Wire
	peers        map[string]*peer             // shared outgoing connections, by address
	inbound      map[net.Conn]bool            // for Close to close
	workers      map[Key]*hostConn            // this task manager's worker processes, by the first attempt of each
	pendingDials map[route]chan<- timeoutConn // requests of this worker process for direct connections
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
	h := &Hub{log: log, wires: map[Key]*Wire{}, peers: map[string]*peer{}, inbound: map[net.Conn]bool{},
		workers: map[Key]*hostConn{}, pendingDials: map[route]chan<- timeoutConn{}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.SetHeartbeatTimeout(defaultTimeout)
	return h
}

// rowsService is the name under which the node's port accepts shared connections.
const rowsService = "rows"

// Address is what other workers dial.
func (h *Hub) Address() string { return h.port.Address() }

// Port returns the node's listening port, which other services share with the exchange.
func (h *Hub) Port() *cluster.Port { return h.port }

// SetHeartbeatTimeout sets the heartbeat timeout of future connections: how long the other end may send nothing before
// it counts as lost. 0 selects the default.
func (h *Hub) SetHeartbeatTimeout(d time.Duration) { h.timeout.Store(int64(cmp.Or(d, defaultTimeout))) }

func (h *Hub) withTimeout(c net.Conn) timeoutConn {
	return timeoutConn{c, time.Duration(h.timeout.Load()), clock.Wall()}
}

// Open registers an attempt and returns its Wire. where gives the location of its subtasks. self is a local subtask, to
// which connection failures are attributed.
func (h *Hub) Open(key Key, where map[dataflow.SubtaskID]Peer, self dataflow.SubtaskID) *Wire {
	w := &Wire{h: h, key: key, where: where, self: self, directPeers: map[string]*peer{},
		peersReady: make(chan struct{})}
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
	directPeers map[string]*peer // the attempt's own connections, by address
	receiver    Attempt
	earlyErr    error // a failure that came before Attach
}

// Attach sets the receiver of frames and failures. No frame can be missed before it, because no peer sends until all
// subtasks of the attempt have reported that they are ready.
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

// fail fails the attempt, or keeps the error for Attach.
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

// peerAt returns the attempt's peer that has this address.
func (w *Wire) peerAt(address string) (p Peer, ok bool) {
	for _, p := range w.where {
		if p.Address == address {
			return p, true
		}
	}
	return p, false
}

// Close unregisters the attempt and closes its outgoing direct connections. Later frames for it are dropped.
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
	// Worker processes have Hubs of their own, which decide which of their attempts are affected.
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
