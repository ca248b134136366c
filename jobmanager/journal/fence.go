package journal

import (
	"context"
	"errors"

	"github.com/weirstream/weir/internal/objstore"
)

// This file lets a takeover win against a busy owner. To become the writer of a journal, a leader must write the entry
// after the newest one, with put-if-absent. The current owner can get there first every time. A takeover that has lost
// once therefore writes a fence a few sequence numbers ahead of the owner:
//
//	7 (owner)   8 (owner)   9 (fence)   10 (takeover)
//
// The owner finds its next number taken and stops, as after any takeover. So it needs no extra request, and may be of a
// version that does not know fences.
//
// Invariant: a fence has no content and never counts as the newest entry. It stops only the writer that it names, and
// all other writers skip its number.

// fenceBody does not decode as the content of any journal, so that an older version cannot restore it.
const fenceBody = "fence"

// A claimRace tracks one leader's attempts to become the writer of a journal.
type claimRace struct {
	w      *writer
	losses int    // lost attempts, except those in which the owner moved closer to a fence
	seen   uint64 // the newest entry at the last loss
}

// mayRetry reports whether another attempt is worthwhile.
func (c *claimRace) mayRetry() bool { return c.losses < maxRaces }

// recordLoss notes that another writer wrote the entry after newest, which may be nil. A loss does not count while the
// owner advances towards a fence, because it will stop there.
func (c *claimRace) recordLoss(newest *entry) {
	if newest == nil || newest.fence == nil || newest.seq <= c.seen {
		c.losses++
	}
	if newest != nil {
		c.seen = newest.seq
	}
}

// placeFence writes a fence for the writer of newest, if that has won a race and has no fence yet. The distance doubles
// with each loss, in case the writer passes the number before the fence is written.
func (c *claimRace) placeFence(ctx context.Context, newest *entry) error {
	if c.losses == 0 || newest == nil || newest.fence != nil {
		return nil
	}
	e := &entry{Generation: newest.Generation, Fences: newest.Writer, seq: newest.next + 1<<c.losses}
	// If the number is taken, the next loss places another fence.
	if err := c.w.put(ctx, e, 0, fenceBody); !errors.Is(err, objstore.ErrExists) {
		return err
	}
	return nil
}

// noteFences sets next and fence of the newest entry. fences are those after it, sorted by sequence number.
func (e *entry) noteFences(fences []*entry) {
	e.next = e.seq + 1
	for _, f := range fences {
		if f.seq == e.next {
			e.next++
		}
		if f.Fences == e.Writer && e.fence == nil {
			e.fence = f
		}
	}
}

// reachedFence reports whether the writer of the newest entry has reached its fence.
func (e *entry) reachedFence() bool { return e.fence != nil && e.fence.seq < e.next }
