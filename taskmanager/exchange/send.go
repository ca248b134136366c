package exchange

import (
	"encoding/binary"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/internal/clock"
)

// inlineWriteBytes is the size from which a message is written by who sends it. Its frames are still in that
// processor's cache then, and no goroutine is woken for it. So is a smaller one that comes alone, as credit does, for
// which a sender may be waiting. Those that follow one within burst share the system calls of the peer's goroutine.
const (
	inlineWriteBytes = 8 << 10
	burstWindow      = 100 * time.Microsecond
)

// An connWriter is a peer's connection, for all who write to it.
//
// Invariants:
//   - a message is written at once only while none is queued or begun, so none overtakes;
//   - what is left of a message that was begun is written before anything else.
type connWriter struct {
	queued atomic.Int64 // messages that were put to the peer's queue and are not written

	mu        sync.Mutex      // held by who writes; senders only try it
	socket    syscall.RawConn // nil: not connected, or encrypted
	head      []byte          // of the last message that was written at once
	unwritten net.Buffers     // what the socket had no room for
	frames    []byte          // the memory of begun
	lastSmall time.Duration   // when the last small one was, monotonic
}

// send sends m behind all that was sent before. It never blocks.
func (p *peer) send(m message) {
	if len(m.frames) == 0 || !p.mu.TryLock() {
		p.enqueue(m)
		return
	}
	defer p.mu.Unlock()
	if p.socket == nil || p.queued.Load() > 0 || len(m.frames) < inlineWriteBytes && !p.admitSmall() {
		p.enqueue(m)
		return
	}
	p.head = appendHead(p.head[:0], m)
	n := writeNow(p.socket, p.head, m.frames)
	if n == len(p.head)+len(m.frames) {
		frame.Free(m.frames)
		return
	}
	p.unwritten, p.frames = net.Buffers{p.head[min(n, len(p.head)):], m.frames[max(0, n-len(p.head)):]}, m.frames
	p.enqueue(message{}) // wakes the goroutine, which also meets the error, if there was one
}

// admitSmall reports whether no small message was written at once just before. o.mu is held.
func (o *connWriter) admitSmall() bool {
	now := clock.Wall().Monotonic()
	if now-o.lastSmall < burstWindow {
		return false
	}
	o.lastSmall = now
	return true
}

// enqueue leaves m to the peer's goroutine.
func (p *peer) enqueue(m message) {
	p.queued.Add(1)
	p.out.Put(m)
}

// setConn lets senders write to c, if that is a plain socket.
func (o *connWriter) setConn(c net.Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if plain, ok := c.(syscall.Conn); ok {
		o.socket, _ = plain.SyscallConn() // without it all is queued
	}
}

// clearConn is called when the connection is closed.
func (o *connWriter) clearConn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.socket = nil
}

// flush writes messages that were queued, and waits for room. After an error nothing is written at once any more.
func (o *connWriter) flush(c net.Conn, all []message) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unwritten != nil {
		if _, err := o.unwritten.WriteTo(c); err != nil {
			return err
		}
		frame.Free(o.frames)
		o.unwritten, o.frames = nil, nil
	}
	if err := writeMessages(c, all, appendHead); err != nil {
		return err
	}
	o.queued.Add(-int64(len(all)))
	return nil
}

// appendHead appends what comes before the frames of m.
func appendHead(b []byte, m message) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(m.head)+len(m.frames))), m.head...)
}

// writeNow writes as much of two slices, which are not empty, as the socket has room for. The call cannot block, so the
// scheduler is not told of it: that would hand the processor to another thread meanwhile.
func writeNow(socket syscall.RawConn, head, rest []byte) (n int) {
	parts := [2]syscall.Iovec{{Base: &head[0]}, {Base: &rest[0]}}
	parts[0].SetLen(len(head))
	parts[1].SetLen(len(rest))
	_ = socket.Write(func(fd uintptr) bool { // an error is nothing written
		written, _, errno := syscall.RawSyscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&parts)), 2)
		if errno == 0 {
			n = int(written)
		}
		return true
	})
	return n
}
