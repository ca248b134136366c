package remote

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/retry"
)

// A task manager's lease ends before its job manager takes it for over, whatever the network loses or holds back:
//
//   - the task manager sends stamps of its own clock, and counts from the newest that came back;
//   - the job manager counts from when it last heard the task manager, which is later.

// stampMark begins a line with a stamp, in nanoseconds.
const stampMark = '@'

func stampLine(at time.Duration) []byte { return fmt.Appendf(nil, "%c%d\n", stampMark, int64(at)) }

func stampOf(line []byte) (time.Duration, error) {
	n, err := strconv.ParseInt(string(bytes.TrimSpace(line[1:])), 10, 64)
	return time.Duration(n), err
}

// hear does for the lease what follows from a line.
func (c *conn) hear(line []byte) error {
	now := c.clock.Monotonic()
	c.heard.Store(int64(now))
	switch {
	case line[0] != stampMark:
	case c.renew != nil:
		sent, err := stampOf(line)
		if err != nil {
			return err
		}
		c.renew(sent)
	default:
		select {
		case <-c.echo: // an older one has not left yet
		default:
		}
		c.echo <- line
	}
	return nil
}

// outlast returns when a member whose connection broke runs nothing any more: its lease is over, or its process has
// ended. It returns, too, when another has its place.
func (m *Members) outlast(x *member) {
	if failpoint.Off(failpoint.Lease) {
		return
	}
	ctx, cancel := context.WithCancel(m.ctx)
	defer cancel()
	over := m.opts.Clock.AfterFunc(time.Duration(x.conn.heard.Load())+m.opts.Lease-m.opts.Clock.Monotonic(), cancel)
	defer over.Stop()
	loop := retry.Policy{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}.Start(m.opts.Clock)
	for m.has(x) && !m.opts.Ended(ctx, x.Member) {
		if loop.Wait(ctx) != nil {
			return
		}
	}
}

func (m *Members) has(x *member) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all[x.Node] == x
}

// hold makes a connection renew the lease. asked is when the task manager said hello on it.
func (m *Membership) hold(c *conn, asked time.Duration) {
	c.stamps = true
	c.renew = func(from time.Duration) {
		m.until = from + c.lease
		m.worker.Renew(m.left())
	}
	c.left = m.left
	c.renew(asked)
}
