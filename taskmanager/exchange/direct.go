package exchange

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/queue"
)

// This file gives worker processes direct connections to each other, so that their rows need not be relayed through
// their task managers, here called hosts. A worker has neither a listening port nor the cluster's secret. Its host
// therefore dials and authenticates the connection, and both hosts pass their end on as a file descriptor over a unix
// socket. There is one connection in each direction for each Key (attempt) and peer.
//
//	worker -> host         a request: the peer's address, and a message without frames
//	host -> other host     | length of the rest (2) | message without frames | address of the dialling host |
//	each host -> worker    granted, incoming or refused, followed by an address, and a message whose frames are
//	                       the heartbeat timeout (8) and, with TLS, the seal; the descriptor comes with the first byte
//
// The seal is key material from the hosts' TLS session (cluster.DetachTLS), with which the workers start a session of
// their own.
//
// Invariants:
//   - Each route is decided once, before its first frame, so frames cannot overtake each other on two paths.
//   - If no direct connection can be made, as with a host of an older version, the frames are relayed (relay.go).

const (
	// workerRowsService is the name under which a node's port accepts direct connections.
	workerRowsService = "worker-rows"

	// These prefix the address in a host's message about a connection.
	granted, incoming, refused = "+", "<", "-"
)

// A route identifies a direct connection by its attempt and the address of the other host.
type route struct {
	key     Key
	address string
}

// Sealed reports whether the direct connections of worker processes use TLS.
func (h *Hub) Sealed() bool { return h.encrypted }

// directPeer returns the attempt's own connection to the worker at address. Messages queue up until it is connected.
func (w *Wire) directPeer(address string) *peer {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.directPeers[address]
	if p == nil {
		p = &peer{out: queue.New[message](), ctx: w.ctx}
		w.directPeers[address] = p
		w.h.wg.Go(func() { w.runDirect(p, address) })
	}
	return p
}

// Connect dials the direct connections now, so that the first rows need not wait for them. The caller must know that
// all processes of the attempt exist.
func (w *Wire) Connect() { w.once.Do(func() { close(w.peersReady) }) }

// runDirect obtains a direct connection and sends on it until the attempt or the connection ends.
func (w *Wire) runDirect(p *peer, address string) {
	// Dialling must wait until the other worker process exists. A first message proves that, because subtasks send only
	// after all of them have reported ready.
	select {
	case <-p.out.Ready():
	case <-w.peersReady:
	case <-w.ctx.Done():
		return
	}
	c := w.h.requestConn(w.ctx, route{w.key, address})
	if c.Conn == nil { // refused, so relay
		p.out.Each(w.ctx, func(m message) { w.h.host.out.Put(message{to: address, head: m.head, frames: m.frames}) })
		return
	}
	defer context.AfterFunc(w.ctx, func() { c.Close() })()
	p.enqueue(message{}) // signals Ready again, which the select above may have consumed
	w.h.handleDirectLoss(route{w.key, address}, c.timeout, p.sendLoop(c))
}

// requestConn asks the host for a direct connection and waits for it. The result's Conn is nil if there is none.
func (h *Hub) requestConn(ctx context.Context, to route) (c timeoutConn) {
	answer := make(chan timeoutConn, 1)
	h.mu.Lock()
	h.pendingDials[to] = answer
	h.mu.Unlock()
	h.host.out.Put(message{to: to.address, head: header(to.key)})
	select {
	case c = <-answer:
	case <-ctx.Done():
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.pendingDials, to)
	return c
}

// handleConnMessage runs in a worker process, and handles the host's granted, incoming and refused messages. It returns
// false for any other message. file returns the connection that came with the message.
func (h *Hub) handleConnMessage(address string, b []byte, file func() (net.Conn, error)) (bool, error) {
	if address == "" || !strings.Contains(granted+incoming+refused, address[:1]) {
		return false, nil
	}
	key, rest, err := parseHeader(b)
	if err != nil || len(rest) < 8 {
		return true, errors.Join(errors.New("a connection for nobody"), err)
	}
	c, at := h.withTimeout(nil), route{key, address[1:]}
	c.timeout = time.Duration(binary.LittleEndian.Uint64(rest))
	if address[:1] != refused {
		socket, err := file()
		if err != nil {
			return true, err
		}
		if c.Conn, err = cluster.ResumeTLS(socket, rest[8:], address[:1] == granted); err != nil {
			return true, errors.Join(err, socket.Close())
		}
	}
	if address[:1] == incoming {
		h.wg.Go(func() { h.receiveFrom(at, c) })
		return true, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	answer := h.pendingDials[at]
	if answer != nil {
		answer <- c
		delete(h.pendingDials, at)
	} else if c.Conn != nil { // the attempt has ended meanwhile
		c.Close()
	}
	return true, nil
}

// dialForWorker runs in a host. It dials a direct connection for its worker process p, and answers granted or refused.
func (h *Hub) dialForWorker(p *hostConn, to string, head []byte) {
	timeout := binary.LittleEndian.AppendUint64(nil, uint64(h.timeout.Load()))
	answer := message{to: refused + to, head: head, frames: timeout}
	_, err := h.peer(to) // the shared connection is what detects the loss of the other host
	if err == nil && h.direct {
		var seal []byte
		if answer.conn, seal, err = h.dialDirect(to, head); err == nil {
			answer.to, answer.frames = granted+to, append(answer.frames, seal...)
		}
	}
	if err != nil {
		h.log.Info("rows to another worker process pass through the task managers", "address", to, "reason", err)
	}
	p.out.Put(answer)
}

// dialDirect connects to another host and tells it which attempt the connection is for.
func (h *Hub) dialDirect(to string, head []byte) (socket net.Conn, seal []byte, err error) {
	c, err := h.dial(h.ctx, to, workerRowsService)
	if err != nil {
		return nil, nil, err
	}
	defer context.AfterFunc(h.ctx, func() { c.Close() })()
	hello := append(bytes.Clone(head), h.Address()...)
	if _, err = c.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(hello))), hello...)); err == nil {
		socket, seal, err = cluster.DetachTLS(c, true)
	}
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return socket, seal, nil
}

// acceptDirect passes a connection from another host on to the worker process of its attempt. If the attempt has no
// worker process here, this process receives on the connection itself.
func (h *Hub) acceptDirect(c timeoutConn) {
	var size [2]byte
	_, err := io.ReadFull(c, size[:])
	hello := make([]byte, binary.LittleEndian.Uint16(size[:]))
	if err == nil {
		_, err = io.ReadFull(c, hello)
	}
	key, from, err1 := parseHeader(hello)
	if err != nil || err1 != nil {
		c.Close()
		return
	}
	socket, seal, err := cluster.DetachTLS(c.Conn, false)
	if err != nil {
		c.Close()
		return
	}
	h.mu.Lock()
	here, process := h.wires[key], h.workerFor(key)
	h.mu.Unlock()
	if here == nil && process != nil {
		frames := append(binary.LittleEndian.AppendUint64(nil, uint64(c.timeout)), seal...)
		process.out.Put(message{to: incoming + string(from), head: header(key), frames: frames, conn: socket})
		return
	}
	if c.Conn, err = cluster.ResumeTLS(socket, seal, false); err != nil {
		socket.Close()
		return
	}
	h.receiveFrom(route{key, string(from)}, c)
}

// receiveFrom delivers the messages of a direct connection until it ends.
func (h *Hub) receiveFrom(from route, c timeoutConn) {
	if !h.trackConn(c.Conn) {
		return
	}
	done := make(chan struct{})
	go c.sendHeartbeats([]byte{0}, done)
	err := readMessages(c, h.deliver)
	close(done)
	h.closeConn(c.Conn)
	h.handleDirectLoss(from, c.timeout, err)
}

// handleDirectLoss fails the attempt that lost a direct connection. If the connection was closed, the other process has
// probably ended, and its task manager or the job manager will report the real cause. The failure is then delayed by
// timeout, and takes effect only if the attempt is still open.
func (h *Hub) handleDirectLoss(at route, timeout time.Duration, err error) {
	fail := func() {
		h.mu.Lock()
		w, closed := h.wires[at.key], h.closed
		h.mu.Unlock()
		if w == nil || closed {
			return
		}
		if there, ok := w.peerAt(at.address); ok {
			w.fail(&LostError{w.where[w.self], there, err})
		}
	}
	for _, over := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, over) {
			time.AfterFunc(timeout, fail)
			return
		}
	}
	fail()
}

// parseHeader returns the Key with which a message begins, and the rest of the message.
func parseHeader(b []byte) (Key, []byte, error) {
	if len(b) == 0 || len(b) < 1+int(b[0])+8 {
		return Key{}, nil, errors.New("a message that ends too early")
	}
	at := 1 + int(b[0])
	attempt, as := binary.LittleEndian.Uint32(b[at:]), binary.LittleEndian.Uint32(b[at+4:])
	return Key{dataflow.JobID(b[1:at]), dataflow.Attempt(attempt), dataflow.Attempt(as)}, b[at+8:], nil
}

// An fdConn is a unix socket that also carries file descriptors.
type fdConn struct {
	*net.UnixConn
	fds []int // received and not yet taken, the oldest first
}

// Read implements io.Reader.
func (f *fdConn) Read(b []byte) (int, error) {
	oob := make([]byte, 64)
	n, rights, _, _, err := f.ReadMsgUnix(b, oob)
	n = max(n, 0)
	if rights <= 0 {
		return n, err
	}
	all, err1 := syscall.ParseSocketControlMessage(oob[:rights])
	for _, m := range all {
		fds, err := syscall.ParseUnixRights(&m)
		f.fds, err1 = append(f.fds, fds...), errors.Join(err1, err)
	}
	return n, errors.Join(err, err1)
}

// nextConn takes the oldest received descriptor and returns it as a connection.
func (f *fdConn) nextConn() (net.Conn, error) {
	if len(f.fds) == 0 {
		return nil, errors.New("a connection did not come")
	}
	file := os.NewFile(uintptr(f.fds[0]), "rows")
	f.fds = f.fds[1:]
	c, err := net.FileConn(file)
	return c, errors.Join(err, file.Close())
}

// sendConn writes b together with the descriptor of c, and closes this process's copy of c.
func (f *fdConn) sendConn(b []byte, c net.Conn) error {
	defer c.Close()
	of, ok := c.(interface{ File() (*os.File, error) })
	if !ok {
		return fmt.Errorf("exchange: a %T is no file", c)
	}
	file, err := of.File()
	if err != nil {
		return err
	}
	defer file.Close()
	_, _, err = f.WriteMsgUnix(b, syscall.UnixRights(int(file.Fd())), nil)
	return err
}
