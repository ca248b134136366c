package conns

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const acceptAgain = 50 * time.Millisecond

// Accept is l.Accept, but outlasts a time in which the system has no files or memory for a connection.
func Accept(l net.Listener) (net.Conn, error) {
	for {
		c, err := l.Accept()
		switch errno, _ := errors.AsType[syscall.Errno](err); errno {
		case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM:
			_ = clock.Sleep(context.Background(), clock.Wall(), acceptAgain) // nobody cancels it
		default:
			return c, err
		}
	}
}
