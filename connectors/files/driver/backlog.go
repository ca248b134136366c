package driver

import (
	"slices"
	"time"
)

// The rows of a file have no order, so event time stands still until all rows that a visit finds are handed out. The
// files that wait for their turn hold it too, being new or having watermarks of their own. So no row of a backlog
// makes another one late.
//
// Each subtask lists the files by itself. Those of a parallel source therefore list at the same instants, and one that
// has found something holds event time until the others have had the time to find their share.

// maxListingSkew bounds that wait, apart from the time that the listing itself has taken.
const maxListingSkew = time.Second

// HoldsTime implements subtask.TimeHolder.
func (r *reader) HoldsTime() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	holds := func(s *split) bool { return (s.begun || s.next == 0) && r.waits(s) }
	return r.clock.Monotonic() < r.peersBy || slices.ContainsFunc(r.splits, holds)
}

// waits reports whether a file has rows that are not handed out. A line that stays incomplete does not count for ever.
// The caller holds mu.
func (r *reader) waits(s *split) bool {
	return !s.done || s.pending && r.clock.Monotonic()-s.since < max(2*s.rest, 4*r.watch)
}

// nextPause returns the time until the next listing.
func (r *reader) nextPause() time.Duration {
	if r.env.Parallelism == 1 || r.repeats {
		return r.watch
	}
	return r.watch - time.Duration(r.clock.Now().UnixNano())%r.watch
}

// awaitPeers is called when a listing that has taken some time has found rows to read. The wait is shorter than the
// interval, so that event time advances although each listing finds some. The caller holds mu.
func (r *reader) awaitPeers(listing time.Duration) {
	if r.env.Parallelism > 1 {
		r.peersBy = r.clock.Monotonic() + min(listing+maxListingSkew, r.watch/2)
	}
}

// RenewBacklog implements spi.BacklogRenewer.
func (r *reader) RenewBacklog() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backlog = nil
}

// PastBacklog implements spi.BacklogReader.
func (r *reader) PastBacklog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.backlog == nil {
		r.backlog = append([]*split{}, r.splits...)
	}
	r.backlog = slices.DeleteFunc(r.backlog, func(s *split) bool { return s.gone || s.done && !s.pending })
	return len(r.backlog) == 0
}
