package journal

import (
	"context"
	"errors"

	"github.com/weirstream/weir/internal/objstore"
)

// A takeover must write the entry after the newest one, and a busy owner can get there first every time. A takeover
// that has lost once therefore puts a fence some places ahead of the owner:
//
//	7 (owner)   8 (owner)   9 (fence)   10 (takeover)
//
// The owner finds its next place taken, as after any takeover, so it needs no extra request and may be an older
// version. A fence has no content, and stops only the writer that it names. All others skip its place.

// fenceBody does not decode as the content of any journal, so that an older version cannot restore it.
const fenceBody = "fence"

// A claimRace is one leader's attempts to become the writer of a journal.
type claimRace struct {
	w      *writer
	losses int    // that did not bring the owner closer to a fence
	seen   uint64 // the newest entry at the last loss
}

// mayRetry reports whether another attempt is worthwhile.
func (c *claimRace) mayRetry() bool { return c.losses < maxRaces }

// recordLoss records that another writer followed newest, which may be nil.
func (c *claimRace) recordLoss(newest *entry) {
	if newest == nil || newest.fence == nil || newest.seq <= c.seen {
		c.losses++
	}
	if newest != nil {
		c.seen = newest.seq
	}
}

// placeFence limits how far the writer of newest can get, once it has won a race. If the writer passes the place before
// the fence is there, the next fence is twice as far ahead.
func (c *claimRace) placeFence(ctx context.Context, newest *entry) error {
	if c.losses == 0 || newest == nil || newest.fence != nil {
		return nil
	}
	e := &entry{Generation: newest.Generation, Fences: newest.Writer, seq: newest.next + 1<<c.losses}
	if err := c.w.put(ctx, e, 0, fenceBody); !errors.Is(err, objstore.ErrExists) {
		return err
	}
	return nil
}

// noteFences records the fences that lie beyond the newest entry, which are sorted by their place.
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
