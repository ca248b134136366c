package state

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// Extend brings a store that was restored, and not written to since, on to a later checkpoint of
// the same subtasks: it links those of files that it lacks, from dirs where FindLocal finds them. ok is false, and nothing has changed,
// where that takes more, for files were merged in between.
func (s *Store) Extend(ctx context.Context, files []dataflow.FileRef, dirs ...string) (ok bool, err error) {
	s.mu.Lock()
	have, want := slices.Clone(s.chain), clip(files, s.groups)
	s.mu.Unlock()
	var more []dataflow.FileRef
	for _, f := range want { // only files with groups in common have an order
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

// maxCompactionPause is how long a held store goes without compactions. A handover takes less, or has failed.
const maxCompactionPause = time.Minute

// Time limits of the optional work before a handover. Together they are well within the minute in which the new
// attempt must be ready.
const (
	premergeBudget = 14 * time.Second
	warmBudget     = 4 * time.Second // for each call of Warm and Touch
)

// timeBudget returns a function that reports whether less than d has passed.
func (s *Store) timeBudget(d time.Duration) func() bool {
	until := s.opts.Clock.Monotonic() + d
	return func() bool { return s.opts.Clock.Monotonic() < until }
}

// Ahead says whether the store is opened before any row waits for it. Restore then takes the time to merge small
// files, which makes the first reads cheaper. Any goroutine may call it.
func (s *Store) Ahead(on bool) { s.standby.Store(on) }

// Hold lets the store only add to its files, or ends that: others that are restored from them meanwhile
// can be extended. It compacts nothing then, for up to a minute. A chain that grows far too long is shortened all the same. Any goroutine.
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

// Held reports whether another store is about to take over. Any goroutine.
func (s *Store) Held() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heldLocked()
}

// heldLocked reports whether the chain is to stay as it is. s.mu is held.
func (s *Store) heldLocked() bool { return len(s.chain) < s.holdLimit }

// Warm does what the first rows would wait for: it fills the block cache, whose memory a new
// process has to be given page by page. What fails here fails for them, too.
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

// Touch brings the index and the filter of every file into the block cache, of which the first row would else read
// megabytes. The store that still has the rows drives them out within seconds, so it is called just before they come.
func (s *Store) Touch(ctx context.Context) {
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return
	}
	defer it.Close()
	inTime := s.timeBudget(warmBudget)
	for g := s.Groups(); g.From < g.To && ctx.Err() == nil && inTime(); g.From++ {
		it.SeekPrefixGE(groupKey(g.From))
		it.SeekGE(groupKey(g.From))
	}
}

// Placed tells where files lie in the checkpoint store that were restored from this disk before
// they had an object. Any goroutine.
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
