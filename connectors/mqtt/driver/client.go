package driver

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/session"
	"github.com/eclipse/paho.golang/paho/session/state"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/internal/clock"
)

const (
	keepAlive  = 30 * time.Second
	mostPacket = 256<<20 - 1 // what the protocol allows
	openWithin = 10 * time.Second
)

// A link is one connection to a broker. It never reconnects and never sends a message again; its owner does that with
// a new link.
type link struct {
	*paho.Client
	session   *linkSession
	socket    *socket
	present   bool // the broker has kept the session
	mostBytes int  // of a packet that the broker takes

	cause   atomic.Pointer[error] // why the connection ended
	ended   chan struct{}         // closed when the client's goroutines have ended
	endOnce sync.Once
}

// newLink returns a link that is not connected yet.
func newLink() *link {
	l := &link{ended: make(chan struct{}), mostBytes: mostPacket}
	l.session = &linkSession{State: state.NewInMemory(), link: l}
	return l
}

// connect connects as a client of that ID, whose session outlives the connection, or for "" without a session. config
// may set the handlers of messages and pings.
func (l *link) connect(ctx context.Context, o option.Set, client string, config paho.ClientConfig) error {
	u, err := url.Parse(o.Text("url"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	var conn net.Conn
	if u.Scheme == "mqtts" {
		conn, err = new(tls.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "8883")))
	} else {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "1883")))
	}
	if err != nil {
		return err
	}
	l.socket = &socket{Conn: conn, in: bufio.NewReaderSize(conn, 64<<10), out: bufio.NewWriter(conn)}
	config.Conn, config.Session, config.AuthHandler = l.socket, l.session, noEnhancedAuth{}
	config.PacketTimeout = math.MaxInt64 // backpressure may hold up an answer; the socket notices a silent broker
	config.OnClientError = l.end
	config.OnServerDisconnect = func(d *paho.Disconnect) { l.end(refusal(d.ReasonCode)) }
	l.Client = paho.NewClient(config)

	user, password := o.Login()
	hello := &paho.Connect{
		ClientID: client, CleanStart: client == "", KeepAlive: uint16(keepAlive / time.Second),
		Username: user, UsernameFlag: user != "", Password: []byte(password), PasswordFlag: password != "",
	}
	if client != "" {
		// The session never expires. As many messages may be in flight as there are packet IDs, because none is
		// acknowledged until a checkpoint has it.
		hello.Properties = &paho.ConnectProperties{SessionExpiryInterval: new(uint32(math.MaxUint32)), ReceiveMaximum: new(uint16(math.MaxUint16)), RequestProblemInfo: true}
	}
	answer, err := l.Connect(ctx, hello)
	switch {
	case answer != nil && answer.ReasonCode != 0:
		if err == nil { // the codes of MQTT 3 are no errors in MQTT 5
			l.close()
		}
		return fmt.Errorf("%s: %w", conn.RemoteAddr(), refusal(answer.ReasonCode))
	case err != nil:
		return fmt.Errorf("%s does not answer as an MQTT 5 broker: %w", conn.RemoteAddr(), err)
	}
	l.present = answer.SessionPresent
	if most := answer.Properties.MaximumPacketSize; most != nil {
		l.mostBytes = int(min(*most, mostPacket))
	}
	return nil
}

// blame keeps the first reason why the connection ends.
func (l *link) blame(err error) { l.cause.CompareAndSwap(nil, &err) }

// end is called by the client after its goroutines have ended, perhaps more than once.
func (l *link) end(err error) {
	l.blame(err)
	l.endOnce.Do(func() { close(l.ended) })
}

// abort ends the connection for a reason, without waiting.
func (l *link) abort(err error) {
	l.blame(err)
	_ = l.socket.Close() // it may be closed already
}

// wait waits until the connection has ended, and returns why.
func (l *link) wait() error {
	<-l.ended
	return *l.cause.Load()
}

// close ends the connection and waits for the client's goroutines.
func (l *link) close() {
	l.abort(net.ErrClosed)
	<-l.Done()
}

// A linkSession is paho's session state, changed so that the link's owner decides when a message is acknowledged and
// can have several publications in flight in a known order.
type linkSession struct {
	*state.State
	link *link

	// answer gets the broker's answer to the newest packet. It belongs to the goroutine that publishes.
	answer <-chan packets.ControlPacket
}

// AddToSession implements session.SessionManager.
func (s *linkSession) AddToSession(ctx context.Context, p session.Packet) (_ <-chan packets.ControlPacket, err error) {
	s.answer, err = s.State.AddToSession(ctx, p)
	return s.answer, err
}

// Ack is called when a message was handled, which is too early: acknowledge is called after the checkpoint. The client's
// own manual acknowledgements take quadratic time for a full window, and do not tell when they were sent.
func (*linkSession) Ack(*packets.Publish) error { return nil }

func (s *linkSession) acknowledge(id uint16) error {
	return s.State.Ack(&packets.Publish{QoS: 1, PacketID: id})
}

// ConnectionLost implements session.SessionManager. The broker's reason goes before the errors that follow from it.
func (s *linkSession) ConnectionLost(d *packets.Disconnect) error {
	if d != nil {
		s.link.blame(refusal(d.ReasonCode))
	}
	return s.State.ConnectionLost(d)
}

// noEnhancedAuth answers a broker that starts an authentication exchange unasked. Without a handler, the client panics.
type noEnhancedAuth struct{}

func (noEnhancedAuth) Authenticate(*paho.Auth) *paho.Auth { return new(paho.Auth) }
func (noEnhancedAuth) Authenticated()                     {}

// A socket is a buffered connection with time limits. The client writes each packet between Lock and Unlock.
type socket struct {
	net.Conn
	in  *bufio.Reader
	mu  sync.Mutex // guards out
	out *bufio.Writer
}

func silentUntil() time.Time { return clock.Wall().Now().Add(2 * keepAlive) }

func (s *socket) Read(b []byte) (int, error) {
	if s.in.Buffered() == 0 {
		if err := s.SetReadDeadline(silentUntil()); err != nil {
			return 0, err
		}
	}
	return s.in.Read(b)
}

func (s *socket) Write(b []byte) (int, error) { return s.out.Write(b) }

func (s *socket) Lock() {
	s.mu.Lock()
	_ = s.SetWriteDeadline(silentUntil()) // it only fails if the write does, too
}

func (s *socket) Unlock() {
	defer s.mu.Unlock()
	if s.out.Flush() != nil {
		_ = s.Close() // the reading goroutine reports the end
	}
}

// A refusal is a reason code of a broker.
type refusal byte

func (r refusal) Error() string {
	if r == 0 {
		return "the broker ends the connection"
	}
	const older = "it speaks an older protocol, and MQTT 5 is required"
	why := map[refusal]string{
		1: older, 0x81: "it finds a packet malformed", 0x82: "it sees a protocol error", 0x84: older, 0x85: "it does not take the client ID",
		0x86: "the user or the password is wrong", 0x87: "it is not allowed", 0x88: "it is unavailable", 0x89: "it is busy", 0x8a: "the client is banned",
		0x8b: "it is shutting down", 0x8e: "another client has the same ID", 0x8f: "it does not take the topic filter", 0x90: "it does not take the topic",
		0x95: "the message is too large", 0x97: "the quota is used up", 0x99: "it does not take the payload's format",
	}[r]
	return fmt.Sprintf("the broker refuses (0x%02x): %s", byte(r), cmp.Or(why, "see its log"))
}

// blamesMessage reports whether err says that the broker will never take one particular message.
func blamesMessage(err error) bool {
	code, _ := errors.AsType[refusal](err)
	switch code {
	case packets.DisconnectMalformedPacket, packets.DisconnectProtocolError, packets.DisconnectTopicNameInvalid,
		packets.DisconnectPacketTooLarge, packets.DisconnectPayloadFormatInvalid:
		return true
	}
	return false
}
