package cluster

import (
	"net"
	"os"
	"strings"
	"testing"
)

// openPort opens a Port that ends with the test.
func openPort(t *testing.T, o PortOptions) *Port {
	t.Helper()
	p, err := OpenPort(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() }) // nothing is kept
	return p
}

// connect returns both ends of a connection by DialNear.
func connect(t *testing.T, from, to *Port) (dialled, taken net.Conn) {
	t.Helper()
	l := to.Take("x")
	dialled, err := from.DialNear(t.Context(), to.Address(), "x")
	if err == nil {
		taken, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = dialled.Close(), taken.Close() }) // a test may have
	return dialled, taken
}

// Processes of one machine take a unix socket where the other has one, and are asked for the secret there as well.
func TestNear(t *testing.T) {
	word := secretOf(t, "a secret of many letters")
	from := openPort(t, PortOptions{Listen: "127.0.0.1:0", Keys: word})
	for _, tt := range []struct {
		o    PortOptions
		want string
	}{
		{PortOptions{Listen: "127.0.0.1:0", Near: true}, "unix"},
		{PortOptions{Listen: "127.0.0.1:0", Near: true, Advertise: "localhost"}, "unix"},
		{PortOptions{Listen: "tcp:127.0.0.1:0", Near: true}, "tcp"},
		{PortOptions{Listen: "127.0.0.1:0"}, "tcp"},
	} {
		tt.o.Keys = word
		to := openPort(t, tt.o)
		if c, _ := connect(t, from, to); c.LocalAddr().Network() != tt.want {
			t.Errorf("%+v is reached by %s, want %s", tt.o, c.LocalAddr().Network(), tt.want)
		}
		stranger := openPort(t, PortOptions{Listen: "127.0.0.1:0"})
		if _, err := stranger.DialNear(t.Context(), to.Address(), "x"); err == nil || !strings.Contains(err.Error(), "another cluster secret") {
			t.Errorf("%+v answers one without the secret: %v", tt.o, err)
		}
	}
}

func TestPeerHasUID(t *testing.T) {
	p := openPort(t, PortOptions{Listen: "127.0.0.1:0", Near: true})
	c, _ := connect(t, p, p)
	if own, other := peerHasUID(c.(*net.UnixConn), os.Geteuid()), peerHasUID(c.(*net.UnixConn), os.Geteuid()+1); !own || other {
		t.Errorf("the other end is of this user: %v, and of another: %v", own, other)
	}
}

// A machine may be called tcp.
func TestSplitAddress(t *testing.T) {
	for address, want := range map[string]string{"tcp:6123": "tcp tcp:6123", "tcp:a:1": "tcp a:1", "tcp:[::1]:1": "tcp [::1]:1", "unix:/a": "unix /a"} {
		if network, rest := splitAddress(address); network+" "+rest != want {
			t.Errorf("%s is %s %s, want %s", address, network, rest, want)
		}
	}
}
