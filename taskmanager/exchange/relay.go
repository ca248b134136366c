package exchange

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/queue"
)

// This file has the link between a worker process and its host, the task manager that started it. A worker has no
// listening port, and other nodes know it by its host's address. Frames for which it has no direct connection
// (direct.go) are relayed by the host. The two share a unix socket, on which every message begins with an address:
//
//	| length of the rest (4, little-endian) | address' length (2) | address | ...
//
//	direction        address                  rest
//	worker -> host   the destination          a message as in conn.go; without frames, a request of direct.go
//	host -> worker   empty                    a message from another node
//	host -> worker   a node that was lost     the reason, as text
//	host -> worker   begins with +, < or -    a message of direct.go
//
// Invariants:
//   - The host forwards messages in order and does not decode their frames.
//   - A message that an attempt rejects fails only that attempt. Losing the link fails all attempts of the worker.

// A hostConn is either end of the link between a worker process and its host.
type hostConn struct {
	c   *fdConn
	out *queue.Queue[message]
}

func newHostConn(c *net.UnixConn) *hostConn {
	return &hostConn{&fdConn{UnixConn: c}, queue.New[message]()}
}

// run sends the messages of p.out and calls got with each received one, until the connection ends.
func (p *hostConn) run(got func(address string, b []byte) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for {
			select {
			case <-p.out.Ready():
			case <-ctx.Done():
				return
			}
			if p.write(p.out.Take()) != nil {
				p.c.Close()
			}
		}
	}()
	err := readMessages(p.c, func(b []byte) error {
		if len(b) < 2 || len(b) < 2+int(binary.LittleEndian.Uint16(b)) {
			return errors.New("a message without an address")
		}
		n := 2 + int(binary.LittleEndian.Uint16(b))
		return got(string(b[2:n]), b[n:])
	})
	p.c.Close()
	cancel()
	<-sent
	return err
}

// write sends messages in order. One that carries a connection needs a system call of its own, and those between are
// batched.
func (p *hostConn) write(all []message) error {
	head := func(b []byte, m message) []byte {
		b = binary.LittleEndian.AppendUint32(b, uint32(2+len(m.to)+len(m.head)+len(m.frames)))
		b = append(binary.LittleEndian.AppendUint16(b, uint16(len(m.to))), m.to...)
		return append(b, m.head...)
	}
	for len(all) > 0 {
		n := slices.IndexFunc(all, func(m message) bool { return m.conn != nil })
		if n == 0 {
			if err := p.c.sendConn(append(head(nil, all[0]), all[0].frames...), all[0].conn); err != nil {
				return err
			}
			all = all[1:]
			continue
		} else if n < 0 {
			n = len(all)
		}
		if err := writeMessages(p.c, all[:n], head); err != nil {
			return err
		}
		all = all[n:]
	}
	return nil
}

// RelayFor makes this Hub the relay of the worker process at the other end of c, which calls Through. It serves the
// attempt from and the later attempts of that job, until c ends.
func (h *Hub) RelayFor(from Key, c *net.UnixConn) {
	p := newHostConn(c)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		c.Close()
		return
	}
	h.inbound[c], h.workers[from] = true, p
	h.wg.Go(func() {
		err := p.run(func(to string, b []byte) error {
			if _, frames, err := parseHeader(b); err == nil && len(frames) == 0 {
				head := bytes.Clone(b)
				h.wg.Go(func() { h.dialForWorker(p, to, head) })
				return nil
			}
			far, err := h.peer(to)
			if err == nil {
				far.send(message{frames: copyMessage(b)})
			}
			return err
		})
		h.log.Debug("a worker process sends no more rows", "job", from.Job, "err", err)
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.inbound, c)
		if h.workers[from] == p { // otherwise a new worker process has replaced it
			delete(h.workers, from)
		}
	})
}

// workerFor returns the worker process that runs an attempt, or nil. That is the job's newest process whose first
// attempt is not later than this one. h.mu is held.
func (h *Hub) workerFor(of Key) (p *hostConn) {
	var newest dataflow.Attempt
	for from, o := range h.workers {
		if from.Job == of.Job && from.Attempt <= of.Attempt && from.Attempt >= newest {
			p, newest = o, from.Attempt
		}
	}
	return p
}

// Through returns the Hub of a worker process whose host is at the other end of c. direct says that the host can
// provide direct connections.
func Through(c *net.UnixConn, direct bool, log *slog.Logger) *Hub {
	h := newHub(log)
	h.host, h.direct = newHostConn(c), direct
	h.wg.Go(func() {
		err := h.host.run(func(address string, b []byte) error {
			if ok, err := h.handleConnMessage(address, b, h.host.c.nextConn); ok {
				return err
			}
			if address != "" {
				h.failPeer(address, errors.New(string(b)))
				return nil
			}
			if err := h.deliver(b); err != nil {
				return h.failReceiver(b, err)
			}
			return nil
		})
		h.mu.Lock()
		all, closed := slices.Collect(maps.Values(h.wires)), h.closed
		h.mu.Unlock()
		for _, w := range all {
			if !closed {
				w.fail(fmt.Errorf("exchange: the way through the task manager is lost: %w", err))
			}
		}
	})
	return h
}

// failReceiver fails the attempt that rejected a relayed message. The link to the host is intact, and other attempts
// keep using it.
func (h *Hub) failReceiver(b []byte, why error) error {
	key, _, err := parseHeader(b)
	if err != nil {
		return err
	}
	h.mu.Lock()
	w := h.wires[key]
	h.mu.Unlock()
	// This is not a LostError, which would fail only the regions that depend on one known sender.
	if w != nil {
		w.fail(fmt.Errorf("rows between %s and %s: %w", w.where[w.self], w.describeSender(why), why))
	}
	return nil
}

// describeSender names the sender of a rejected message. Relayed messages do not carry their origin, so with several
// peers it uses the one that the frame's header claims, or else lists them all.
func (w *Wire) describeSender(why error) string {
	others := map[string]bool{}
	for _, p := range w.where {
		others[p.String()] = true
	}
	delete(others, w.where[w.self].String())
	if damaged, ok := errors.AsType[*actors.DamagedError](why); ok && len(others) > 1 {
		claimed := w.where[damaged.From].String()
		if others[claimed] {
			return claimed + ", by the frame's header"
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(others)), " or ")
}
