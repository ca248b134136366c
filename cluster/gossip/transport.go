package gossip

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
)

// This file carries the traffic of hashicorp/memberlist over the process's cluster.Port, in place of memberlist's own
// UDP and TCP ports. Gossip thus needs no port of its own, and has the same authentication and TLS as all other
// connections.
//
// memberlist has two kinds of traffic. A stream, for an exchange of the whole state, gets its own connection. Packets,
// for probes and broadcasts, share one connection to each member, on which each has a 2-byte big-endian length prefix.
//
// Invariants:
//   - Packets behave as in UDP. Sending never blocks, and a packet that cannot be queued or sent is dropped, so a dead
//     member does not delay the probes of others.
//   - Members are dialled by their name, which is the address of their Port.

// The kinds of connections that gossip registers with the Port.
const (
	streamKind = "gossip"
	packetKind = "gossip-packets"
)

// placeholderAddr is the IP address that memberlist records for every member. It is never dialled.
var placeholderAddr = net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}

// A transport implements memberlist.NodeAwareTransport.
type transport struct {
	port      *cluster.Port
	clock     clock.Clock
	listeners [2]net.Listener         // for streams and for packets
	packets   chan *memberlist.Packet // received packets, for memberlist
	streams   chan net.Conn           // accepted streams, for memberlist
	ctx       context.Context
	stop      context.CancelFunc
	wg        sync.WaitGroup

	mu         sync.Mutex
	sendQueues map[string]chan []byte // by address, each with a writePackets goroutine; guarded by mu
}

func newTransport(port *cluster.Port) *transport {
	t := &transport{port: port, clock: clock.Wall(), packets: make(chan *memberlist.Packet, 64),
		streams: make(chan net.Conn), sendQueues: map[string]chan []byte{}}
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.listeners = [2]net.Listener{port.Take(streamKind), port.Take(packetKind)}
	t.serve(t.listeners[0], func(c net.Conn) {
		select {
		case t.streams <- c:
		case <-t.ctx.Done():
			c.Close()
		}
	})
	t.serve(t.listeners[1], t.readPackets)
	return t
}

// serve calls handle on a new goroutine for each connection of l, until l is closed.
func (t *transport) serve(l net.Listener, handle func(net.Conn)) {
	t.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // closed
			}
			t.wg.Go(func() { handle(c) })
		}
	})
}

// readPackets passes the packets of a connection to memberlist, until the connection ends.
func (t *transport) readPackets(c net.Conn) {
	defer c.Close()
	defer context.AfterFunc(t.ctx, func() { c.Close() })()
	for r := bufio.NewReader(c); ; {
		var size [2]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return
		}
		b := make([]byte, binary.BigEndian.Uint16(size[:]))
		if _, err := io.ReadFull(r, b); err != nil {
			return
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: b, From: &placeholderAddr, Timestamp: t.clock.Now()}:
		case <-t.ctx.Done():
			return
		}
	}
}

// idleTimeout is how long an outgoing connection is kept without packets.
const idleTimeout = 30 * time.Second

// writePackets sends the queued packets to one member, and returns when there were none for idleTimeout. After an error
// it drops the packet, and dials again for the next one.
func (t *transport) writePackets(address string, queue chan []byte) {
	var c net.Conn
	defer func() {
		if c != nil {
			c.Close()
		}
	}()
	for {
		select {
		case b := <-queue:
			if c == nil {
				var err error
				if c, err = t.port.Dial(t.ctx, address, packetKind); err != nil {
					c = nil
					continue
				}
			}
			if err := c.SetWriteDeadline(t.clock.Now().Add(time.Second)); err != nil {
				continue
			}
			if _, err := c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...)); err != nil {
				c.Close()
				c = nil
			}
		case <-clock.After(t.clock, idleTimeout):
			// WriteToAddress queues under the same lock, so no packet is left in a queue that nobody reads.
			t.mu.Lock()
			if len(queue) == 0 {
				delete(t.sendQueues, address)
				t.mu.Unlock()
				return
			}
			t.mu.Unlock()
		case <-t.ctx.Done():
			return
		}
	}
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (t *transport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if len(b) > 1<<16-1 {
		return time.Time{}, errors.New("gossip: a packet of more than 64 KiB")
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	queue := t.sendQueues[to.Name]
	if queue == nil && t.ctx.Err() == nil {
		queue = make(chan []byte, 64)
		t.sendQueues[to.Name] = queue
		t.wg.Go(func() { t.writePackets(to.Name, queue) })
	}
	// The packet is copied, because the caller may reuse b. After Shutdown the queue may be nil, which also drops it.
	select {
	case queue <- append([]byte(nil), b...):
	default: // the queue is full
	}
	return t.clock.Now(), nil
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return t.port.Dial(ctx, to.Name, streamKind)
}

// errNameRequired is returned by the methods that get only a member's IP address, which is placeholderAddr for all.
var errNameRequired = errors.New("gossip: members are reached by name")

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo([]byte, string) (time.Time, error) { return time.Time{}, errNameRequired }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errNameRequired }

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return placeholderAddr.IP, placeholderAddr.Port, nil
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport.
func (t *transport) Shutdown() error {
	t.mu.Lock() // so that WriteToAddress starts no goroutine after this
	t.stop()
	t.mu.Unlock()
	err := errors.Join(t.listeners[0].Close(), t.listeners[1].Close())
	t.wg.Wait()
	return err
}
