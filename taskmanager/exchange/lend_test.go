package exchange

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/internal/queue"
	"github.com/weirstream/weir/internal/testenv"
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
	p.connected(ends[0])
	t.Cleanup(p.disconnected)
	if !p.lender.openPipe() {
		testenv.NotApplicable(t, "this system lends no pages to a pipe")
	}
	return p, ends[0], ends[1]
}

// filled returns a message of n bytes in a buffer that is used again, and what arrives of it.
func filled(n int, with byte) (m message, wire []byte) {
	m = message{head: []byte("head"), frames: append(frame.Buffer(n), bytes.Repeat([]byte{with}, n)...)}
	return m, slices.Concat(appendHead(nil, m), m.frames)
}

// Lent and copied messages arrive whole and in order, though their buffers are filled again as soon as they are free and
// the receiver is behind.
func TestLentFramesArriveWhole(t *testing.T) {
	p, here, there := socketEnds(t)
	r, got, all := rand.New(rand.NewPCG(1, 2)), make(chan []byte, 8), 0
	go func() {
		_ = messages(there, func(b []byte) error { got <- bytes.Clone(b); return nil }) // it ends with the test
		close(got)
	}()
	for round := range 40 {
		var want [][]byte
		for i := range 1 + r.IntN(cap(got)) {
			m, wire := filled(1+r.IntN(1<<(8+r.IntN(13))), byte(round*8+i))
			p.send(m)
			want, all = append(want, wire[4:]), all+len(wire)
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
	if err := p.flush(here, nil); err != nil || p.lender.sent < int64(all/4) {
		t.Errorf("%d of %d bytes were lent; %v", p.lender.sent, all, err)
	}
}

// Frames are lent until their last byte is read.
func TestFramesAreLentUntilRead(t *testing.T) {
	p, here, there := socketEnds(t)
	m, wire := filled(2*lendFrom, 'a')
	p.send(m)
	for _, step := range []struct{ read, lent int }{{0, 1}, {len(wire) - 1, 1}, {1, 0}} {
		if _, err := io.ReadFull(there, make([]byte, step.read)); err != nil {
			t.Fatal(err)
		}
		if err := p.flush(here, p.out.Take()); err != nil || len(p.lender.loans) != step.lent {
			t.Fatalf("after %d more bytes were read %d messages are lent, want %d; %v", step.read, len(p.lender.loans), step.lent, err)
		}
	}
}

// A receiver reads what was sent after the sender has ended the connection and has other uses for its memory.
// The control forgets the loans, and the receiver does read that memory.
func TestLentFramesOutliveTheConnection(t *testing.T) {
	for _, control := range []bool{false, true} {
		p, here, there := socketEnds(t)
		m, want := filled(2*lendFrom, 'a')
		if p.send(m); control {
			p.lender.loans = nil
		}
		here.Close()
		p.disconnected()
		copy(m.frames, bytes.Repeat([]byte{'b'}, len(m.frames)))
		if got, err := io.ReadAll(there); err != nil || bytes.Equal(got, want) == control {
			t.Errorf("control %v: %d of %d bytes are as they were sent; %v", control, bytes.Count(got, []byte{'a'})-1, len(m.frames), err)
		}
	}
}

// Where pages cannot be lent they are copied.
func TestFramesAreCopiedWithoutALender(t *testing.T) {
	p, here, there := socketEnds(t)
	p.lender.close()
	m, want := filled(2*lendFrom, 'a')
	p.send(m)
	if err := p.flush(here, p.out.Take()); err != nil {
		t.Fatal(err)
	}
	here.Close()
	if got, err := io.ReadAll(there); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes came; %v", len(got), len(want), err)
	}
}

// A receiver that is gone is an error of the connection, not the end of the process.
func TestLendingToNobodyFails(t *testing.T) {
	p, here, there := socketEnds(t)
	there.Close()
	m, _ := filled(2*lendFrom, 'a')
	p.send(m)
	if err := p.flush(here, p.out.Take()); err == nil {
		t.Error("no error")
	}
}
