package state

import (
	"context"
	"slices"
	"time"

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
	for _, f := range want {
		if len(have) == 0 || fileName(have[0]) != fileName(f) || have[0].Groups != f.Groups || have[0].Level != f.Level {
			more = append(more, f)
			continue
		}
		if slices.ContainsFunc(more, func(o dataflow.FileRef) bool { return o.Groups.Intersect(f.Groups).Len() > 0 }) {
			return false, nil // it would come to lie above rows that are newer
		}
		have = have[1:]
	}
	if len(have) > 0 {
		return false, nil
	}
	return true, s.Restore(ctx, FindLocal(s.opts.FS, more, dirs...))
}

// HoldChains lets the stores only add to their files until then, so that others that are restored
// from them meanwhile can be extended. A chain that grows far too long is shortened all the same.
func (s *Shared) HoldChains(until time.Time) { s.held.Store(until.UnixNano()) }

// held reports whether the chain is to stay as it is. s.mu is held.
func (s *Store) held() bool {
	if s.opts.Clock.Now().UnixNano() >= s.opts.Shared.held.Load() {
		return false
	}
	first := slices.IndexFunc(s.chain, func(f dataflow.FileRef) bool { return f.Level < 0 })
	return first < 0 || len(s.chain)-first <= 2*s.opts.MergeFiles
}

// Warm opens every file and reads its index, which the first rows would wait for. What fails
// here fails for them, too.
func (s *Store) Warm() {
	it, err := s.db.NewIter(nil)
	if err != nil {
		return
	}
	defer it.Close()
	for g := s.Groups(); g.From < g.To && s.ctx.Err() == nil; g.From++ {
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
		if p := placed[fileName(f)]; p.Object != "" {
			s.Uploaded(s.pathOf(f), p.Object, p.Offset)
		}
	}
}
