package exchange

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// This file reads from sockets with raw system calls, as an optimization. Copying a batch out of the kernel takes long
// enough that, in a normal system call, Go's scheduler would hand the processor to another thread, and the reader would
// then have to wait to get one back.
//
// This is safe because the socket is non-blocking: when it has no data, the goroutine waits in Go's network poller as
// usual, and read deadlines still apply.

// read behaves like c.Read, and calls that for connections that are not plain sockets, such as TLS.
func read(c net.Conn, b []byte) (n int, err error) {
	var socket syscall.RawConn
	switch plain := c.(type) {
	case *net.TCPConn:
		socket, _ = plain.SyscallConn() // on an error, c.Read below reports it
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
		return errno != syscall.EAGAIN // false waits until the socket is readable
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
