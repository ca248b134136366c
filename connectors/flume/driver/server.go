package driver

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"github.com/weirstream/weir/connectors/internal/flumerpc"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/reload"
)

const (
	maxConnections = 1024
	smallRequest   = 256 << 10 // bytes that every connection may hold
	largeRequests  = 8         // that are in memory at the same time
	requestTimeout = time.Minute
	stopTimeout    = 2 * time.Second // for the answers to batches that are being stored

	tlsHandshakeRecord = 0x16
)

// A server puts the events that are sent to an address into a log.
type server struct {
	*taken.Filler
	listener net.Listener
	tls      *tls.Config // nil without TLS
	deflate  bool
	limit    int64         // bytes of a request
	large    chan struct{} // has an element for each large request
}

// listen starts a server. ctx bounds the wait for the address.
func listen(ctx context.Context, o option.Set, log *taken.Filler) (stop func(), err error) {
	s := &server{Filler: log, deflate: deflates(o), limit: o.Size("max_request_bytes"), large: make(chan struct{}, largeRequests)}
	networks, err := socket.Networks(o.Text("from"))
	if err == nil && o.Has("certificate") {
		s.tls, err = taken.Secure(o.Text("certificate"), o.Text("key"))
	}
	if err == nil && o.Has("clients") {
		err = reload.RequireClients(s.tls, reload.File{Flag: "clients", Path: o.Text("clients")})
	}
	if err != nil {
		return nil, err
	}
	address := o.Text("address")
	l, err := taken.Free(ctx, s.Clock, address, func() (net.Listener, error) { return new(net.ListenConfig).Listen(ctx, "tcp", address) })
	if err != nil {
		return nil, err
	}
	s.listener = netutil.LimitListener(allowList{l, networks, s.Warn}, maxConnections)
	if o.Text("protocol") == "http" {
		return s.startHTTP(), nil
	}
	return s.startAvro(context.WithoutCancel(ctx)), nil
}

// An allowList accepts only connections from its networks, or all if it has none.
type allowList struct {
	net.Listener
	networks []netip.Prefix
	warn     func(text string, args ...any)
}

func (l allowList) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.networks == nil {
			return c, err
		}
		at, err := netip.ParseAddrPort(c.RemoteAddr().String())
		if err == nil && slices.ContainsFunc(l.networks, func(p netip.Prefix) bool { return p.Contains(at.Addr().Unmap()) }) {
			return c, nil
		}
		l.warn("a sender is not in the networks of from and was disconnected", "sender", at.Addr())
		c.Close()
	}
}

// store reports whether all events are on disk. Like a full Flume channel, a full log rejects the batch, so that the
// sender can turn to another collector.
func (s *server) store(events [][]byte) bool {
	if len(events) == 0 {
		return true
	}
	err := s.Log.AppendAll(events, s.Clock.Now().UnixMicro())
	if err != nil {
		s.Warn("a batch was not stored, and its sender has to retry", "reason", err)
	}
	return err == nil
}

func (s *server) startAvro(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := s.listener.Accept()
			switch {
			case err == nil:
				wg.Go(func() { s.serveAvro(ctx, c) })
			case clock.Sleep(ctx, s.Clock, 100*time.Millisecond) != nil || errors.Is(err, net.ErrClosed):
				return
			default:
				s.Warn("cannot accept connections", "reason", err)
			}
		}
	})
	return func() {
		cancel()
		s.listener.Close()
		wg.Wait()
	}
}

func (s *server) serveAvro(ctx context.Context, c net.Conn) {
	defer c.Close()
	// A batch that is being stored still gets its answer, or its sender would repeat it.
	defer context.AfterFunc(ctx, func() {
		_ = c.SetReadDeadline(s.Clock.Now()) // it may be closed
		_ = c.SetWriteDeadline(s.Clock.Now().Add(stopTimeout))
	})()
	var session flumerpc.Session
	stream, err := s.unwrap(ctx, c)
	for err == nil {
		err = s.answer(stream, c, &session)
	}
	switch {
	case errors.Is(err, flumerpc.ErrTooLarge):
		s.Warn("a batch was rejected: raise max_request_bytes, or lower the sender's batch-size", "sender", c.RemoteAddr(), "reason", err)
	case ctx.Err() == nil && !errors.Is(err, io.EOF):
		s.Warn("a connection was closed", "sender", c.RemoteAddr(), "reason", err)
	}
}

type bufferedConn struct {
	net.Conn
	r *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.r.Read(p) }

// unwrap adds TLS and compression. Flume 1.11 compresses the encrypted stream, while other senders encrypt the
// compressed one. The first byte tells them apart.
func (s *server) unwrap(ctx context.Context, raw net.Conn) (net.Conn, error) {
	r := bufio.NewReader(raw)
	first, err := r.Peek(1)
	if err != nil {
		return nil, err
	}
	var c net.Conn = bufferedConn{raw, r}
	encryptedLast := first[0] == tlsHandshakeRecord
	if s.deflate && !encryptedLast {
		c = flumerpc.Deflate(c)
	}
	if s.tls != nil {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		secure := tls.Server(c, s.tls)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		c = secure
	}
	if s.deflate && encryptedLast {
		c = flumerpc.Deflate(c)
	}
	return c, nil
}

// answer handles one request. A large one waits for its turn, and must then complete in time.
func (s *server) answer(stream io.ReadWriter, socket io.Closer, session *flumerpc.Session) error {
	var release func()
	request, err := flumerpc.ReadFrame(stream, s.limit, func(size int64) {
		if size > smallRequest && release == nil {
			s.large <- struct{}{}
			timer := s.Clock.AfterFunc(requestTimeout, func() { socket.Close() })
			release = func() {
				timer.Stop()
				<-s.large
			}
		}
	})
	if release != nil {
		defer release()
	}
	if err != nil {
		return err
	}
	response, err := session.Respond(request.Data, s.store)
	if err != nil && response == nil {
		return err
	}
	return errors.Join(err, flumerpc.WriteFrame(stream, flumerpc.Frame{Serial: request.Serial, Data: response}))
}
