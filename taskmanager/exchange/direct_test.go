package exchange

import (
	"bytes"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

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
	h.Lend(from, ends[0])
	w := Through(ends[1], true, nil)
	t.Cleanup(func() { _ = w.Close() }) // a test may have closed it
	return w
}

// Worker processes of two nodes have connections of their own, and get their rows as well where a host makes none. Whose connection ends without a word from others fails.
func TestDirect(t *testing.T) {
	for name, refuses := range map[string]bool{"connected": false, "refused": true} {
		t.Run(name, func(t *testing.T) {
			var hosts, workers [2]*Hub
			key := Key{"j", 3, 5}
			for i := range hosts {
				h, err := Listen(Options{Listen: "unix:" + t.TempDir() + "/rows"})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = h.Close() })
				h.SetSilence(2 * time.Second)
				h.direct = !refuses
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
			direct := len(workers[1].in)
			workers[1].mu.Unlock()
			if want := map[bool]int{false: 1, true: 0}[refuses]; direct != want {
				t.Errorf("the worker has %d connections of its own, want %d", direct, want)
			}
			if refuses {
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
