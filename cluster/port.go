package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/conns"
)

// This file is the one listener on which a process accepts all connections from the rest of its cluster. Raft, gossip,
// control messages and rows share its address. Each connection names its kind in a handshake, and is then passed to the
// component that has registered that kind with Take. dial.go has the client side.
//
// The handshake runs inside TLS if the cluster has certificates. It is one line each way:
//
//	client: weir 1 KIND PROOF   PROOF is derived from the cluster secret
//	server: ok                  the connection now belongs to KIND
//	        no REASON           wrong secret or protocol; the client may send its name, for the server's log
//	        wait REASON         nothing serves KIND at present
//
// Invariants:
//   - A component only gets connections that have passed the handshake, and no byte after the handshake is consumed.
//   - Unauthenticated connections are limited in number, in time and in the length of their lines.

const (
	greetingPrefix   = "weir 1 "
	maxLineLength    = 256
	handshakeTimeout = 5 * time.Second
	unixPrefix       = "unix:"
	tcpPrefix        = "tcp:"
	replyAccepted    = "ok"
	replyRefused     = "no "
	replyWait        = "wait "
)

// PortOptions configures a Port. Listen is required.
type PortOptions struct {
	Flag      string       // the name of the flag that set Listen, for error messages
	Listen    string       // host:port, or unix: and the path of a socket
	Near      bool         // also listen on a unix socket for DialNear, unless Listen is tcp:host:port
	Advertise string       // the host or host:port by which others reach it; by default derived from Listen
	Name      string       // how other processes report this one if they refuse it; by default its address
	Keys      *Keys        // nil means no authentication, which is allowed only on the loopback interface
	Log       *slog.Logger // nil discards the log
	// Refused is called for each caller that lacks the cluster's credentials. It may be nil.
	Refused func(name, reason string)
}

// A Port accepts the connections from the other processes of a cluster. It is safe for concurrent use.
type Port struct {
	opts        PortOptions
	listeners   []net.Listener
	address     string // the advertised address
	wg          sync.WaitGroup
	handshaking *conns.Lobby // connections that are not authenticated yet; when it is full, the oldest is closed

	mu          sync.Mutex // guards the fields below
	kinds       map[string]*kindListener
	closed      bool
	lastRefusal string // the caller and reason of the last refusal, to avoid logging it repeatedly
}

// OpenPort starts to listen. A connection whose kind Take has not registered yet gets the reply "wait".
func OpenPort(o PortOptions) (*Port, error) {
	if err := CheckListen(o.Flag, o.Listen, o.Keys); err != nil {
		return nil, err
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	network, address := splitAddress(o.Listen)
	l, err := net.Listen(network, address)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w: another weir may be running there; choose another address", err)
	}
	p := &Port{opts: o, listeners: []net.Listener{l}, kinds: map[string]*kindListener{},
		handshaking: conns.NewLobby(conns.MostWaiting)}
	if p.address, err = advertisedAddress(o.Advertise, network, l.Addr().String()); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if o.Near && address == o.Listen { // Listen has neither the prefix unix: nor tcp:
		p.listenOnLocalSocket()
	}
	if o.Keys != nil {
		p.serveQuery(keysKind, func() any { return o.Keys.Status() })
	}
	for _, l := range p.listeners {
		p.wg.Go(func() { p.acceptLoop(l) })
	}
	return p, nil
}

// advertisedAddress returns the address by which others reach a listener. advertise may override its host, or both its
// host and its port.
func advertisedAddress(advertise, network, address string) (string, error) {
	if network == "unix" {
		return unixPrefix + address, nil
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("cluster: %w", err)
	}
	if _, _, err := net.SplitHostPort(advertise); err == nil {
		return advertise, nil
	}
	ip := net.ParseIP(host)
	if advertise == "" && ip != nil && ip.IsUnspecified() { // others cannot dial a wildcard such as 0.0.0.0
		if advertise, err = os.Hostname(); err != nil {
			return "", fmt.Errorf("cluster: by which address others reach %s is not known: say --advertise: %w", address, err)
		}
	}
	if advertise != "" {
		host = advertise
	}
	return net.JoinHostPort(host, port), nil
}

// splitAddress splits an address into the arguments of net.Dial and net.Listen.
func splitAddress(address string) (network, rest string) {
	if path, ok := strings.CutPrefix(address, unixPrefix); ok {
		return "unix", path
	}
	// Without a second colon, as in tcp:6123, "tcp" is the name of a host.
	if rest, ok := strings.CutPrefix(address, tcpPrefix); ok && strings.Contains(rest, ":") {
		return "tcp", rest
	}
	return "tcp", address
}

// Address returns the address that other processes dial.
func (p *Port) Address() string { return p.address }

// Take registers a kind of connection, and returns a listener for the authenticated connections of that kind.
func (p *Port) Take(name string) net.Listener {
	k := &kindListener{p: p, name: name, conns: make(chan net.Conn), done: make(chan struct{})}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		close(k.done)
	} else {
		p.kinds[name] = k
	}
	return k
}

// Dial connects to the Port of another process, with the keys and the name of this one.
func (p *Port) Dial(ctx context.Context, address, kind string) (net.Conn, error) {
	return DialAs(ctx, p.opts.Keys, cmp.Or(p.opts.Name, p.address), address, kind)
}

// Close closes all listeners, and the connections that are still in their handshake. Accepted connections stay open.
func (p *Port) Close() error {
	p.mu.Lock()
	p.closed = true
	for name, k := range p.kinds {
		close(k.done)
		delete(p.kinds, name)
	}
	p.mu.Unlock()
	p.handshaking.Close()
	var err error
	for _, l := range p.listeners {
		err = errors.Join(err, l.Close())
	}
	p.wg.Wait()
	return err
}

func (p *Port) acceptLoop(l net.Listener) {
	for {
		c, err := conns.Accept(l)
		if err != nil {
			return // closed
		}
		p.handshaking.Enter(c)
		p.wg.Go(func() {
			defer p.handshaking.Leave(c)
			if err := p.serverHandshake(c); err != nil {
				p.reportRefusal(c, err)
				c.Close()
			}
		})
	}
}

// reportRefusal logs a failed handshake, unless it repeats the previous one, and calls PortOptions.Refused.
func (p *Port) reportRefusal(c net.Conn, err error) {
	if errors.Is(err, io.EOF) {
		return // the caller only checked whether something listens here
	}
	if errors.Is(err, errNoListener) {
		return // normal while a node starts or stops, and the caller has the reason
	}
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	name, reason := "a process at "+cmp.Or(host, "this machine"), err.Error()
	if errors.Is(err, net.ErrClosed) { // this side closed it before the handshake was done
		reason = "it did not say in time what it wants"
	}
	var authErr *authError
	if errors.As(err, &authErr) && authErr.name != "" {
		name = authErr.name
	}
	p.mu.Lock()
	repeated := p.lastRefusal == name+reason
	p.lastRefusal = name + reason
	p.mu.Unlock()
	if !repeated {
		p.opts.Log.Warn("a connection was refused", "from", name, "reason", reason)
	}
	if authErr != nil && p.opts.Refused != nil {
		p.opts.Refused(name, reason)
	}
}

// errNoListener reports an authenticated caller that asks for a kind of connection that has no listener.
var errNoListener = errors.New("cluster: no listener for this kind")

// An authError reports a caller that lacks the cluster's certificate or secret. name is "" if the caller is unknown.
type authError struct{ name, reason string }

func (e *authError) Error() string { return e.reason }

// serverHandshake authenticates a connection, and passes it to the listener of its kind. After an error, the caller
// closes the connection.
func (p *Port) serverHandshake(raw net.Conn) error {
	timeout := time.AfterFunc(handshakeTimeout, func() { raw.Close() })
	defer timeout.Stop()
	c := p.opts.Keys.wrapServer(raw)
	line, err := readLine(c)
	if err != nil {
		return p.opts.Keys.explainAcceptError(err)
	}
	name, proof, ok := strings.Cut(strings.TrimPrefix(line, greetingPrefix), " ")
	p.mu.Lock()
	k := p.kinds[name]
	p.mu.Unlock()
	switch {
	case !strings.HasPrefix(line, greetingPrefix) || !ok:
		return sendRefusal(c, replyRefused,
			"this is a port of a Weir cluster, and the caller speaks no version of it that is known here")
	// The secret is checked before the kind, so that an outsider does not learn which kinds are served.
	case !p.opts.Keys.acceptsProof(proof):
		reason := "it has another cluster secret: give every process the same --secret-file"
		err := sendRefusal(c, replyRefused, reason)
		certName, claimedName := peerCommonName(c), readCallerName(c)
		if certName != "" && claimedName != "" && claimedName != certName { // several processes may share a certificate
			err = fmt.Errorf("%w; it calls itself %s", err, claimedName)
		}
		return &authError{cmp.Or(certName, claimedName), err.Error()}
	case k == nil:
		return errors.Join(errNoListener, sendRefusal(c, replyWait, fmt.Sprintf("nobody takes %q there", name)))
	}
	if _, err := io.WriteString(c, replyAccepted+"\n"); err != nil {
		return err
	}
	// The handshake is over. Neither the timeout nor the limit may close the connection while it waits for Accept.
	timeout.Stop()
	p.handshaking.Leave(raw)
	select {
	case k.conns <- c:
	case <-k.done:
		c.Close()
	}
	return nil
}

// plainName matches the names that are safe to log when an unauthenticated caller sends them.
var plainName = regexp.MustCompile(`^[\pL\pN_.:\[\]-]+$`)

// readCallerName reads the name that a refused caller sends. It returns "" if there is none, or if it is not a plain
// name.
func readCallerName(c net.Conn) string {
	name, _ := readLine(c) // "" if the caller has disconnected
	return plainName.FindString(name)
}

// sendRefusal sends a negative reply, and returns its reason as an error.
func sendRefusal(c net.Conn, reply, reason string) error {
	_, _ = io.WriteString(c, reply+reason+"\n") // the caller may have disconnected
	return errors.New(reason)
}

// errNoGreeting reports a first line that is too long to be a greeting.
var errNoGreeting = errors.New("no greeting")

// readLine reads one byte at a time, so that it consumes nothing of the protocol that follows the line.
func readLine(c net.Conn) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; {
		if _, err := io.ReadFull(c, b); err != nil {
			return "", err
		}
		if b[0] == '\n' {
			return string(line), nil
		}
		line = append(line, b[0])
		if len(line) > maxLineLength {
			return "", errNoGreeting
		}
	}
}

// kindListener is the net.Listener for one kind of connection.
type kindListener struct {
	p     *Port
	name  string
	conns chan net.Conn
	done  chan struct{}
}

func (k *kindListener) Accept() (net.Conn, error) {
	select {
	case c := <-k.conns:
		return c, nil
	case <-k.done:
		return nil, net.ErrClosed
	}
}

func (k *kindListener) Close() error {
	k.p.mu.Lock()
	defer k.p.mu.Unlock()
	if k.p.kinds[k.name] == k { // otherwise it is already closed, or another listener has replaced it
		delete(k.p.kinds, k.name)
		close(k.done)
	}
	return nil
}

func (k *kindListener) Addr() net.Addr { return portAddr(k.p.address) }

// portAddr is a Port's advertised address as a net.Addr.
type portAddr string

func (portAddr) Network() string  { return "tcp" }
func (a portAddr) String() string { return string(a) }
