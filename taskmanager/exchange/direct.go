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

// Worker processes of two nodes have connections of their own, one each way for each Key.
// The hosts make them, for whom a port is open and the cluster's secret is known, and
// hand them over as files:
//
//	worker → host            the worker's address, and a message without frames: a request
//	host → the other's port  | length of the rest (2) | message without frames | address of the host |
//	host → worker            granted, incoming or refused and an address, and the message with the silence (8) and,
//	                         with TLS, the seal (cluster.Unseal) as its frames; the connection comes as a file with the first byte
//
// A host of an older version refuses, and the rows pass through the hosts.
const (
	workerRowsService = "worker-rows" // what such a connection wants of a port

	granted, incoming, refused = "+", "<", "-"
)

// A route leads from an attempt to a worker.
type route struct {
	key     Key
	address string
}

// Sealed reports whether the connections of worker processes are encrypted.
func (h *Hub) Sealed() bool { return h.encrypted }

// directPeer returns the connection of an attempt to the worker at address.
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

// Connect says that all processes of the attempt are there, so that the first rows need not wait for their connections.
func (w *Wire) Connect() { w.once.Do(func() { close(w.peersReady) }) }

func (w *Wire) runDirect(p *peer, address string) {
	select {
	case <-p.out.Ready(): // all subtasks said that they are ready, so their processes are there
	case <-w.peersReady:
	case <-w.ctx.Done():
		return
	}
	c := w.h.requestConn(w.ctx, route{w.key, address})
	if c.Conn == nil {
		p.out.Each(w.ctx, func(m message) { w.h.host.out.Put(message{to: address, head: m.head, frames: m.frames}) })
		return
	}
	defer context.AfterFunc(w.ctx, func() { c.Close() })()
	p.enqueue(message{}) // Ready says it again
	w.h.handleDirectLoss(route{w.key, address}, c.timeout, p.sendLoop(c))
}

// requestConn returns a connection that the host made, none if it could not.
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

// handleConnMessage takes what a host says of connections. It reports false if it says something else.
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
		if c.Conn, err = cluster.Reseal(socket, rest[8:], address[:1] == granted); err != nil {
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
	} else if c.Conn != nil {
		c.Close()
	}
	return true, nil
}

// dialForWorker connects a worker process to that of the same attempt at another host.
func (h *Hub) dialForWorker(p *hostConn, to string, head []byte) {
	answer := message{to: refused + to, head: head, frames: binary.LittleEndian.AppendUint64(nil, uint64(h.timeout.Load()))}
	_, err := h.peer(to) // tells when the other host is gone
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

// dialDirect returns a socket to the host at an address, which knows whose it is.
func (h *Hub) dialDirect(to string, head []byte) (socket net.Conn, seal []byte, err error) {
	c, err := h.dial(h.ctx, to, workerRowsService)
	if err != nil {
		return nil, nil, err
	}
	defer context.AfterFunc(h.ctx, func() { c.Close() })()
	hello := append(bytes.Clone(head), h.Address()...)
	if _, err = c.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(hello))), hello...)); err == nil {
		socket, seal, err = cluster.Unseal(c, true)
	}
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return socket, seal, nil
}

// acceptDirect hands a connection from another host to the worker process that it is for.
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
	socket, seal, err := cluster.Unseal(c.Conn, false)
	if err != nil {
		c.Close()
		return
	}
	h.mu.Lock()
	here, process := h.wires[key], h.workerFor(key)
	h.mu.Unlock()
	if here == nil && process != nil {
		process.out.Put(message{to: incoming + string(from), head: header(key), frames: append(binary.LittleEndian.AppendUint64(nil, uint64(c.timeout)), seal...), conn: socket})
		return
	}
	if c.Conn, err = cluster.Reseal(socket, seal, false); err != nil {
		socket.Close()
		return
	}
	h.receiveFrom(route{key, string(from)}, c)
}

// receiveFrom delivers what an attempt of another worker sends until the connection ends.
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

// handleDirectLoss fails an attempt that lost a connection of its own. If that was closed the other process is over, or its node.
// Those who know say why, and end the attempt: it fails of the connection only if nobody does.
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

// parseHeader returns the attempt that a message is for, and the rest of it.
func parseHeader(b []byte) (Key, []byte, error) {
	if len(b) == 0 || len(b) < 1+int(b[0])+8 {
		return Key{}, nil, errors.New("a message that ends too early")
	}
	at := 1 + int(b[0])
	attempt, as := binary.LittleEndian.Uint32(b[at:]), binary.LittleEndian.Uint32(b[at+4:])
	return Key{dataflow.JobID(b[1:at]), dataflow.Attempt(attempt), dataflow.Attempt(as)}, b[at+8:], nil
}

// fdConn reads from a socket on which files come, too.
type fdConn struct {
	*net.UnixConn
	fds []int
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

// nextConn returns the connection that came first.
func (f *fdConn) nextConn() (net.Conn, error) {
	if len(f.fds) == 0 {
		return nil, errors.New("a connection did not come")
	}
	file := os.NewFile(uintptr(f.fds[0]), "rows")
	f.fds = f.fds[1:]
	c, err := net.FileConn(file)
	return c, errors.Join(err, file.Close())
}

// sendConn writes b with a connection, and closes that here.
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
