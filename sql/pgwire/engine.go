package pgwire

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/journal"
)

const (
	// keepIdle is how long an idle connection keeps its DuckDB, with the tables that it has read.
	keepIdle = time.Minute
	// keepIdleCrowded replaces it while there are more than enginesPerSlot DuckDBs for each of Server.Queries.
	keepIdleCrowded = time.Second
	enginesPerSlot  = 4
	// maxStall is how long a statement keeps its slot while it waits for its client.
	maxStall = time.Second
)

// A lane admits a number of statements at a time, in the order of their arrival. A send takes a slot.
type lane chan struct{}

// A scheduler bounds what the DuckDBs of a server take.
type scheduler struct {
	heavy   lane
	light   lane // for statements that read no table, so that a busy server can be inspected and its queries cancelled
	engines atomic.Int64
}

func (s *scheduler) crowded() bool { return s.engines.Load() > int64(enginesPerSlot*cap(s.heavy)) }

// An engine decides when one connection may use its DuckDB, and how long it keeps it. The connection's goroutine owns
// it. A slot lasts until the connection waits for its client, so Parse, Describe and Execute queue once.
type engine struct {
	c         *conn
	scheduler *scheduler
	slot      lane            // in which it has one, or nil
	statement context.Context // of what was admitted and still runs, or nil
	counted   atomic.Bool     // in scheduler.engines; pg_stat_activity reads it
}

// laneOf returns where a request queues.
func (e *engine) laneOf(r request) lane {
	switch syntax.Verb(r.text) {
	case "SHOW", "CANCEL":
		return e.scheduler.light
	case "SELECT":
		if !newRewriter(e.c, r).readsTables() {
			return e.scheduler.light
		}
	}
	return e.scheduler.heavy
}

// readsTables reports whether a query reads anything but PostgreSQL's catalog.
func (w *rewriter) readsTables() bool {
	for i, table := range w.table {
		if table && !w.is(i, "(", "select") && w.relation(i) == "" {
			return true
		}
	}
	return false
}

// admit waits until a statement of conn.during may use DuckDB. From now on, it ends if its client leaves.
func (e *engine) admit(ctx context.Context, l lane) error {
	if e.statement == nil {
		e.statement = ctx
		go watchClient(ctx, e.c.running, e.c.peer)
	}
	if e.slot == l {
		return nil
	}
	e.leave()
	if len(l) == cap(l) && e.scheduler.crowded() {
		if err := e.release(); err != nil {
			return err
		}
	}
	return e.enter(l)
}

func (e *engine) enter(l lane) error {
	ctx := e.statement
	if limit := e.c.sql.Timeout(); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, journal.TimedOut(limit))
		defer cancel()
	}
	e.c.activity.queued.Store(len(l) == cap(l))
	defer e.c.activity.queued.Store(false)
	select {
	case l <- struct{}{}:
		e.slot = l
		e.count(true)
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (e *engine) leave() {
	if e.slot != nil {
		<-e.slot
		e.slot = nil
	}
}

// awaitClient reads or writes. If that stalls, the statement gives up its slot and queues again afterwards. Otherwise,
// programs that query on one connection for each row of another could deadlock.
func (e *engine) awaitClient(transfer func([]byte) (int, error), p []byte) (int, error) {
	l := e.slot
	if l == nil {
		return transfer(p)
	}
	stall := clock.Wall().AfterFunc(maxStall, func() { <-l })
	n, err := transfer(p)
	if stall.Stop() {
		return n, err
	}
	e.slot = nil
	if err == nil && e.statement != nil {
		_ = e.enter(l) // it fails only if the statement is cancelled or has timed out, which the session notices
	}
	return n, err
}

// rest is called between statements. It returns after how long to call release, or 0.
func (e *engine) rest() time.Duration {
	if e.c.sql == nil {
		return 0
	}
	e.leave()
	e.count(e.c.sql.Started())
	switch {
	case !e.c.sql.Releasable():
		return 0
	case e.scheduler.crowded():
		return keepIdleCrowded
	}
	return keepIdle
}

// release closes the connection's DuckDB, unless the client would miss something in it.
func (e *engine) release() error {
	if !e.c.sql.Releasable() {
		return nil
	}
	defer e.count(false)
	e.c.catalog.created = nil
	return e.c.sql.Release()
}

func (e *engine) count(started bool) {
	switch was := e.counted.Swap(started); {
	case started && !was:
		e.scheduler.engines.Add(1)
	case was && !started:
		e.scheduler.engines.Add(-1)
	}
}

func (e *engine) close() {
	e.leave()
	e.count(false)
}
