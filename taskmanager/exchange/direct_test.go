package exchange

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/dataflow"
)

// got is an attempt that passes on what it hears.
type got struct {
	frames chan byte
	failed chan error
}

func (g got) Deliver(b []byte) error {
	for _, c := range b {
		g.frames <- c
	}
	return nil
}

func (g got) Fail(_ dataflow.SubtaskID, err error) { g.failed <- err }

// lend returns the hub of a worker process of h.
func lend(t *testing.T, h *Hub, from Key) *Hub {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "rows")
		c, err := net.FileConn(f)
		if err = errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		ends[i] = c.(*net.UnixConn)
	}
	h.RelayFor(from, ends[0])
	w := Through(ends[1], true, nil)
	t.Cleanup(func() { _ = w.Close() }) // a test may have closed it
	return w
}

// newKeys returns those of a new cluster with certificates.
func newKeys(t *testing.T) *cluster.Keys {
	t.Helper()
	dir := t.TempDir()
	a, err := cluster.OpenAuthority(dir, time.Now())
	if err == nil {
		err = a.Sign("tm", nil, time.Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	keys, err := cluster.LoadKeys(cluster.KeyFiles{CA: dir + "/ca.pem", Cert: dir + "/tm.pem", Key: dir + "/tm-key.pem", Secret: a.SecretFile()})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// A worker process reaches subtasks that a task manager runs itself, too.
func TestEncryptedToHost(t *testing.T) {
	keys, key := newKeys(t), Key{"j", 3, 0}
	var hosts [2]*Hub
	for i := range hosts {
		h, err := Listen(Options{Keys: keys})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		hosts[i] = h
	}
	near, far := dataflow.SubtaskID{Index: 0}, dataflow.SubtaskID{Index: 1}
	where := map[dataflow.SubtaskID]Peer{near: {"a", hosts[0].Address()}, far: {"b", hosts[1].Address()}}
	to := got{frames: make(chan byte, 1), failed: make(chan error, 4)}
	hosts[1].Open(key, where, far).Attach(to)
	link, err := lend(t, hosts[0], key).Open(key, where, near).Dial(far)
	if err != nil {
		t.Fatal(err)
	}
	link.Send([]byte{7})
	select {
	case c := <-to.frames:
		if c != 7 {
			t.Errorf("%d came, want 7", c)
		}
	case err := <-to.failed:
		t.Error(err)
	}
}

// Worker processes of two nodes have connections of their own, and get their rows as well where a host makes none. Whose connection ends without a word from others fails.
func TestDirect(t *testing.T) {
	for name, tt := range map[string]struct {
		listen          string
		sealed, refuses bool
		by              string // the connection that the worker has
	}{
		"on one machine":          {by: "unix"},
		"by a socket with a path": {listen: "unix:", by: "unix"},
		"by TCP":                  {listen: "tcp:127.0.0.1:0", by: "tcp"},
		"sealed":                  {sealed: true, by: "TLS on unix"},
		"sealed, by TCP":          {listen: "tcp:127.0.0.1:0", sealed: true, by: "TLS on tcp"},
		"refused":                 {refuses: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // each waits for the silence of a worker
			var keys *cluster.Keys
			if tt.sealed {
				keys = newKeys(t)
			}
			var hosts, workers [2]*Hub
			key := Key{"j", 3, 5}
			for i := range hosts {
				listen := tt.listen
				if listen == "unix:" {
					listen += t.TempDir() + "/rows"
				}
				h, err := Listen(Options{Listen: listen, Keys: keys})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = h.Close() })
				h.direct = !tt.refuses
				hosts[i], workers[i] = h, lend(t, h, key)
			}
			near, far := dataflow.SubtaskID{Index: 0}, dataflow.SubtaskID{Index: 1}
			where := map[dataflow.SubtaskID]Peer{near: {"a", hosts[0].Address()}, far: {"b", hosts[1].Address()}}
			sender, to := got{failed: make(chan error, 1)}, got{frames: make(chan byte, 1), failed: make(chan error, 1)}
			workers[1].Open(key, where, far).Attach(to)
			wire := workers[0].Open(key, where, near)
			wire.Attach(sender)
			link, err := wire.Dial(far)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 100 {
				link.Send(bytes.Repeat([]byte{byte(i)}, 1000))
			}
			for i := range 100_000 {
				if c := <-to.frames; int(c) != i/1000 {
					t.Fatalf("byte %d is %d", i, c)
				}
			}
			workers[1].mu.Lock()
			by := ""
			for c := range workers[1].inbound {
				if _, ok := c.(*tls.Conn); ok {
					by += "TLS on "
				}
				by += c.LocalAddr().Network()
			}
			workers[1].mu.Unlock()
			if by != tt.by {
				t.Errorf("the worker's own connections: %q, want %q", by, tt.by)
			}
			if tt.refuses {
				return
			}
			if err := workers[1].Close(); err != nil {
				t.Fatal(err)
			}
			var lost *LostError
			if err := <-sender.failed; !errors.As(err, &lost) || lost.Here.Node != "a" || lost.There.Node != "b" {
				t.Errorf("the sender heard %v", err)
			}
		})
	}
}
