package driver

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// All subtasks share the first snapshot of a large table whose updates and deletes a query follows. They coordinate
// through small objects beside the table (docs/internals/format/positions.md), and keep two invariants:
//
//   - The snapshot is shared only if every subtask has offered to take part. So a subtask that cannot write, sees a
//     small table or runs an older release is right to assume that the reader of the log reads all.
//   - The reader of the log reads no commit until each other subtask has reported that a complete checkpoint has its
//     shares. Every operator has processed their rows by then, so no retraction overtakes its row.

const (
	sharedRows   = 50_000           // one subtask reads fewer in less time than the wait for a checkpoint takes
	offersWithin = 15 * time.Second // after which the reader of the log reads all
)

// peerPolls is how often a subtask looks for the objects of the others.
var peerPolls = retry.Policy{First: 20 * time.Millisecond, Max: time.Second}

// A sharedSnapshot is one subtask's part in the wait for the shares.
type sharedSnapshot struct {
	id           string
	subtasks     []int         // that have shares in this attempt
	checkpointed chan struct{} // gets a value when a complete checkpoint has all shares of this subtask
}

// A startDecision says how an attempt reads the first snapshot. The first one that is stored holds.
type startDecision struct {
	Start  place    `json:"start"`
	Offers []string `json:"offers,omitempty"` // of all subtasks; none if the snapshot is not shared
}

func (r *reader) startPrefix() string { return fmt.Sprintf("%sstart-%d.", r.folder(), r.env.Attempt) }

// shareStart returns where a query that follows changes begins. That has an id in Shared if all subtasks read it.
func (r *reader) shareStart(ctx context.Context, mine place) (place, error) {
	s, store := r.table.Latest(), r.table.Store()
	if !r.env.PeriodicCheckpoints || s.NumFiles() < 2 || !hasRows(s, r.sharedRows) {
		return mine, nil
	}
	offer := fmt.Sprintf("%soffer-%d-%s", r.startPrefix(), r.env.Index, rand.Text())
	if err := store.PutIfAbsent(ctx, offer, []byte("{}")); err != nil {
		_, statErr := store.Stat(ctx, offer)
		if errors.Is(err, objstore.ErrAmbiguous) || !errors.Is(statErr, deltalake.ErrNotFound) {
			return mine, err // the others may count on this subtask
		}
		r.env.Log.Info("delta source: one subtask reads the first snapshot, because the table's folder cannot be written",
			"table", r.cfg.path.String(), "error", err)
		return mine, nil
	}
	d, err := r.decideStart(ctx, mine)
	_ = store.Delete(ctx, offer) // it does no harm
	switch {
	case err != nil || d.Offers == nil:
		return mine, err
	case !slices.Contains(d.Offers, offer):
		// A region restarts under the same attempt. This error restarts all subtasks, whatever they have decided.
		stale := errors.New("an earlier start of the job had already divided its first snapshot; the next one does so again")
		return mine, errors.Join(stale, deltalake.DeleteAll(ctx, store, append(d.Offers, r.agreed)))
	}
	return d.Start, nil
}

func hasRows(s *deltalake.Snapshot, rows int64) bool {
	for f := range s.AllFiles() {
		rows -= liveRows(f)
		if rows <= 0 {
			return true
		}
	}
	return false
}

// decideStart waits for the offers of all subtasks, proposes a decision, and returns the one that holds.
func (r *reader) decideStart(ctx context.Context, mine place) (d startDecision, err error) {
	store, path := r.table.Store(), r.startPrefix()+"decision"
	began := r.clock.Monotonic()
	for polls := peerPolls.Start(r.clock); r.clock.Monotonic()-began < offersWithin; {
		var paths []string
		for info, err := range store.List(ctx, r.startPrefix(), "") {
			if err != nil {
				return d, err
			}
			paths = append(paths, info.Path)
		}
		d.Offers = r.offersOfAll(paths)
		if d.Offers != nil || slices.Contains(paths, path) {
			break
		}
		if err := polls.Wait(ctx); err != nil {
			return d, err
		}
	}
	d.Start = mine
	d.Start.Shared = rand.Text()
	text, _ := json.Marshal(d) // numbers and strings cannot fail
	r.agreed = path
	if err := store.PutIfAbsent(ctx, path, text); !errors.Is(err, deltalake.ErrExists) {
		return d, err
	}
	var first startDecision
	text, err = store.Get(ctx, path)
	if err == nil {
		err = json.Unmarshal(text, &first)
	}
	return first, err
}

// offersOfAll returns the offer of each subtask among some paths, or nil if one is missing.
func (r *reader) offersOfAll(paths []string) (offers []string) {
	for i := range r.env.Parallelism {
		prefix := fmt.Sprintf("%soffer-%d-", r.startPrefix(), i)
		k := slices.IndexFunc(paths, func(path string) bool { return strings.HasPrefix(path, prefix) })
		if k < 0 {
			return nil
		}
		offers = append(offers, paths[k])
	}
	return offers
}

// owner returns the subtask that reads a share. That of share 0 also reads the log.
func (r *reader) owner(share int) (index int) {
	for !spi.OwnsSplit(string(r.cfg.path), share, index, r.env.Parallelism) {
		index++
	}
	return index
}

// assignShare gives a share to its subtask. p is as it was stored, so that all subtasks decide alike.
func (r *reader) assignShare(share int, p place) {
	owner := r.owner(share)
	switch {
	case p.Shared == "", r.cfg.once && p.Until != nil && *p.Until == p.Version: // no retraction follows
	case r.cfg.once, !r.env.PeriodicCheckpoints: // the others might never learn of a complete checkpoint
		owner = r.owner(0)
	case owner != r.owner(0) && !slices.Contains(r.shared.subtasks, owner):
		r.shared = sharedSnapshot{p.Shared, append(r.shared.subtasks, owner), make(chan struct{}, 1)}
	}
	if owner == r.env.Index {
		r.shares[share] = r.bounded(p)
	}
}

// completed takes the subtask's positions in a complete checkpoint.
func (s *sharedSnapshot) completed(at []dataflow.SplitState) {
	if len(at) == 0 {
		select {
		case s.checkpointed <- struct{}{}:
		default:
		}
	}
}

func (r *reader) reportPath(subtask int) string {
	return fmt.Sprintf("%sdone-%d-%s", r.startPrefix(), subtask, r.shared.id)
}

// reportShares waits until a complete checkpoint has the subtask's shares, and tells the reader of the log. If that
// fails, so does the attempt, and the next one learns it from the checkpoint.
func (r *reader) reportShares() error {
	if !slices.Contains(r.shared.subtasks, r.env.Index) {
		return nil
	}
	select {
	case <-r.shared.checkpointed:
		return r.table.Store().Put(r.ctx, r.reportPath(r.env.Index), []byte("{}"))
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// awaitShares waits for the reports of the other subtasks.
func (r *reader) awaitShares() error {
	store, polls := r.table.Store(), peerPolls.Start(r.clock)
	for left := r.shared.subtasks; len(left) > 0; {
		_, err := store.Stat(r.ctx, r.reportPath(left[0]))
		if err == nil {
			_ = store.Delete(r.ctx, r.reportPath(left[0])) // it does no harm
			left = left[1:]
		} else if errors.Is(err, deltalake.ErrNotFound) {
			err = polls.Wait(r.ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
