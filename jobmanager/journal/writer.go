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

const (
	// maxRaces is how often a claim is repeated that loses against another writer.
	maxRaces = 20
	// keptEntries is how many of the newest entries are not trimmed, and keptClaims how many first entries of leaders.
	keptEntries = 8
	keptClaims  = 16
	// trimEvery is how many entries are written between two trims.
	trimEvery = 16
)

// errSuperseded reports that another writer has the next entry.
var errSuperseded = errors.New("another cluster has written to the journal")

// A writer appends to one journal for one leader. Its user serializes the calls.
type writer struct {
	c       *Cluster
	folder  string
	last    *entry // the newest entry, which it wrote; nil before its claim and after it was superseded
	trimmed uint64 // the newest entry at the last trim
	skipped uint64 // the last fence for another writer that was in its way
}

// nextSeq returns the place of the writer's next entry.
func (w *writer) nextSeq() uint64 { return max(w.last.seq, w.skipped) + 1 }

// logIsCurrent reports whether the log has everything that the newest entry has. It does too if the store
// lacks entries that the log saw: then the store was rolled back, and the log must not follow it.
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
	for fence := newest.seq + 1; fence < e.seq; fence++ { // the writer before would write there if it were trimmed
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

// lineage returns that of a log whose state was copied from e.
func (e *entry) lineage() fsm.Lineage {
	return fsm.Lineage{Writers: []string{e.Writer}, Revision: e.Revision, Seq: e.seq}
}

// put writes e with a body. The error is objstore.ErrExists if its place is taken.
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
	e.Body = nil
	return w.c.opts.Backoff.PutOnce(ctx, w.c.opts.Store, e.Key, b)
}

// putFirst writes e, the first entry of a writer. The error is objstore.ErrExists if the journal has moved
// on. It may have moved on so far that e's place was trimmed, so a successful put proves nothing by itself.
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
		if err := w.checkOwnership(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf("the store refuses the next entry of %s as existing, but does not return it: %w", w.folder, objstore.ErrRetry)
}

// checkOwnership returns errSuperseded if another writer has claimed the journal.
func (w *writer) checkOwnership(ctx context.Context) error {
	next, err := w.c.read(ctx, w.folder, w.nextSeq())
	switch {
	case errors.Is(err, objstore.ErrNotFound):
		return nil
	case err != nil:
		return err
	case next.Writer == w.last.Writer: // a put that seemed to have failed
		w.last = next
		return nil
	case next.Fences != "" && next.Fences != w.last.Writer:
		w.skipped = next.seq
		return w.checkOwnership(ctx)
	}
	// A former leader fails here, which leaves the journal to its successor without a word.
	if err := w.c.confirmLeadership(ctx); err != nil {
		return err
	}
	// A copy of this cluster has the same key. With a new one, this cluster never takes the journal back by itself.
	key := w.c.key()
	if next.authentic(key) {
		if err := w.c.rotateKey(ctx, key); err != nil {
			return err
		}
	}
	w.last, w.skipped = nil, 0
	return errSuperseded
}

// takeTrimPoint returns the newest entry if the journal is to be trimmed, and otherwise nil.
func (w *writer) takeTrimPoint() *entry {
	if w.last == nil || w.last.seq < w.trimmed+trimEvery {
		return nil
	}
	w.trimmed = w.last.seq
	return w.last
}

// trim deletes the entries before last that nobody needs. last may be nil.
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
