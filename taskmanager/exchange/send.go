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

// This file is the send path of a connection. A subtask writes a message to the socket itself if it can do so without
// blocking. That saves waking the connection's goroutine, and the frames are still in the CPU cache. Otherwise the
// message is queued for that goroutine, which writes many with one system call.
//
// Invariants:
//   - send never blocks, because it runs in a subtask's turn.
//   - A message is written inline only while nothing is queued or partly written, so messages keep their order.
//   - The rest of a partly written message is written before anything else.

// Messages of at least inlineWriteBytes are written inline. A smaller one is too if it comes alone, as a credit does
// for which a sender may be waiting. Small messages that follow it within burstWindow are queued, to share system
// calls.
const (
	inlineWriteBytes = 8 << 10
	burstWindow      = 100 * time.Microsecond
)

// A connWriter is the state that the inline writers and the connection's goroutine share.
type connWriter struct {
	queued atomic.Int64 // messages in the peer's queue, or taken from it and not yet written

	mu        sync.Mutex      // held during a write; senders only try to lock it
	socket    syscall.RawConn // nil while disconnected, and with TLS
	head      []byte          // of the last message that was written inline
	unwritten net.Buffers     // the rest of that message, for which the socket had no room
	frames    []byte          // the buffer behind unwritten, to be freed
	lastSmall time.Duration   // monotonic time of the last small inline write
}

// send sends m after all earlier messages.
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
	// The empty message makes later ones queue up, and wakes the goroutine to write the rest. If the write failed, the
	// goroutine gets the same error.
	p.enqueue(message{})
}

// admitSmall reports whether a small message may be written inline now, and if so records the time. o.mu is held.
func (o *connWriter) admitSmall() bool {
	now := clock.Wall().Monotonic()
	if now-o.lastSmall < burstWindow {
		return false
	}
	o.lastSmall = now
	return true
}

// enqueue leaves m to the connection's goroutine.
func (p *peer) enqueue(m message) {
	p.queued.Add(1)
	p.out.Put(m)
}

// setConn enables inline writes if c is a plain socket.
func (o *connWriter) setConn(c net.Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if plain, ok := c.(syscall.Conn); ok {
		o.socket, _ = plain.SyscallConn() // on an error, all messages are queued
	}
}

// clearConn disables inline writes when the connection is closed.
func (o *connWriter) clearConn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.socket = nil
}

// flush writes queued messages, and may block. After an error queued stays above zero, which prevents further inline
// writes.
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

// appendHead appends the length prefix and the header of m.
func appendHead(b []byte, m message) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(m.head)+len(m.frames))), m.head...)
}

// writeNow writes as much of two non-empty slices as the socket has room for, and returns the number of bytes. The
// socket is non-blocking, so a raw system call is safe. A normal one would let Go's scheduler hand the processor to
// another thread meanwhile.
func writeNow(socket syscall.RawConn, head, rest []byte) (n int) {
	parts := [2]syscall.Iovec{{Base: &head[0]}, {Base: &rest[0]}}
	parts[0].SetLen(len(head))
	parts[1].SetLen(len(rest))
	_ = socket.Write(func(fd uintptr) bool { // an error counts as nothing written
		written, _, errno := syscall.RawSyscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&parts)), 2)
		if errno == 0 {
			n = int(written)
		}
		return true
	})
	return n
}
