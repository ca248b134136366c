package tablewatch

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/progress"
)

const (
	// ShortestPause and LongestPause bound the time between two polls of a table.
	ShortestPause, LongestPause = time.Second, time.Minute

	onDemandPause = 10 * time.Second // takes the place of the interval of a job that has none
	verifyLocal   = 5 * time.Second  // between two polls of a folder that verify it; elsewhere LongestPause
	pollTimeout   = 30 * time.Second
)

// A table is what the followers of one table share. Its times are monotonic.
type table struct {
	followers int
	newest    int64
	failures  int // of polls

	polled, verified time.Duration
	found            time.Duration // when a poll last found a version, or the first follower came

	changed chan struct{} // closed and replaced to wake the followers
}

func (t *table) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// FollowOptions describes a reader of a table. Table and Poll are required.
type FollowOptions struct {
	Table string // the key under which its writers announce it
	// Poll returns a version later than after if there is one, and otherwise after. With verify, it also fails if the
	// table was dropped or replaced, which may take a second request.
	Poll  func(ctx context.Context, after int64, verify bool) (int64, error)
	Local bool // polls are free, so they do not back off
	// Source is the operator that calls Reached. It is empty for a reader whose progress calls for no checkpoint.
	Source dataflow.OperatorID
}

// A Follower waits for the versions of a table on behalf of one reader.
type Follower struct {
	client *Client
	opts   FollowOptions
	table  *table

	read   control.TableRead
	unsent bool

	reports    []progress.Report
	onProgress func()

	target   atomic.Pointer[progress.Target]
	onTarget func()

	asked, promised int64 // the argument and the result of the last Wait
}

// Follow returns a Follower, which the caller must close.
func (c *Client) Follow(o FollowOptions) *Follower {
	w := c.w
	w.mu.Lock()
	defer w.mu.Unlock()
	t := w.tables[o.Table]
	if t == nil {
		now := w.clock.Monotonic()
		t = &table{newest: -1, polled: now, verified: now, found: now, changed: make(chan struct{})}
		w.tables[o.Table] = t
	}
	t.followers++
	c.lastID++
	f := &Follower{client: c, opts: o, table: t, asked: -1, promised: -1}
	f.read = control.TableRead{ID: c.lastID, Table: o.Table, Source: o.Source, Version: -1, Changed: -1}
	c.followers = append(c.followers, f)
	return f
}

// Close releases the Follower. It may be called more than once.
func (f *Follower) Close() {
	c := f.client
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	i := slices.Index(c.followers, f)
	if i < 0 {
		return
	}
	c.followers = slices.Delete(c.followers, i, i+1)
	f.table.followers--
	if f.table.followers == 0 {
		delete(c.w.tables, f.opts.Table)
	}
}

// Reached says that all rows up to a version have entered the job, and whether there were any since the last call.
func (f *Follower) Reached(version int64, rows bool) {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	if version == f.read.Version {
		return
	}
	f.read.Version = version
	if rows {
		f.read.Changed = version
	}
	if version >= f.table.newest || f.read.Governed() && version >= f.read.Gate.Limit.Number {
		f.unsent = true
		f.client.signal()
	}
}

// Wait returns when a reader that has all versions up to after should look at the table again. newest is the newest
// version that is said to exist. It is not later than after if a poll has failed: the reader's own request then finds
// the cause. Wait fails only when ctx ends.
//
// Calling it again with the same version says that the promised one does not exist.
func (f *Follower) Wait(ctx context.Context, after int64) (newest int64, err error) {
	w, t := f.client.w, f.table
	w.mu.Lock()
	defer w.mu.Unlock()
	if after == f.asked && t.newest == f.promised { // as when an older copy of the folder was put back
		t.newest = after
	}
	for failures := t.failures; t.newest <= after && t.failures == failures && ctx.Err() == nil; {
		if left := t.polled + f.pause(after) - w.clock.Monotonic(); left >= ShortestPause/2 {
			f.sleep(ctx, left)
		} else {
			f.poll(ctx, after)
		}
	}
	f.asked, f.promised = after, t.newest
	return max(after, t.newest), context.Cause(ctx)
}

// pause returns how long after the table's last poll this follower wants the next one.
func (f *Follower) pause(after int64) time.Duration {
	interval := f.client.interval
	switch heard := f.read.Heard; {
	case f.opts.Local:
		return ShortestPause
	case heard.Written && heard.Version >= after: // otherwise somebody else writes the table too
		return LongestPause
	case interval < 0:
		interval = onDemandPause
	}
	quiet := f.table.polled - f.table.found // waiting as long again doubles the pause
	return max(ShortestPause, min(quiet, interval, LongestPause))
}

// sleep releases the mutex for about d, or until the table changes. All followers of a process wake at the same beat.
func (f *Follower) sleep(ctx context.Context, d time.Duration) {
	w, changed := f.client.w, f.table.changed
	w.mu.Unlock()
	defer w.mu.Lock()
	d -= ShortestPause / 2
	timer := w.clock.NewTimer(d + clock.Beat(w.clock.Now().Add(d), ShortestPause))
	defer timer.Stop()
	select {
	case <-timer.C():
	case <-changed:
	case <-ctx.Done():
	}
}

// poll looks at the table for all its followers. It releases the mutex meanwhile.
func (f *Follower) poll(ctx context.Context, after int64) {
	w, t := f.client.w, f.table
	every := LongestPause
	if f.opts.Local {
		every = verifyLocal
	}
	t.polled = w.clock.Monotonic()
	verify := t.polled-t.verified >= every-ShortestPause/2
	if verify {
		t.verified = t.polled
	}
	w.mu.Unlock()
	limited, cancel := context.WithTimeout(ctx, pollTimeout)
	version, err := f.opts.Poll(limited, after, verify)
	cancel()
	w.mu.Lock()
	switch {
	case ctx.Err() != nil: // only this reader has ended
	case err != nil:
		t.failures++
		t.wake()
	case version > t.newest:
		if version > after {
			t.found = t.polled
		}
		t.newest = version
		t.wake()
	}
}

// Announced reports whether a version is the newest that the table's writer has announced. A reader that has it can
// wait again without looking for a later one. After a poll, more versions may exist than Wait has returned.
func (f *Follower) Announced(version int64) bool {
	f.client.w.mu.Lock()
	defer f.client.w.mu.Unlock()
	return f.read.Heard == control.Announcement{Version: version, Written: true}
}
