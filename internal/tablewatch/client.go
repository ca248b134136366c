package tablewatch

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

// A Watcher holds what a process knows of the tables that its jobs follow.
type Watcher struct {
	clock clock.Clock

	mu     sync.Mutex
	tables map[string]*table // that have followers
}

// New returns a Watcher without tables.
func New(c clock.Clock) *Watcher { return &Watcher{clock: c, tables: map[string]*table{}} }

// A Client connects the readers and the committers of one attempt with the job manager.
type Client struct {
	w      *Watcher
	urgent chan struct{}

	interval  time.Duration // as in control.Notice; 0 before the first
	followers []*Follower
	lastID    int
	writes    []*write

	targets   progress.Targets
	targetsOf dataflow.Epoch
}

type write struct {
	table    string
	sink     dataflow.OperatorID
	version  func() int64
	sent     int64
	progress *progress.Report
}

// NewClient returns a Client for an attempt. It needs no closing.
func (w *Watcher) NewClient() *Client { return &Client{w: w, urgent: make(chan struct{}, 1)} }

type contextKey struct{}

// NewContext returns a context that carries c, which may be nil, to the connectors and operators of its attempt.
func NewContext(ctx context.Context, c *Client) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the Client of a context, or nil.
func FromContext(ctx context.Context) *Client {
	c, _ := ctx.Value(contextKey{}).(*Client)
	return c
}

// Announce tells the readers of a table of its newest version. version must not block. It is also called for every
// later report, which thus announces commits that were made in the background.
func (c *Client) Announce(table string, sink dataflow.OperatorID, version func() int64) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.signal()
	for _, w := range c.writes {
		if w.table == table && w.sink == sink {
			w.version = version
			return
		}
	}
	c.writes = append(c.writes, &write{table: table, sink: sink, version: version, sent: -1})
}

// Notice wakes the followers that a message of the job manager concerns.
func (c *Client) Notice(n control.Notice) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.interval = n.Interval
	for _, f := range c.followers {
		f.takeProgress(n)
		a, ok := n.Tables[f.read.Table]
		if !ok {
			continue
		}
		f.read.Heard = a
		if t := f.table; a.Version > t.newest {
			t.newest, t.polled = a.Version, c.w.clock.Monotonic() // the readers are about to look anyway
		}
		f.table.wake()
	}
}

// Urgent receives when Changes may have something to tell.
func (c *Client) Urgent() <-chan struct{} { return c.urgent }

func (c *Client) signal() {
	select {
	case c.urgent <- struct{}{}:
	default:
	}
}

// Report returns all tables of the attempt, or nil if it has none.
func (c *Client) Report() *control.Tables { return c.collect(true) }

// Changes returns the entries that should not wait for the next Report, or nil. There are none before the first Notice,
// because the job manager may not know the message.
func (c *Client) Changes() *control.Tables { return c.collect(false) }

func (c *Client) collect(all bool) *control.Tables {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	out := control.Tables{Noticed: c.interval != 0}
	if !all && !out.Noticed {
		return nil
	}
	for _, f := range c.followers {
		if all || f.unsent {
			out.Reads, f.unsent = append(out.Reads, f.read), false
		}
	}
	for _, w := range c.writes {
		if version := w.version(); all || version != w.sent {
			w.sent = version
			out.Writes = append(out.Writes, control.TableWrite{
				Table: w.table, Sink: w.sink, Version: version, Progress: w.progress,
			})
		}
	}
	if out.Reads == nil && out.Writes == nil {
		return nil
	}
	return &out
}
