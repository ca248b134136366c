package pgwire

import (
	"context"
	"net"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/internal/clock"
)

// hangUpInterval is how often a statement looks for its client. A shorter statement finishes without it.
const hangUpInterval = time.Second

var errClientLeft = faultf("08006", "the client left while its statement ran")

// watchClient cancels a statement when its client has gone.
func watchClient(statement context.Context, cancel context.CancelCauseFunc, n net.Conn) {
	for clock.Sleep(statement, clock.Wall(), hangUpInterval) == nil {
		if hungUp(n) {
			cancel(errClientLeft)
		}
	}
}

// hungUp reports whether the peer has closed a connection, or keep-alive has found it dead. It reads nothing, so it
// also works below TLS and behind unread messages.
func hungUp(n net.Conn) (gone bool) {
	system, ok := n.(syscall.Conn)
	if !ok {
		return false
	}
	events := int16(unix.POLLHUP)
	if runtime.GOOS == "linux" {
		events = 0x2000 // POLLRDHUP, which other systems do not define
	}
	raw, err := system.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, 0)
			gone = err == nil && ready > 0
		})
	}
	return gone || err != nil
}
