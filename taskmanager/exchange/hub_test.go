package exchange_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// heap takes what is delivered: numbers of 8 bytes, of several senders.
type heap struct {
	mu     sync.Mutex
	last   map[uint32]uint32 // newest number by sender
	count  int
	gap    error
	more   chan struct{}
	failed chan error
}

func newHeap() *heap {
	return &heap{last: map[uint32]uint32{}, more: make(chan struct{}, 1), failed: make(chan error, 16)}
}

func (h *heap) Deliver(b []byte) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(b) == 0 || len(b)%8 != 0 {
		return fmt.Errorf("%d bytes", len(b))
	}
	for ; len(b) > 0; b = b[8:] {
		from, n := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:])
		if n != h.last[from]+1 && h.gap == nil {
			h.gap = fmt.Errorf("%d came after %d from sender %d", n, h.last[from], from)
		}
		h.last[from] = n
		h.count++
	}
	select {
	case h.more <- struct{}{}:
	default:
	}
	return nil
}

func (h *heap) Fail(_ dataflow.SubtaskID, err error) { h.failed <- err }

func (h *heap) wait(t *testing.T, n int) {
	t.Helper()
	for {
		h.mu.Lock()
		count, gap := h.count, h.gap
		h.mu.Unlock()
		if gap != nil {
			t.Fatal(gap)
		}
		if count == n {
			return
		}
		select {
		case <-h.more:
		case <-time.After(time.Minute):
			t.Fatalf("%d of %d numbers came", count, n)
		}
	}
}

func hub(t *testing.T, listen string) *exchange.Hub {
	t.Helper()
	h, err := exchange.Listen(exchange.Options{Listen: listen})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() }) // some are closed by their test
	return h
}

func numbers(sender, from, n int) (b []byte) {
	for i := range n {
		b = binary.LittleEndian.AppendUint32(b, uint32(sender))
		b = binary.LittleEndian.AppendUint32(b, uint32(from+i+1))
	}
	return b
}

var near, far = dataflow.SubtaskID{Chain: "near"}, dataflow.SubtaskID{Chain: "far"}

// places says that near runs here and far there.
func places(here, there *exchange.Hub) map[dataflow.SubtaskID]exchange.Peer {
	return map[dataflow.SubtaskID]exchange.Peer{near: {Node: "a.1", Address: here.Address()}, far: {Node: "b.2", Address: there.Address()}}
}

// Frames of many subtasks and two jobs arrive over one connection, each subtask's in
// order and each job's with its own attempt; others go nowhere.
func TestFramesArriveInOrder(t *testing.T) {
	for _, listen := range []string{"", "unix:" + t.TempDir() + "/rows"} {
		here, there := hub(t, ""), hub(t, listen)
		where := places(here, there)
		const senders, turns, each = 6, 200, 20
		var heaps []*heap
		for j, key := range []exchange.Key{{Job: "one", Attempt: 3}, {Job: "two", Attempt: 3}} {
			to := newHeap()
			heaps = append(heaps, to)
			there.Open(key, where, far).Attach(to)
			wire := here.Open(key, where, near)
			link, err := wire.Dial(far)
			if err != nil {
				t.Fatal(err)
			}
			old, err := here.Open(exchange.Key{Job: key.Job, Attempt: 2}, where, far).Dial(far)
			if err != nil {
				t.Fatal(err)
			}
			old.Send([]byte("nobody asks for this"))
			for s := range senders {
				go func() {
					for i := range turns {
						link.Send(numbers(j*senders+s, i*each, each))
					}
				}()
			}
		}
		for _, h := range heaps {
			h.wait(t, senders*turns*each)
		}
		if _, err := here.Open(exchange.Key{Job: "one", Attempt: 4}, where, far).Dial(dataflow.SubtaskID{Chain: "else"}); err == nil {
			t.Error("a subtask that runs nowhere was dialled")
		}
	}
}

// Large messages are written by who sends them. They stay whole and in order among small ones and those
// of others, also where the socket is full in the middle of one.
func TestLargeMessagesKeepTheirOrder(t *testing.T) {
	for _, listen := range []string{"", "unix:" + t.TempDir() + "/rows"} {
		here, there := hub(t, ""), hub(t, listen)
		where, key, to := places(here, there), exchange.Key{Job: "one", Attempt: 1}, newHeap()
		there.Open(key, where, far).Attach(to)
		link, err := here.Open(key, where, near).Dial(far)
		if err != nil {
			t.Fatal(err)
		}
		var sent [3]int
		for round := range 6 {
			to.mu.Lock() // nothing is read meanwhile
			var wg sync.WaitGroup
			for s := range sent[:1+round%len(sent)] {
				wg.Go(func() {
					for _, n := range []int{2000, 30_000, 800_000 / (1 + round%len(sent)), 3, 2000, 1} {
						link.Send(numbers(s, sent[s], n))
						sent[s] += n
					}
				})
			}
			wg.Wait()
			to.mu.Unlock()
			to.wait(t, sent[0]+sent[1]+sent[2])
		}
	}
}

// Whoever used a connection hears that it is lost: the sender, the receiver, and who
// dialled in vain.
func TestLostConnectionFailsAttempts(t *testing.T) {
	here, there := hub(t, ""), hub(t, "")
	where := places(here, there)
	key, sender, other := exchange.Key{Job: "one", Attempt: 1}, newHeap(), newHeap()
	wire := here.Open(key, where, near)
	wire.Attach(sender)
	here.Open(exchange.Key{Job: "alone", Attempt: 1}, map[dataflow.SubtaskID]exchange.Peer{near: {Address: here.Address()}}, near).Attach(other)
	link, err := wire.Dial(far)
	if err != nil {
		t.Fatal(err)
	}
	to := newHeap()
	there.Open(key, where, far).Attach(to)
	link.Send(numbers(0, 0, 1))
	to.wait(t, 1)
	if err := there.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-sender.failed; !strings.Contains(err.Error(), there.Address()) {
		t.Errorf("the sender heard %v", err)
	}
	next := here.Open(exchange.Key{Job: "one", Attempt: 2}, where, near)
	late := newHeap()
	if _, err := next.Dial(far); err != nil {
		t.Fatal(err)
	}
	next.Attach(late) // perhaps after the connection failed
	if err := <-late.failed; err == nil {
		t.Error("nobody heard that there is nobody to talk to")
	}
	if len(other.failed) > 0 {
		t.Errorf("an attempt that runs here alone heard %v", <-other.failed)
	}
}

// A network that drops packets without a word fails the attempts at both ends, with the
// names of both.
func TestDeadLinkFailsAttempts(t *testing.T) {
	t.Parallel() // it waits for the default silence, because a short one could end before the first message
	here, there := hub(t, ""), hub(t, "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var dead atomic.Bool
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			d, err := net.Dial("tcp", there.Address())
			if err != nil {
				return
			}
			go swallow(c, d, &dead)
			go swallow(d, c, &dead)
		}
	}()
	where, key, sender, to := places(here, there), exchange.Key{Job: "one", Attempt: 1}, newHeap(), newHeap()
	wire := here.Open(key, where, near)
	wire.Attach(sender)
	there.Open(key, places(here, there), far).Attach(to)
	where[far] = exchange.Peer{Node: "b.2", Address: l.Addr().String()}
	link, err := wire.Dial(far)
	if err != nil {
		t.Fatal(err)
	}
	link.Send(numbers(0, 0, 1))
	to.wait(t, 1)
	dead.Store(true)
	for _, h := range []*heap{sender, to} {
		if err := <-h.failed; !strings.Contains(err.Error(), "a.1 (") || !strings.Contains(err.Error(), "b.2 (") ||
			!strings.Contains(err.Error(), "nothing was heard for 4s") {
			t.Errorf("an end heard %v", err)
		}
	}
}

// swallow carries bytes until dead, and then takes them for itself.
func swallow(from, to net.Conn, dead *atomic.Bool) {
	b := make([]byte, 4<<10)
	for {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		if !dead.Load() {
			_, _ = to.Write(b[:n]) // it ends with the test
		}
	}
}

func TestListenRefuses(t *testing.T) {
	for listen, want := range map[string]string{"0.0.0.0:0": "weir ca", "192.0.2.1:99": "weir ca", "here": "HOST:PORT"} {
		if h, err := exchange.Listen(exchange.Options{Listen: listen}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, %v, want %q", listen, h, err, want)
		}
	}
	h := hub(t, "")
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Open(exchange.Key{}, map[dataflow.SubtaskID]exchange.Peer{{}: {Address: "127.0.0.1:1"}}, dataflow.SubtaskID{}).Dial(dataflow.SubtaskID{}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a closed hub dialled: %v", err)
	}
}
