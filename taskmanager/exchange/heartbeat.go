package exchange

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// This file detects dead connections. TCP takes minutes to notice that a network drops packets, so both ends send a
// heartbeat every quarter of the timeout: the sender an empty message, and the receiver one byte. An end that receives
// nothing for the whole timeout considers the connection lost.
//
// Any byte counts as a sign of life, and only the time spent waiting in Read is measured. A large row that arrives
// slowly, or a receiver that is slow to process its input, therefore never causes a timeout.

// defaultTimeout applies until SetHeartbeatTimeout is called.
const defaultTimeout = 4 * time.Second

// A timeoutConn is a connection whose Read fails when no byte arrives within the timeout.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
	clock   clock.Clock
}

func (e timeoutConn) Read(b []byte) (int, error) {
	if err := e.SetReadDeadline(e.clock.Now().Add(e.timeout)); err != nil {
		return 0, err
	}
	n, err := read(e.Conn, b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("nothing was heard for %v: the network between them drops packets, or one of them stands still", e.timeout)
	}
	return n, err
}

// sendHeartbeats writes b every quarter of the timeout, until a write fails or done is closed.
func (e timeoutConn) sendHeartbeats(b []byte, done <-chan struct{}) {
	t := time.NewTicker(e.timeout / 4)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if _, err := e.Write(b); err != nil {
				return
			}
		case <-done:
			return
		}
	}
}
