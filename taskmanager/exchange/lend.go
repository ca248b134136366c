package exchange

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/actors/frame"
)

// Much of what a write to a unix socket costs is that the kernel clears pages and copies into them. So large frames
// are lent to it: their pages go through a pipe into the socket, and the receiver reads them from the sender's memory.
// TCP cannot have them so, for on the loopback interface nothing tells its sender when they were read.
const (
	lendFrom  = 32 << 10 // bytes of frames; for fewer the system calls cost more than the copy
	pipeBytes = 512 << 10
)

// A lender writes messages to one unix socket, one after the other. Its calls do not block.
//
// Invariant: memory that was lent is not written to before the receiver has read it.
type lender struct {
	pipe  [2]int // its read end and write end, if open
	open  bool
	ended bool // the system has refused, or the connection is over

	piped int    // bytes of the message in hand that are in the pipe
	rest  []byte // and those that are not there yet
	sent  int64  // bytes that went into the socket
	loans []loan // the oldest first
}

// A loan is the frames of a message.
type loan struct {
	frames []byte
	end    int64 // lender.sent behind its last byte
}

// wholePages reports whether the memory of b shares no page with other things.
func wholePages(b []byte) bool {
	return (uintptr(unsafe.Pointer(unsafe.SliceData(b)))|uintptr(cap(b)))%uintptr(os.Getpagesize()) == 0
}

// take begins a message, or reports that it has to be copied. It is called when the one before is written.
func (l *lender) take(head, frames []byte) bool {
	if l.ended || len(frames) < lendFrom || !wholePages(frames) {
		return false
	}
	if !l.open && !l.openPipe() {
		l.close()
		return false
	}
	// An empty pipe takes so few bytes whole.
	if _, _, err := syscall.RawSyscall(unix.SYS_WRITE, uintptr(l.pipe[1]), uintptr(unsafe.Pointer(&head[0])), uintptr(len(head))); err != 0 {
		l.close()
		return false
	}
	l.piped, l.rest = len(head), frames
	l.loans = append(l.loans, loan{frames, l.sent + int64(len(head)+len(frames))})
	return true
}

// openPipe reports whether there is a pipe, and the system lets pages into it: some containers do not.
func (l *lender) openPipe() bool {
	if l.open = unix.Pipe2(l.pipe[:], unix.O_CLOEXEC|unix.O_NONBLOCK) == nil; !l.open {
		return false
	}
	trial := []byte{0}
	if _, err := unix.FcntlInt(uintptr(l.pipe[1]), unix.F_SETPIPE_SZ, pipeBytes); err != nil {
		return false
	}
	if _, err := lendPages(l.pipe[1], trial); err != 0 {
		return false
	}
	_, err := unix.Read(l.pipe[0], trial)
	return err == nil
}

// begun reports whether a message is in hand.
func (l *lender) begun() bool { return l.piped+len(l.rest) > 0 }

// push writes the message in hand. It returns EAGAIN if the socket has no room for all of it.
func (l *lender) push(socket uintptr) syscall.Errno {
	for l.begun() {
		if len(l.rest) > 0 {
			n, err := lendPages(l.pipe[1], l.rest)
			if err == syscall.EINTR {
				continue
			} else if err != 0 && err != syscall.EAGAIN {
				return err
			}
			l.piped, l.rest = l.piped+n, l.rest[n:]
		}
		n, _, err := syscall.RawSyscall6(unix.SYS_SPLICE, uintptr(l.pipe[0]), 0, socket, 0, uintptr(l.piped), unix.SPLICE_F_NONBLOCK)
		if err == syscall.EINTR {
			continue
		} else if err != 0 {
			return err
		}
		l.piped, l.sent = l.piped-int(n), l.sent+int64(n)
	}
	return 0
}

// lendPages puts as much of b into a pipe as that has room for.
func lendPages(pipe int, b []byte) (int, syscall.Errno) {
	part := syscall.Iovec{Base: &b[0]}
	part.SetLen(len(b))
	n, _, err := syscall.RawSyscall6(unix.SYS_VMSPLICE, uintptr(pipe), uintptr(unsafe.Pointer(&part)), 1, unix.SPLICE_F_NONBLOCK, 0, 0)
	if err != 0 {
		return 0, err
	}
	return int(n), 0
}

// collect frees the frames that were read. What a socket says is unread has the kernel's own bytes in it, and those
// of messages that were copied: it is never too little.
func (l *lender) collect(socket uintptr) {
	if len(l.loans) == 0 {
		return
	}
	var unread int32
	if _, _, err := syscall.RawSyscall(unix.SYS_IOCTL, socket, unix.SIOCOUTQ, uintptr(unsafe.Pointer(&unread))); err != 0 {
		if !l.begun() {
			l.close()
		}
		return
	}
	for len(l.loans) > 0 && l.loans[0].end <= l.sent-int64(unread) {
		frame.Free(l.loans[0].frames)
		l.loans[0], l.loans = loan{}, l.loans[1:]
	}
}

// close ends the lending. The receiver may read on, however much later: the pages that it has yet to read are left to
// the kernel, and who uses their addresses next gets others.
func (l *lender) close() {
	if l == nil {
		return
	}
	if l.open {
		_, _ = unix.Close(l.pipe[0]), unix.Close(l.pipe[1]) // nothing is lost with them
	}
	for _, lent := range l.loans {
		_ = unix.Madvise(lent.frames[:cap(lent.frames)], unix.MADV_DONTNEED) // else the receiver finds a wrong checksum, at worst
	}
	*l = lender{ended: true}
}
