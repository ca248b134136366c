package exchange

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/internal/queue"
)

// This file has the connections between task managers and their wire format. A connection carries data in one
// direction, for all attempts, and is dialled when it is first needed. It starts with a line that has the greeting and
// the sender's address. Messages follow:
//
//	| length of the rest (4, little-endian) | job's length (1) | job | attempt (4) | Key.As (4) | frames |
//
// A message of length 0 is a heartbeat (heartbeat.go). The frames are opaque here; see package actors/frame.
//
// Invariants:
//   - Messages are delivered whole and in order.
//   - A broken connection is never resumed. The attempts that used it fail, and the next attempt dials a new one.
//   - A sender gives up its buffer of frames, which is freed after the write. A receiver must copy what it keeps,
//     because the read buffer is reused.

const (
	greeting   = "weir-exchange 2 "
	maxMessage = 128 << 20 // the frames of one subtask turn, which may include a row of the maximum size
	maxAddress = 4 << 10
	// readAhead is how far a read may go beyond the current message. With more, large parts of the next message would
	// have to be moved to the front of the buffer, and would leave the CPU cache.
	readAhead = 16 << 10
	// maxKeptBuffer is the largest read buffer that is kept between messages.
	maxKeptBuffer = 2 << 20
	// writeBytes is the send buffer of a unix socket. The default of 208 KiB wakes the reader for each batch, and a
	// larger buffer no longer fits the CPU cache.
	writeBytes = 512 << 10
)

// A peer is the sending end of a connection to another process.
type peer struct {
	to     string // the destination, set only if the task manager relays the messages
	out    *queue.Queue[message]
	ctx    context.Context
	cancel context.CancelFunc
	connWriter
}

// A message is an entry of a send queue, which owns its frames. The zero value is a heartbeat.
type message struct {
	to     string // the address on the link between worker and host (relay.go)
	head   []byte // the encoded Key, unless frames already begins with it
	frames []byte
	conn   net.Conn // a connection to pass to a worker process (direct.go)
}

// A link sends the frames of one attempt to one peer.
type link struct {
	p    *peer
	head []byte
}

// Send implements actors.Link.
func (l link) Send(frames []byte) { l.p.send(message{to: l.p.to, head: l.head, frames: frames}) }

// peer returns the shared connection to address, and dials it in the background if there is none. In a worker process
// it returns a peer that relays through the task manager.
func (h *Hub) peer(address string) (*peer, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil, net.ErrClosed
	}
	if h.host != nil {
		return &peer{to: address, out: h.host.out}, nil
	}
	p := h.peers[address]
	if p != nil {
		return p, nil
	}
	p = &peer{out: queue.New[message]()}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	h.peers[address] = p
	h.wg.Go(func() {
		err := p.run(address, h)
		p.cancel()
		h.mu.Lock()
		delete(h.peers, address)
		h.mu.Unlock()
		h.failPeer(address, err)
	})
	return p, nil
}

// dial connects to a service of another node's port, through a unix socket if that node is on this machine.
func (h *Hub) dial(ctx context.Context, address, kind string) (net.Conn, error) {
	c, err := h.port.DialNear(ctx, address, kind)
	if unix, ok := c.(*net.UnixConn); ok {
		_ = unix.SetWriteBuffer(writeBytes) // only an optimization
	}
	return c, err
}

// run connects and sends until the connection breaks.
func (p *peer) run(address string, from *Hub) error {
	c, err := from.dial(p.ctx, address, rowsService)
	if err != nil {
		return err
	}
	defer context.AfterFunc(p.ctx, func() { c.Close() })()
	if _, err := io.WriteString(c, greeting+from.Address()+"\n"); err != nil {
		return errors.Join(err, c.Close())
	}
	return p.sendLoop(from.withTimeout(c))
}

// sendLoop writes queued messages and heartbeats until the connection breaks, and closes it.
func (p *peer) sendLoop(c timeoutConn) error {
	gone := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, c) // the receiver sends only heartbeats
		gone <- cmp.Or(err, io.EOF)
		c.Close() // unblocks a pending Write
	}()
	defer p.clearConn()
	defer c.Close()
	p.setConn(c.Conn)
	alive := time.NewTicker(c.timeout / 4)
	defer alive.Stop()
	for {
		var err error
		select {
		case <-p.out.Ready():
			err = p.flush(c.Conn, p.out.Take())
		case <-alive.C:
			p.enqueue(message{})
		case err := <-gone:
			return err
		}
		if err != nil {
			// If the reader closed the connection, its error is the cause and the write error only a consequence.
			select {
			case why := <-gone:
				return why
			default:
				return err
			}
		}
	}
}

// writeMessages writes messages with vectored I/O and frees their frames. head appends the bytes that precede the
// frames of a message.
func writeMessages(c net.Conn, all []message, head func([]byte, message) []byte) error {
	bufs, heads := make(net.Buffers, 0, 2*len(all)), make([]byte, 0, 64*len(all))
	for _, m := range all {
		begin := len(heads)
		heads = head(heads, m)
		bufs = append(bufs, heads[begin:], m.frames)
	}
	_, err := bufs.WriteTo(c)
	for _, m := range all {
		frame.Free(m.frames)
	}
	return err
}

// header encodes a Key, with which every message of its attempt begins.
func header(key Key) []byte {
	b := append([]byte{byte(len(key.Job))}, key.Job...)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(b, uint32(key.Attempt)), uint32(key.As))
}

// accept calls f with each connection until l is closed.
func (h *Hub) accept(l net.Listener, f func(timeoutConn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return // closed
		}
		h.wg.Go(func() { f(h.withTimeout(c)) })
	}
}

// trackConn registers a connection so that Close closes it. If the Hub is closed already, it closes the connection and
// returns false.
func (h *Hub) trackConn(c net.Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		c.Close()
	} else {
		h.inbound[c] = true
	}
	return !h.closed
}

func (h *Hub) closeConn(c net.Conn) {
	c.Close()
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.inbound, c)
}

// serveConn receives from another task manager until the connection ends, and then fails the attempts that used it.
func (h *Hub) serveConn(c timeoutConn) {
	if !h.trackConn(c.Conn) {
		return
	}
	from, err := h.receive(c)
	h.closeConn(c.Conn)
	if from != "" {
		h.failPeer(from, err)
	}
}

// receive reads the greeting and delivers messages until the connection ends. from is the sender's address, or "" if
// there was no valid greeting.
func (h *Hub) receive(c timeoutConn) (from string, err error) {
	r := bufio.NewReaderSize(c, maxAddress)
	line, err := r.ReadSlice('\n')
	if err != nil || len(line) > maxAddress {
		return "", errors.Join(errors.New("no greeting"), err)
	}
	from, ok := strings.CutPrefix(strings.TrimSuffix(string(line), "\n"), greeting)
	if !ok {
		h.log.Warn("somebody connected who is no worker of this version", "from", c.RemoteAddr())
		return "", errors.New("no greeting")
	}
	done := make(chan struct{})
	defer close(done)
	go c.sendHeartbeats([]byte{0}, done)
	// After the bytes that r has buffered, reads go straight to the connection, which saves a copy.
	return from, readMessages(io.MultiReader(io.LimitReader(r, int64(r.Buffered())), c), h.deliver)
}

// readMessages calls f with each length-prefixed message, until r ends or f fails. f must not keep the slice.
func readMessages(r io.Reader, f func(b []byte) error) error {
	var buf []byte
	for from, to := 0, 0; ; { // buf[from:to] is read but not yet consumed
		need := 4
		if to-from >= need {
			n := binary.LittleEndian.Uint32(buf[from:])
			if n > maxMessage {
				return fmt.Errorf("a message of %d bytes", n)
			}
			need += int(n)
		}
		if to-from >= need {
			if need > 4 { // otherwise it is a heartbeat
				if err := f(buf[from+4 : from+need]); err != nil {
					return err
				}
			}
			from += need
			if from == to {
				from, to = 0, 0
			}
			if to == 0 && len(buf) > maxKeptBuffer {
				buf = nil // one large row must not hold its memory forever
			}
			continue
		}
		end := need + readAhead
		if end > len(buf) {
			buf = append(make([]byte, 0, end+end/4), buf[from:to]...)
			from, to, buf = 0, len(buf), buf[:cap(buf)]
		} else if from > 0 { // move the incomplete message to the front
			from, to = 0, copy(buf, buf[from:to])
		}
		n, err := r.Read(buf[to:end])
		to += n
		if n == 0 && err != nil {
			return err
		}
	}
}

// copyMessage copies a message out of the read buffer, into a pooled buffer.
func copyMessage(b []byte) []byte { return append(frame.Buffer(len(b)), b...) }

// deliver passes a message to its attempt in this process, or relays it to the worker process that runs the attempt.
func (h *Hub) deliver(b []byte) error {
	key, frames, err := parseHeader(b)
	if err != nil {
		return err
	}
	h.mu.Lock()
	w, process := h.wires[key], h.workerFor(key)
	h.mu.Unlock()
	if w == nil {
		if process != nil {
			process.out.Put(message{frames: copyMessage(b)})
		}
		return nil // without a worker process, the attempt has ended here
	}
	a := w.attempt()
	if a != nil {
		return a.Deliver(frames)
	}
	return nil
}
