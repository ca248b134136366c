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

// A connection between two processes begins with one line, what it is for and the proof
// that the caller knows the cluster's secret, and is answered by one:
//
//	weir 1 KIND PROOF
//	ok | no REASON | wait REASON
//
// One who hears no may say its name in a last line, for those who look at the other side.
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
	Flag      string       // by which Listen was given, for refusals
	Listen    string       // host:port, or unix: and the path of a socket
	Near      bool         // DialNear reaches it by a unix socket, unless Listen is tcp:host:port
	Advertise string       // host or host:port by which others reach it; as it listens
	Name      string       // of the process, for those who refuse it; its address
	Keys      *Keys        // nil: nobody is asked for anything, on the loopback interface only
	Log       *slog.Logger // discards
	// Refused is told who was refused, and why; may be nil.
	Refused func(name, reason string)
}

// A Port is where a process is reached by the others of its cluster, at one address for
// all that they have to say.
type Port struct {
	opts        PortOptions
	listeners   []net.Listener
	address     string
	wg          sync.WaitGroup
	handshaking *conns.Lobby // connections that have not proved yet that they belong

	mu          sync.Mutex
	kinds       map[string]*kindListener
	closed      bool
	lastRefusal string // of the last refusal
}

// OpenPort begins to listen. What connects before Take names its kind is refused.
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
	p := &Port{opts: o, listeners: []net.Listener{l}, kinds: map[string]*kindListener{}, handshaking: conns.NewLobby(conns.MostWaiting)}
	if p.address, err = advertisedAddress(o.Advertise, network, l.Addr().String()); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if o.Near && address == o.Listen { // it names no network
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

// advertisedAddress returns how others reach what listens at address.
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
	if advertise == "" && ip != nil && ip.IsUnspecified() { // of all interfaces none is it
		if advertise, err = os.Hostname(); err != nil {
			return "", fmt.Errorf("cluster: by which address others reach %s is not known: say --advertise: %w", address, err)
		}
	}
	if advertise != "" {
		host = advertise
	}
	return net.JoinHostPort(host, port), nil
}

func splitAddress(address string) (network, rest string) {
	if path, ok := strings.CutPrefix(address, unixPrefix); ok {
		return "unix", path
	}
	if rest, ok := strings.CutPrefix(address, tcpPrefix); ok && strings.Contains(rest, ":") { // else a host is called so
		return "tcp", rest
	}
	return "tcp", address
}

// Address is what others dial.
func (p *Port) Address() string { return p.address }

// Take returns the connections of one kind, from now on.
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

// Dial connects to another process, as its Port takes it.
func (p *Port) Dial(ctx context.Context, address, kind string) (net.Conn, error) {
	return DialAs(ctx, p.opts.Keys, cmp.Or(p.opts.Name, p.address), address, kind)
}

// Close ends all listeners. Connections that were taken stay.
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

// reportRefusal tells who could not connect; the log hears of one who tries again once.
func (p *Port) reportRefusal(c net.Conn, err error) {
	if errors.Is(err, io.EOF) {
		return // it has only looked whether somebody listens
	}
	if errors.Is(err, errNoListener) {
		return // normal while a node starts or stops, and the caller has the reason
	}
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	name, reason := "a process at "+cmp.Or(host, "this machine"), err.Error()
	if errors.Is(err, net.ErrClosed) {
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

// errNoListener refuses a member of the cluster that asks for a kind of connection that has no listener.
var errNoListener = errors.New("cluster: no listener for this kind")

// A authError refuses a process that has not what those of the cluster have.
type authError struct{ name, reason string }

func (e *authError) Error() string { return e.reason }

// serverHandshake hands a connection to those who take its kind.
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
		return sendRefusal(c, replyRefused, "this is a port of a Weir cluster, and the caller speaks no version of it that is known here")
	case !p.opts.Keys.acceptsProof(proof):
		reason := "it has another cluster secret: give every process the same --secret-file"
		err := sendRefusal(c, replyRefused, reason)
		certName, claimedName := peerCommonName(c), readCallerName(c)
		if certName != "" && claimedName != "" && claimedName != certName { // many may share a certificate
			err = fmt.Errorf("%w; it calls itself %s", err, claimedName)
		}
		return &authError{cmp.Or(certName, claimedName), err.Error()}
	case k == nil:
		return errors.Join(errNoListener, sendRefusal(c, replyWait, fmt.Sprintf("nobody takes %q there", name)))
	}
	if _, err := io.WriteString(c, replyAccepted+"\n"); err != nil {
		return err
	}
	timeout.Stop()
	p.handshaking.Leave(raw)
	select {
	case k.conns <- c:
	case <-k.done:
		c.Close()
	}
	return nil
}

// plainName is what is repeated of a stranger's word.
var plainName = regexp.MustCompile(`^[\pL\pN_.:\[\]-]+$`)

// readCallerName returns what a caller that was refused says its name is; "" if nothing, or no name.
func readCallerName(c net.Conn) string {
	name, _ := readLine(c) // "" if it is gone
	return plainName.FindString(name)
}

func sendRefusal(c net.Conn, reply, reason string) error {
	_, _ = io.WriteString(c, reply+reason+"\n") // it may be gone
	return errors.New(reason)
}

// errNoGreeting reports a first line that is too long to be a greeting.
var errNoGreeting = errors.New("no greeting")

// readLine reads no byte behind the line's end.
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

// kindListener is the net.Listener of one kind.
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
	if k.p.kinds[k.name] == k {
		delete(k.p.kinds, k.name)
		close(k.done)
	}
	return nil
}

func (k *kindListener) Addr() net.Addr { return portAddr(k.p.address) }

// portAddr is a net.Addr as others dial it.
type portAddr string

func (portAddr) Network() string  { return "tcp" }
func (a portAddr) String() string { return string(a) }
