package driver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/reload"
)

const (
	atOnce      = 1024     // connections
	waitingMost = 16 << 20 // bytes of datagrams that are not in the log yet
	handshake   = 10 * time.Second

	quiet = 100 * time.Millisecond // after which nothing is under way any more
	leave = 5 * time.Second        // when an intake ends all the same
)

// An intake puts what comes to an address into a log.
type intake struct {
	taken.Filler
	plan
	from   []netip.Prefix // nil: anybody
	tcp    net.Listener   // nil: UDP alone
	udp    *net.UDPConn   // nil: TCP alone
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	reads  atomic.Int64 // whose records are in the log
	busy   atomic.Int64 // connections of which something is on its way to the log

	// mu guards the rest.
	mu    sync.Mutex
	conns map[net.Conn]bool
	more  *sync.Cond // there are datagrams, or none will come
	queue [][]byte
	bytes int // of queue
	over  bool
}

// open begins to listen. ctx bounds how long an address is waited for.
func (x *intake) open(ctx context.Context) (err error) {
	x.conns, x.more = map[net.Conn]bool{}, sync.NewCond(&x.mu)
	x.ctx, x.cancel = context.WithCancel(context.Background())
	address, protocol := x.Text("address"), x.Text("protocol")
	if x.from, err = socket.Networks(x.Text("from")); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			x.stop()
		}
	}()
	if protocol != "udp" {
		if x.tcp, err = taken.Free(ctx, x.Clock, address, func() (net.Listener, error) { return new(net.ListenConfig).Listen(ctx, "tcp", address) }); err != nil {
			return err
		}
		if x.Has("certificate") {
			if err = x.secure(); err != nil {
				return err
			}
		}
		x.wg.Go(x.accept)
	}
	if protocol == "udp" || protocol == "" && x.kind == socket.SyslogKind && !x.Has("certificate") {
		l, err := taken.Free(ctx, x.Clock, address, func() (net.PacketConn, error) { return new(net.ListenConfig).ListenPacket(ctx, "udp", address) })
		if err != nil {
			return err
		}
		x.udp, _ = l.(*net.UDPConn)
		_ = x.udp.SetReadBuffer(8 << 20) // as much as the machine allows
		x.wg.Go(x.datagrams)
		x.wg.Go(x.keep)
	}
	return nil
}

func (x *intake) secure() error {
	config, err := taken.Secure(x.Text("certificate"), x.Text("key"))
	if err != nil {
		return err
	}
	config.SessionTicketsDisabled = true // who only sends would not see the end of the connection behind them
	if file := x.Text("clients"); file != "" {
		if err := reload.RequireClients(config, reload.File{Flag: "clients", Path: file}); err != nil {
			return fmt.Errorf("%w: want a PEM file", err)
		}
	}
	x.tcp = tls.NewListener(x.tcp, config)
	return nil
}

// stop ends the intake when what it has read is in the log. Senders are told first, and what they have sent by then
// is still read: syslog has no answer that would have them send it again.
func (x *intake) stop() {
	if x.tcp != nil {
		x.tcp.Close()
	}
	x.mu.Lock()
	open := len(x.conns)
	for c := range x.conns {
		if t, ok := tcpOf(c); ok { // without a word of TLS, behind which few senders look for the end
			_ = t.CloseWrite() // it may be closed
		}
	}
	x.mu.Unlock()
	for began, before := x.Clock.Monotonic(), int64(-1); open > 0 && x.Clock.Monotonic()-began < leave; {
		if !x.hasUnread() && x.busy.Load() == 0 && x.reads.Load() == before { // in the order in which bytes pass them
			break
		}
		before = x.reads.Load()
		_ = clock.Sleep(x.ctx, x.Clock, quiet) // nobody has ended it yet
	}
	x.cancel()
	if x.udp != nil {
		x.udp.Close()
	}
	x.mu.Lock()
	for c := range x.conns {
		c.Close()
	}
	x.mu.Unlock()
	x.wg.Wait()
}

// tcpOf returns the TCP connection that carries c.
func tcpOf(c net.Conn) (*net.TCPConn, bool) {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	t, ok := c.(*net.TCPConn)
	return t, ok
}

// hasUnread reports whether the kernel holds bytes of a connection. On a busy machine, its goroutine may not have run.
func (x *intake) hasUnread() (unread bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	ask := func(fd uintptr) {
		n, err := unix.IoctlGetInt(int(fd), unix.SIOCINQ)
		unread = unread || err == nil && n > 0
	}
	for c := range x.conns {
		if t, ok := tcpOf(c); ok {
			if raw, err := t.SyscallConn(); err == nil {
				_ = raw.Control(ask) // it may be closed
			}
		}
	}
	return unread
}

// welcome tells whether a sender may send.
func (x *intake) welcome(a netip.Addr) bool {
	if x.from == nil || slices.ContainsFunc(x.from, func(p netip.Prefix) bool { return p.Contains(a) }) {
		return true
	}
	x.Warn("a sender is not in the networks of from, and nothing is taken of it", "sender", a)
	return false
}

func (x *intake) accept() {
	room := make(chan struct{}, atOnce)
	for {
		select {
		case room <- struct{}{}:
		case <-x.ctx.Done():
			return
		}
		c, err := x.tcp.Accept()
		if err != nil {
			<-room
			if x.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			x.Warn("no connection is taken now", "reason", err)
			_ = clock.Sleep(x.ctx, x.Clock, 100*time.Millisecond) // the loop sees its end
			continue
		}
		x.mu.Lock()
		x.conns[c] = true
		x.mu.Unlock()
		x.wg.Go(func() {
			x.serve(c)
			x.mu.Lock()
			delete(x.conns, c)
			x.mu.Unlock()
			<-room
		})
	}
}

// serve reads a connection to its end.
func (x *intake) serve(c net.Conn) {
	defer c.Close()
	stop := context.AfterFunc(x.ctx, func() { c.Close() })
	defer stop()
	at, err := netip.ParseAddrPort(c.RemoteAddr().String())
	from := at.Addr().Unmap()
	if err != nil || !x.welcome(from) {
		return
	}
	if t, ok := c.(*tls.Conn); ok {
		ctx, cancel := context.WithTimeout(x.ctx, handshake)
		err := t.HandshakeContext(ctx)
		cancel()
		if err != nil {
			x.Warn("a connection cannot speak TLS", "sender", from, "reason", err)
			return
		}
	}
	cutter := taken.Cutter{Counted: x.kind == socket.SyslogKind}
	buf, have, full := make([]byte, 4<<10), 0, false
	for err == nil {
		if have == len(buf) || full && len(buf) < 64<<10 { // each read costs a sync of the log
			buf = append(buf, make([]byte, len(buf))...)
		}
		var n int
		n, err = c.Read(buf[have:])
		full = have+n == len(buf)
		x.busy.Add(1)
		pieces, rest := cutter.Cut(buf[:have+n], false)
		if err != nil {
			left, _ := cutter.Cut(rest, true)
			for i := range left {
				if !errors.Is(err, io.EOF) {
					left[i].Fault = cmp.Or(left[i].Fault, "the connection broke within it")
				}
			}
			pieces = append(pieces, left...)
		}
		taken := x.put(from, pieces)
		x.reads.Add(1) // only now, so that stop does not take a slow write to the log for silence
		x.busy.Add(-1)
		if !taken {
			return
		}
		have = copy(buf, rest)
		if x.Switch("acknowledge") && len(pieces) > 0 {
			if _, werr := io.WriteString(c, strings.Repeat("OK\n", len(pieces))); werr != nil {
				return
			}
		}
	}
}

// entries makes what the log has of some records.
func (x *intake) entries(from netip.Addr, pieces []taken.Piece) (out [][]byte) {
	for _, p := range pieces {
		if len(p.Text) > 0 || x.kind == socket.LinesKind {
			out = append(out, p.Entry(from.String()))
		}
	}
	return out
}

func (x *intake) put(from netip.Addr, pieces []taken.Piece) bool {
	return x.Put(x.ctx, x.entries(from, pieces)...)
}

// datagrams queues what comes by UDP, whose senders never wait.
func (x *intake) datagrams() {
	buf := make([]byte, 64<<10)
	for x.ctx.Err() == nil {
		n, at, err := x.udp.ReadFromUDPAddrPort(buf)
		if err != nil {
			if x.ctx.Err() == nil {
				x.Warn("a datagram was not read", "reason", err)
				_ = clock.Sleep(x.ctx, x.Clock, 100*time.Millisecond) // the loop sees its end
			}
			continue
		}
		from := at.Addr().Unmap()
		if !x.welcome(from) {
			continue
		}
		pieces := []taken.Piece{{Text: buf[:n]}}
		if x.kind == socket.LinesKind {
			pieces, _ = new(taken.Cutter).Cut(buf[:n], true)
		}
		x.mu.Lock()
		if x.bytes > waitingMost {
			x.Warn("datagrams are lost: the log has no room for them")
		} else {
			x.queue, x.bytes = append(x.queue, x.entries(from, pieces)...), x.bytes+n
		}
		x.more.Signal()
		x.mu.Unlock()
	}
	x.mu.Lock()
	x.over = true
	x.more.Signal()
	x.mu.Unlock()
}

// keep puts into the log what is queued.
func (x *intake) keep() {
	for {
		x.mu.Lock()
		for len(x.queue) == 0 && !x.over {
			x.more.Wait()
		}
		some, over := x.queue, x.over
		x.queue, x.bytes = nil, 0
		x.mu.Unlock()
		if !x.Put(x.ctx, some...) || over {
			return
		}
	}
}
