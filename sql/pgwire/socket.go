package pgwire

import (
	"errors"
	"net"
	"os"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A socket carries the messages of a connection. It is where the connection waits for its client, and so where it
// gives up what others need. Answers are sent when no more requests are buffered, so a lookup takes one write.
type socket struct {
	net.Conn
	c *conn
}

func (s socket) Read(p []byte) (int, error) {
	if err := s.c.Flush(); err != nil {
		return 0, err
	}
	engine := &s.c.engine
	if engine.statement != nil { // COPY FROM STDIN
		return engine.awaitClient(s.Conn.Read, p)
	}
	if keep := engine.rest(); keep > 0 {
		if n, err := s.readWithin(keep, p); n > 0 || err != nil {
			return n, err
		}
		if err := engine.release(); err != nil {
			return 0, err
		}
	}
	return s.Conn.Read(p)
}

// readWithin returns neither bytes nor an error if the client stays silent.
func (s socket) readWithin(limit time.Duration, p []byte) (int, error) {
	if err := s.SetReadDeadline(clock.Wall().Now().Add(limit)); err != nil {
		return 0, err
	}
	n, err := s.Conn.Read(p)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}
	return n, s.SetReadDeadline(time.Time{})
}

func (s socket) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	s.c.pending = 0
	n, err := s.c.engine.awaitClient(s.Conn.Write, p)
	if err != nil {
		s.c.lost = err
	}
	return n, err
}
