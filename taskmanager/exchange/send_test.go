package exchange

import (
	"bytes"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/internal/queue"
)

// socketEnds returns a peer that is connected to a unix socket, and both ends of that.
func socketEnds(t *testing.T) (p *peer, here, there net.Conn) {
	t.Helper()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	var ends [2]net.Conn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "rows")
		if ends[i], err = net.FileConn(f); err != nil {
			t.Fatal(err)
		}
		f.Close()
		t.Cleanup(func() { ends[i].Close() })
	}
	p = &peer{out: queue.New[message]()}
	p.setConn(ends[0])
	t.Cleanup(p.clearConn)
	return p, ends[0], ends[1]
}

// filled returns a message of n bytes in a buffer that is used again, and what arrives of it.
func filled(n int, with byte) (m message, wire []byte) {
	m = message{head: []byte("head"), frames: append(frame.Buffer(n), bytes.Repeat([]byte{with}, n)...)}
	return m, slices.Concat(appendHead(nil, m), m.frames)
}

// Messages of all sizes arrive whole and in order, though their buffers are filled again as soon as they are free and
// the receiver is behind.
func TestFramesArriveWhole(t *testing.T) {
	p, here, there := socketEnds(t)
	r, got := rand.New(rand.NewPCG(1, 2)), make(chan []byte, 8)
	go func() {
		_ = readMessages(there, func(b []byte) error { got <- bytes.Clone(b); return nil }) // it ends with the test
		close(got)
	}()
	for round := range 40 {
		var want [][]byte
		for i := range 1 + r.IntN(cap(got)) {
			m, wire := filled(1+r.IntN(1<<(8+r.IntN(13))), byte(round*8+i))
			p.send(m)
			want = append(want, wire[4:])
		}
		if err := p.flush(here, p.out.Take()); err != nil {
			t.Fatal(err)
		}
		for i := range want {
			if !bytes.Equal(<-got, want[i]) {
				t.Fatalf("round %d, message %d: other bytes arrived than were sent", round, i)
			}
		}
	}
}

// A receiver that is gone is an error of the connection, not the end of the process.
func TestSendingToClosedSocketFails(t *testing.T) {
	p, here, there := socketEnds(t)
	there.Close()
	m, _ := filled(2*inlineWriteBytes, 'a')
	p.send(m)
	if err := p.flush(here, p.out.Take()); err == nil {
		t.Error("no error")
	}
}
