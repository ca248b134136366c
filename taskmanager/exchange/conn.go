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

// A connection goes one way. It begins with a line, greeting and the sender's address,
// and then has messages:
//
//	| length of the rest (4, little-endian) | job's length (1) | job | attempt (4) | Key.As (4) | frames |
//
// One without a rest says only that the sender lives (alive.go).
const (
	greeting      = "weir-exchange 2 "
	maxMessage    = 128 << 20 // frames of one turn, of which one may be a row at its limit
	maxAddress    = 4 << 10
	readAhead     = 16 << 10  // bytes beyond a message: with more, large ones would be moved, and leave the processor's cache
	maxKeptBuffer = 2 << 20   // of a buffer that is kept
	writeBytes    = 512 << 10 // may wait in a unix socket: its default of 208 KiB wakes the reader for each batch, more leaves the cache
)

// peer is the way to another worker.
type peer struct {
	to     string // its address, where a host carries the rows there
	out    *queue.Queue[message]
	ctx    context.Context
	cancel context.CancelFunc
	connWriter
}

// A message is what an attempt has for another worker, or the begin of it. Its frames are the queue's own.
type message struct {
	to     string // peer.to
	head   []byte // job and attempt, unless frames begins with them
	frames []byte
	conn   net.Conn // to hand over (direct.go)
}

type link struct {
	p    *peer
	head []byte
}

// Send implements actors.Link.
func (l link) Send(frames []byte) { l.p.send(message{to: l.p.to, head: l.head, frames: frames}) }

// peer returns the way to the worker at address, made anew if the last one broke.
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

// dial connects to the port of another worker.
func (h *Hub) dial(ctx context.Context, address, kind string) (net.Conn, error) {
	c, err := h.port.DialNear(ctx, address, kind)
	if unix, ok := c.(*net.UnixConn); ok {
		_ = unix.SetWriteBuffer(writeBytes) // with less it works as well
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

// sendLoop sends until the connection breaks, and closes it.
func (p *peer) sendLoop(c timeoutConn) error {
	gone := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, c) // signs of life
		gone <- cmp.Or(err, io.EOF)
		c.Close() // which ends a Write that waits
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
			select {
			case why := <-gone:
				return why
			default:
				return err
			}
		}
	}
}

// writeMessages writes what head appends and the frames of each message, whose memory is free then.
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

// header is what the messages of an attempt begin with.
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

// trackConn keeps a connection for Close, until leave. After Close it closes it.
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

// serveConn is the life of a connection from another worker.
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

// receive delivers what comes until the connection ends. from is the sender's address,
// once it said so.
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
	return from, readMessages(io.MultiReader(io.LimitReader(r, int64(r.Buffered())), c), h.deliver)
}

// readMessages calls f with each message until the end of r, or f's error. f does not keep it.
func readMessages(r io.Reader, f func(b []byte) error) error {
	var buf []byte
	for from, to := 0, 0; ; {
		need := 4
		if to-from >= need {
			n := binary.LittleEndian.Uint32(buf[from:])
			if n > maxMessage {
				return fmt.Errorf("a message of %d bytes", n)
			}
			need += int(n)
		}
		if to-from >= need {
			if need > 4 {
				if err := f(buf[from+4 : from+need]); err != nil {
					return err
				}
			}
			from += need
			if from == to {
				from, to = 0, 0
			}
			if to == 0 && len(buf) > maxKeptBuffer {
				buf = nil // one large row does not hold its memory for ever
			}
			continue
		}
		end := need + readAhead
		if end > len(buf) {
			buf = append(make([]byte, 0, end+end/4), buf[from:to]...)
			from, to, buf = 0, len(buf), buf[:cap(buf)]
		} else if from > 0 { // the begin of a message goes to the front
			from, to = 0, copy(buf, buf[from:to])
		}
		n, err := r.Read(buf[to:end])
		to += n
		if n == 0 && err != nil {
			return err
		}
	}
}

// copyMessage copies what the next message overwrites.
func copyMessage(b []byte) []byte { return append(frame.Buffer(len(b)), b...) }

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
		return nil // else it is over here
	}
	a := w.attempt()
	if a != nil {
		return a.Deliver(frames)
	}
	return nil
}
