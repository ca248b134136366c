package index

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

const (
	// An earlier version stays for transactions until it has not been used for keptFor, or keptVersions are newer.
	keptFor      = 10 * time.Second
	keptVersions = 256
	// longestWait bounds the wait of a lookup for a poll. After that, reading the table is likely to be faster.
	longestWait = 250 * time.Millisecond
)

// A version is the rows of one version of the table.
type version struct {
	deltalake.Fingerprint
	rows *pebble.Snapshot
	used atomic.Int64 // when it was last the newest one, or a lookup last asked for it
}

// An index is what lookups and a follower share.
type index struct {
	name    string
	table   catalog.Folder // as it is declared
	columns []string
	clock   clock.Clock

	maxLag  atomic.Int64  // as it is declared
	wanted  atomic.Int64  // the smallest bound of the lookups since the follower last looked; 0: there were none
	behind  atomic.Bool   // a lookup has found the version too old, or an erasure was announced
	damaged atomic.Bool   // a lookup could not read the store
	overdue atomic.Bool   // a lookup has waited in vain for the next poll
	wake    chan struct{} // for an idle follower
	hurry   chan struct{} // a lookup waits for the next poll

	// mu is held by lookups while they read. The rest changes under it, and only the follower changes it.
	mu       sync.RWMutex
	shape    atomic.Pointer[shape] // nil: there is no version
	versions []*version            // of that shape, the newest last

	// These also change without mu, because a writer that waits for it stalls all lookups.
	checked atomic.Int64                  // when the last of versions was still the table's newest
	polled  atomic.Pointer[chan struct{}] // is closed and replaced when checked changes
}

func newIndex(d catalog.Index, c clock.Clock) *index {
	table := catalog.Folder{Database: d.Database, Name: d.Table}
	x := &index{name: d.Name, table: table, columns: d.Columns, clock: c}
	x.wake, x.hurry = make(chan struct{}, 1), make(chan struct{}, 1)
	x.polled.Store(new(make(chan struct{})))
	x.maxLag.Store(int64(d.MaxLag))
	return x
}

// want returns the bound of a lookup, and tells the follower. Unless it is positive, the index must not answer.
func (x *index) want(maxLag time.Duration) time.Duration {
	bound := cmp.Or(int64(maxLag), x.maxLag.Load())
	if least := x.wanted.Load(); bound > 0 && (least == 0 || bound < least) {
		x.wanted.Store(bound) // if that hides a smaller one, its lookups set behind
		signal(x.wake)
	}
	return time.Duration(bound)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// read fills the result of a Handle.
func (x *index) read(h *Handle, f Freshness) (version int64, ok bool) {
	bound := x.want(f.MaxLag)
	if bound <= 0 {
		return 0, false
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	v := x.choose(f, bound)
	if v == nil && f.Wait {
		x.mu.RUnlock()
		x.awaitPoll(f.After)
		x.mu.RLock()
		v = x.choose(f, bound)
	}
	if h.Stale() {
		return 0, false
	}
	if v == nil {
		x.behind.Store(true)
		return 0, false
	}
	for _, key := range h.keys {
		if err := h.rows.read(v.rows, key, len(h.order) == len(x.columns)); err != nil {
			if !errors.Is(err, errTooLarge) {
				x.damaged.Store(true)
			}
			return 0, false
		}
	}
	return v.Version, true
}

// choose returns the version that a lookup accepts, or nil. The caller holds mu.
func (x *index) choose(f Freshness, bound time.Duration) *version {
	now, checked := x.clock.Monotonic(), time.Duration(x.checked.Load())
	for _, v := range slices.Backward(x.versions) {
		switch {
		case f.Exactly == v.Fingerprint:
			v.used.Store(int64(now))
			return v
		case f.Exactly != deltalake.Fingerprint{}:
		case v.Version < f.MinVersion || checked < f.After || now-checked > bound:
			return nil
		default:
			return v
		}
	}
	return nil
}

// awaitPoll waits for a poll that began after some time. During a long update only the first lookups wait,
// because the others would wait in vain too.
func (x *index) awaitPoll(after time.Duration) {
	timer := x.clock.NewTimer(longestWait)
	defer timer.Stop()
	for {
		polled := *x.polled.Load() // before checked, or it could miss a change
		if time.Duration(x.checked.Load()) >= after || x.overdue.Load() || x.shape.Load() == nil {
			return
		}
		signal(x.hurry)
		select {
		case <-polled:
		case <-timer.C():
			x.overdue.Store(true)
			return
		}
	}
}

// confirm notes a time at which the newest version was still that of the table.
func (x *index) confirm(checked time.Duration) {
	x.checked.Store(int64(checked))
	x.overdue.Store(false)
	close(*x.polled.Swap(new(make(chan struct{}))))
}

// publish lets lookups see the present version of a store, which was the table's newest at the time checked. With nil,
// they get no answer. That must come between two stores, and between two shapes.
func (x *index) publish(s *store, sh *shape, checked time.Duration) {
	now := x.clock.Monotonic()
	x.mu.Lock()
	defer x.mu.Unlock()
	n := len(x.versions)
	if n > 0 {
		x.versions[n-1].used.Store(int64(now))
	}
	var kept []*version
	for i, v := range x.versions {
		if s != nil && n-i <= keptVersions && now-time.Duration(v.used.Load()) < keptFor {
			kept = append(kept, v)
		} else {
			_ = v.rows.Close() // it never fails
		}
	}
	if s != nil {
		kept = append(kept, &version{Fingerprint: s.state.Version, rows: s.db.NewSnapshot()})
	}
	x.versions = kept
	x.shape.Store(sh)
	x.confirm(checked)
}
