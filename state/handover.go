package state

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// This file has the store's share in a handover, which moves a running job to a new attempt with only a short pause.
// The new attempt opens standby stores from a recent checkpoint while the old attempt is still running. At the final
// barrier, they only have to add the newest files:
//
//	checkpoint  old store's files    standby store
//	n           a b      (Hold)      Ahead, Restore a b, Warm, Touch
//	n+1         a b c                Extend adds c, Touch
//	final       a b c d              Extend adds d, Placed
//
// Invariant: Extend succeeds only if the later checkpoint merely appends files to the store's chain. Otherwise it
// changes nothing, and the caller restores a new store. A Hold keeps the chain append-only while it lasts, by
// suspending the old store's merges and rebases. Ahead, Warm and Touch only make the first reads faster.

// Extend advances a store that was restored, and not written since, to a later checkpoint of the same subtasks. It
// restores those of files that the store lacks, and looks for local copies in dirs. ok is false, and nothing has
// changed, if files is not the store's chain with files appended, as after a merge or a rebase.
func (s *Store) Extend(ctx context.Context, files []dataflow.FileRef, dirs ...string) (ok bool, err error) {
	s.mu.Lock()
	have, want := slices.Clone(s.chain), clip(files, s.groups)
	s.mu.Unlock()
	var more []dataflow.FileRef
	// Files of different former subtasks may interleave differently, so order is compared only between files that share
	// key groups.
	for _, f := range want {
		sharesGroups := func(o dataflow.FileRef) bool { return o.Groups.Intersect(f.Groups).Len() > 0 }
		i := slices.IndexFunc(have, sharesGroups)
		switch {
		case i < 0:
			more = append(more, f)
		case !sameFile(have[i], f) || have[i].Object != f.Object || have[i].Offset != f.Offset:
			return false, nil
		default:
			have = slices.Delete(have, i, i+1)
		}
	}
	if len(have) > 0 {
		return false, nil
	}
	return true, s.Restore(ctx, FindLocal(s.opts.FS, more, dirs...))
}

// maxCompactionPause is how long compactions stay paused after a call of Hold. A handover takes less, or has failed.
const maxCompactionPause = time.Minute

// Time limits of the optional work before a handover. Together they are well within the minute in which the new
// attempt must be ready.
const (
	premergeBudget = 14 * time.Second
	warmBudget     = 4 * time.Second // for each call of Warm and Touch
)

// timeBudget returns a function that reports whether less than d has passed since this call.
func (s *Store) timeBudget(d time.Duration) func() bool {
	until := s.opts.Clock.Monotonic() + d
	return func() bool { return s.opts.Clock.Monotonic() < until }
}

// Ahead sets whether this is a standby store, for which no rows are waiting yet. Restore then takes the time to merge
// small files (see premerge.go). Any goroutine may call it.
func (s *Store) Ahead(on bool) { s.standby.Store(on) }

// Hold sets whether the chain is append-only, so that standby stores can follow it with Extend. From its next epoch on,
// a held store also stops compacting, for up to maxCompactionPause, because it is about to be discarded. The hold
// lapses when the chain has grown by twice Options.MergeFiles, so that a stuck handover cannot make it grow without
// bound. Any goroutine may call Hold.
func (s *Store) Hold(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !on {
		s.holdLimit = 0
	} else if s.holdLimit == 0 {
		s.holdLimit = len(s.chain) + 2*s.opts.MergeFiles
	}
	if s.heldLocked() {
		s.pauseEnd = s.opts.Clock.Monotonic() + maxCompactionPause
	}
}

// Held reports whether a Hold is in effect, which means that a handover is near. Any goroutine may call it.
func (s *Store) Held() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heldLocked()
}

// heldLocked is Held for callers that hold s.mu.
func (s *Store) heldLocked() bool { return len(s.chain) < s.holdLimit }

// Warm fills the block cache by scanning rows, so that the first real reads do not wait for a new process to fault in
// that memory. It ignores errors, which those reads will meet again.
func (s *Store) Warm(ctx context.Context) {
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return
	}
	defer it.Close()
	inTime := s.timeBudget(warmBudget)
	for n, ok := 0, it.First(); ok; n, ok = n+1, it.Next() {
		if n&1023 == 0 && (ctx.Err() != nil || !inTime() || s.opts.Shared.cacheFull()) {
			break
		}
	}
}

// Touch loads the index and Bloom filter of every file into the block cache, so that the first lookup need not read
// megabytes. It is called just before rows arrive, because the old store evicts those blocks within seconds.
func (s *Store) Touch(ctx context.Context) {
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return
	}
	defer it.Close()
	inTime := s.timeBudget(warmBudget)
	for g := s.Groups(); g.From < g.To && ctx.Err() == nil && inTime(); g.From++ {
		it.SeekPrefixGE(groupKey(g.From)) // loads the Bloom filters
		it.SeekGE(groupKey(g.From))       // loads the indexes, also of files that the filters ruled out
	}
}

// Placed records the objects of files that were restored from the local disk before the old attempt had uploaded them.
// Without it, the next checkpoint would upload them again. Any goroutine may call it.
func (s *Store) Placed(files []dataflow.FileRef) {
	placed := map[string]dataflow.FileRef{}
	for _, f := range files {
		placed[fileName(f)] = f
	}
	s.mu.Lock()
	lacking := slices.DeleteFunc(slices.Clone(s.chain), func(f dataflow.FileRef) bool { return f.Object != "" })
	s.mu.Unlock()
	for _, f := range lacking {
		p := placed[fileName(f)]
		if p.Object != "" {
			s.Uploaded(s.pathOf(f), p.Object, p.Offset)
		}
	}
}
