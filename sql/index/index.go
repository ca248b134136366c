package index

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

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
	wake    chan struct{} // for an idle follower

	// mu is held by lookups while they read. The rest changes under it, and only the follower changes it.
	mu       sync.RWMutex
	shape    atomic.Pointer[shape] // nil: there is no snapshot
	snapshot *pebble.Snapshot
	version  int64
	checked  atomic.Int64 // when version was still the newest; it also advances without mu
}

func newIndex(d catalog.Index, c clock.Clock) *index {
	table := catalog.Folder{Database: d.Database, Name: d.Table}
	x := &index{name: d.Name, table: table, columns: d.Columns, clock: c, wake: make(chan struct{}, 1)}
	x.maxLag.Store(int64(d.MaxLag))
	return x
}

// want returns the bound of a lookup, and tells the follower. Unless it is positive, the index must not answer.
func (x *index) want(maxLag time.Duration) time.Duration {
	bound := cmp.Or(int64(maxLag), x.maxLag.Load())
	if least := x.wanted.Load(); bound > 0 && (least == 0 || bound < least) {
		x.wanted.Store(bound) // if that hides a smaller one, its lookups set behind
		x.signal()
	}
	return time.Duration(bound)
}

func (x *index) signal() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// read fills the result of a Handle.
func (x *index) read(h *Handle, f Freshness) (version int64, ok bool) {
	bound := x.want(f.MaxLag)
	x.mu.RLock()
	defer x.mu.RUnlock()
	if bound <= 0 || h.Stale() {
		return 0, false
	}
	checked := time.Duration(x.checked.Load())
	if x.version < f.MinVersion || checked < f.After || x.clock.Monotonic()-checked > bound {
		x.behind.Store(true)
		return 0, false
	}
	for _, key := range h.keys {
		if err := h.rows.read(x.snapshot, key, len(h.order) == len(x.columns)); err != nil {
			if !errors.Is(err, errTooLarge) {
				x.damaged.Store(true)
			}
			return 0, false
		}
	}
	return x.version, true
}

// publish lets lookups see the present version of a store. With nil, they get no answer.
func (x *index) publish(s *store, sh *shape, checked time.Duration) {
	var snapshot *pebble.Snapshot
	var version int64
	if s != nil {
		snapshot, version = s.db.NewSnapshot(), s.state.Version.Version
	}
	x.mu.Lock()
	old := x.snapshot
	x.snapshot, x.version = snapshot, version
	x.checked.Store(int64(checked))
	x.shape.Store(sh)
	x.mu.Unlock()
	if old != nil {
		_ = old.Close() // it never fails
	}
}
