package exchange

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// read is c.Read. Of a plain socket the scheduler is not told, as in writeNow: a batch takes long enough to
// copy that it would wake another thread for the processor, and this one would have to sleep for it afterwards.
func read(c net.Conn, b []byte) (n int, err error) {
	var socket syscall.RawConn
	switch plain := c.(type) {
	case *net.TCPConn:
		socket, _ = plain.SyscallConn() // c.Read says what is wrong
	case *net.UnixConn:
		socket, _ = plain.SyscallConn()
	}
	if socket == nil || len(b) == 0 {
		return c.Read(b)
	}
	var got uintptr
	var errno syscall.Errno
	err = socket.Read(func(fd uintptr) bool {
		for errno = syscall.EINTR; errno == syscall.EINTR; {
			got, _, errno = syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		}
		return errno != syscall.EAGAIN
	})
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, &net.OpError{Op: "read", Net: c.LocalAddr().Network(), Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError("read", errno)}
	case got == 0:
		return 0, io.EOF
	}
	return int(got), nil
}
