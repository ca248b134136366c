package journal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file appends entries to one journal in the checkpoint store, and deletes old ones. Entries have consecutive
// sequence numbers and are written with put-if-absent, which is the only lock: a writer that finds its next number
// taken by another writer has been superseded, and stops.
//
// Invariants:
//   - A new writer's first entry takes the number that the previous writer would use next.
//   - Trimming keeps those first entries, for all takeovers and the last keptClaims leaders. Otherwise a previous
//     writer that was paused could find its number free again, and continue.
//   - A first entry counts only if a listing afterwards shows no later entry, because its number may have been free
//     only through trimming.

const (
	// maxRaces limits how often an operation is repeated that loses against another writer.
	maxRaces = 20
	// keptEntries is how many of the newest entries survive trimming, and keptClaims how many first entries of leaders.
	keptEntries = 8
	keptClaims  = 16
	// trimEvery is how many entries are written between two trims.
	trimEvery = 16
)

// errSuperseded reports that another writer has the next entry.
var errSuperseded = errors.New("another cluster has written to the journal")

// A writer appends to one journal for one leader. It is not safe for concurrent use.
type writer struct {
	c       *Cluster
	folder  string
	last    *entry // the newest entry, which it wrote; nil before its claim and after it was superseded
	trimmed uint64 // the sequence number of the newest entry at the last trim
	skipped uint64 // the sequence number of the last fence for another writer that this one has skipped
}

// nextSeq returns the sequence number of the writer's next entry.
func (w *writer) nextSeq() uint64 { return max(w.last.seq, w.skipped) + 1 }

// logIsCurrent reports whether the log has everything that the newest entry has. That is also so if the store lacks
// entries that the log has seen: the store was then rolled back, and the log must not follow it.
func (w *writer) logIsCurrent(l fsm.Lineage, newest *entry) bool {
	return l.Includes(newest.Writer, newest.Revision) || newest.next < l.Seq && newest.authentic(w.c.key())
}

// firstEntry returns the entry with which a new writer follows newest, which may be nil.
func (w *writer) firstEntry(newest *entry, takeover bool) *entry {
	e := &entry{Generation: 1, Writer: w.c.opts.Random(), seq: 1}
	if newest == nil {
		return e
	}
	e.seq, e.Generation, e.Takeovers, e.Claims = newest.next, newest.Generation, newest.Takeovers, newest.Claims
	// The skipped numbers are fences. They must never be trimmed, or the previous writer could continue there.
	for fence := newest.seq + 1; fence < e.seq; fence++ {
		e.Takeovers = slices.Concat(e.Takeovers, []uint64{fence})
	}
	if takeover {
		e.Generation++
		e.Takeovers = slices.Concat(e.Takeovers, []uint64{e.seq})
	} else {
		e.Claims = slices.Concat(e.Claims[max(0, len(e.Claims)-keptClaims+1):], []uint64{e.seq})
	}
	return e
}

// claimCommand returns the command that announces e, the first entry of a writer.
func claimCommand(e, newest *entry) *fsm.Claim {
	c := &fsm.Claim{Writer: e.Writer, Seq: e.seq}
	if newest != nil {
		c.Seen = newest.Writer
	}
	return c
}

// lineage returns the lineage of a log whose state was copied from e.
func (e *entry) lineage() fsm.Lineage {
	return fsm.Lineage{Writers: []string{e.Writer}, Revision: e.Revision, Seq: e.seq}
}

// put writes e with a body. The error is objstore.ErrExists if its sequence number is taken.
func (w *writer) put(ctx context.Context, e *entry, revision uint64, body any) (err error) {
	if e.Body, err = json.Marshal(body); err != nil {
		return err
	}
	key := w.c.key()
	e.Version, e.Key, e.Cluster, e.Revision, e.At = version, keyOf(w.folder, e.seq), clusterOf(key), revision, w.c.opts.Now().UnixMicro()
	b, err := e.encode(key)
	if err != nil {
		return err
	}
	e.Body = nil // the writer keeps e, and the body may be large
	return w.c.opts.Backoff.PutOnce(ctx, w.c.opts.Store, e.Key, b)
}

// putFirst writes e, the first entry of a writer. The error is objstore.ErrExists if the journal has moved on. It may
// have moved so far that e's number was trimmed, so a successful put alone proves nothing.
func (w *writer) putFirst(ctx context.Context, e *entry, revision uint64, body any) error {
	if err := w.put(ctx, e, revision, body); err != nil {
		return err
	}
	keys, err := w.c.list(ctx, w.folder)
	if err != nil {
		return err
	}
	later, err := w.c.readNewestAfter(ctx, w.folder, keys, e.seq)
	if later != nil || errors.Is(err, objstore.ErrNotFound) {
		return fmt.Errorf("%s is not the newest entry: %w", e.Key, objstore.ErrExists)
	}
	return err
}

// append writes the next entry.
func (w *writer) append(ctx context.Context, revision uint64, body any) error {
	for range maxRaces {
		next := *w.last
		next.seq = w.nextSeq()
		err := w.put(ctx, &next, revision, body)
		if err == nil {
			w.last = &next
		}
		if !errors.Is(err, objstore.ErrExists) {
			return err
		}
		// The number is taken. If that is this writer's own entry or another writer's fence, it tries the next one.
		if err := w.checkOwnership(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("the store refuses the next entry of %s as existing, but does not return it: %w", w.folder, objstore.ErrRetry)
}

// checkOwnership reads the writer's next sequence number, and returns errSuperseded if another writer has claimed it.
func (w *writer) checkOwnership(ctx context.Context) error {
	next, err := w.c.read(ctx, w.folder, w.nextSeq())
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return nil
	case err != nil:
		return err
	case next.Writer == w.last.Writer: // an earlier put has succeeded although it returned an error
		w.last = next
		return nil
	case next.Fences != "" && next.Fences != w.last.Writer:
		w.skipped = next.seq
		return w.checkOwnership(ctx)
	}
	// If the other writer is this cluster's next leader, this call fails. That is no takeover, so the key must stay.
	if err := w.c.confirmLeadership(ctx); err != nil {
		return err
	}
	// An authentic entry now comes from a copy of this cluster, which has the same key. With a new key, this cluster
	// never takes the journal back by itself.
	key := w.c.key()
	if next.authentic(key) {
		if err := w.c.rotateKey(ctx, key); err != nil {
			return err
		}
	}
	w.last, w.skipped = nil, 0
	return errSuperseded
}

// takeTrimPoint returns the newest entry if a trim is due, and otherwise nil. It assumes that the caller then trims.
func (w *writer) takeTrimPoint() *entry {
	if w.last == nil || w.last.seq < w.trimmed+trimEvery {
		return nil
	}
	w.trimmed = w.last.seq
	return w.last
}

// trim deletes old entries, except those that fence previous writers. It does nothing if last is nil.
func (c *Cluster) trim(ctx context.Context, folder string, last *entry) error {
	if last == nil {
		return nil
	}
	keys, err := c.list(ctx, folder)
	if err != nil {
		return err
	}
	for _, key := range keys {
		seq := seqOf(folder, key)
		if seq == 0 || seq+keptEntries > last.seq || slices.Contains(last.Takeovers, seq) || slices.Contains(last.Claims, seq) {
			continue
		}
		if err := c.opts.Store.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}
