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

// A worker process has no port. Rows for which it has no connection of its own (direct.go) pass through the task
// manager that started it, for which others take it. Between the two every message begins with an address:
//
//	| length of the rest (4, little-endian) | address' length (2) | address | ...
//
// To the host that is where the message goes. From the host it names a worker to which the
// connection is lost, and the reason follows; what has come from others has none.

// hostConn is the connection between a worker process and its host, at either end.
type hostConn struct {
	c   *fdConn
	out *queue.Queue[message]
}

func newHostConn(c *net.UnixConn) *hostConn {
	return &hostConn{&fdConn{UnixConn: c}, queue.New[message]()}
}

// run sends what is put to out, and gives what comes to got, until the connection ends.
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

// Lend carries the rows of an attempt, and of those after it, for the worker process at the
// other end of c, whose Hub is one of Through, until c ends.
func (h *Hub) Lend(from Key, c *net.UnixConn) {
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
		if h.workers[from] == p { // else the next one has begun
			delete(h.workers, from)
		}
	})
}

// workerFor returns the worker process of an attempt, nil if there is none. h.mu is held.
func (h *Hub) workerFor(of Key) (p *hostConn) {
	var newest dataflow.Attempt
	for from, o := range h.workers {
		if from.Job == of.Job && from.Attempt <= of.Attempt && from.Attempt >= newest {
			p, newest = o, from.Attempt
		}
	}
	return p
}

// Through returns the Hub of a worker process whose host is at the other end of c. direct: the host hands over connections.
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

// failReceiver fails the attempt that could not take a message which the host passed on. The way
// through the host is sound, and other attempts go on using it.
func (h *Hub) failReceiver(b []byte, why error) error {
	key, _, err := parseHeader(b)
	if err != nil {
		return err
	}
	h.mu.Lock()
	w := h.wires[key]
	h.mu.Unlock()
	if w != nil { // not with a LostError, which spares the regions that have no use for one sender
		w.fail(fmt.Errorf("rows between %s and %s: %w", w.where[w.self], w.describeSender(why), why))
	}
	return nil
}

// describeSender names who sent what was refused. A host does not say where a message came from, so
// among several that is who the frame claims, or else any of them.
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
