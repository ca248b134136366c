package exchange

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// TCP notices only after minutes that a network drops packets. So both ends of a
// connection say something every quarter of its silence: the sender an empty message, the
// receiver a byte. Who hears nothing for that long takes the other for gone.
//
// Any byte counts as heard, and only the time spent waiting for one is measured: a row that
// takes long to arrive is waited for, and so is a receiver that takes long with what it has.

// defaultTimeout holds until SetSilence.
const defaultTimeout = 4 * time.Second

// An timeoutConn is a connection on which a Read fails that waits too long.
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

// sendHeartbeats writes b every quarter of the silence until that fails or done is closed.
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
