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

// What members say to a port that they want: a connection for one exchange, or one that
// carries packets, each behind its length in two bytes.
const (
	streamKind = "gossip"
	packetKind = "gossip-packets"
)

// placeholderAddr is the address that memberlist has of every member: it is its name that is dialled.
var placeholderAddr = net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}

// A transport carries gossip over the port that a process has anyway. It implements
// memberlist.NodeAwareTransport.
type transport struct {
	port      *cluster.Port
	clock     clock.Clock
	listeners [2]net.Listener
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	ctx       context.Context
	stop      context.CancelFunc
	wg        sync.WaitGroup

	mu         sync.Mutex
	sendQueues map[string]chan []byte // packets on their way, by address; guarded by mu
}

func newTransport(port *cluster.Port) *transport {
	t := &transport{port: port, clock: clock.Wall(), packets: make(chan *memberlist.Packet, 64), streams: make(chan net.Conn), sendQueues: map[string]chan []byte{}}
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

// readPackets takes packets until the connection ends.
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

// idleTimeout is how long a connection without packets is kept.
const idleTimeout = 30 * time.Second

// writePackets sends the packets to one member until there are none for a while. What cannot be sent
// is lost, as packets are.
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
	select {
	case queue <- append([]byte(nil), b...):
	default: // it does not take them as fast
	}
	return t.clock.Now(), nil
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (t *transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return t.port.Dial(ctx, to.Name, streamKind)
}

// errNameRequired is the answer to who is asked for by the address that all have.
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
	t.mu.Lock() // WriteToAddress starts no goroutine from here on
	t.stop()
	t.mu.Unlock()
	err := errors.Join(t.listeners[0].Close(), t.listeners[1].Close())
	t.wg.Wait()
	return err
}
