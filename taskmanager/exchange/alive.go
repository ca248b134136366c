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

// defaultSilence holds until SetSilence.
const defaultSilence = 4 * time.Second

// An ear is a connection on which a Read fails that waits too long.
type ear struct {
	net.Conn
	silence time.Duration
	clock   clock.Clock
}

func (e ear) Read(b []byte) (int, error) {
	if err := e.SetReadDeadline(e.clock.Now().Add(e.silence)); err != nil {
		return 0, err
	}
	n, err := read(e.Conn, b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("nothing was heard for %v: the network between them drops packets, or one of them stands still", e.silence)
	}
	return n, err
}

// beat writes b every quarter of the silence until that fails or done is closed.
func (e ear) beat(b []byte, done <-chan struct{}) {
	t := time.NewTicker(e.silence / 4)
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
