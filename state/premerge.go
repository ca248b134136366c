package state

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// A chain ends with dozens of small files, and a read asks each of them: that is more than half of its time. Pebble
// would merge them only with all that lies below. A store that is restored ahead has the time to merge them among
// themselves first. What comes of it is Pebble's alone: the chain names the files as they were.
const (
	premergeMinFiles     = 4        // fewer are left as they are
	premergeMaxFileBytes = 4 << 20  // a larger one costs more to write again than it does the first reads
	premergeMaxRunBytes  = 48 << 20 // of one run
)

// A premergeGroup are files of a chain that follow each other.
type premergeGroup struct {
	files []dataflow.FileRef
	bytes uint64
}

// premergeGroups divides refs into runs that may be merged, and single files between them.
func premergeGroups(refs []dataflow.FileRef) (runs []*premergeGroup) {
	var run *premergeGroup // that may grow
	for end := len(refs); end > 0; end-- {
		size := clippedSize(refs[end-1])
		small := refs[end-1].Level < 0 && size <= premergeMaxFileBytes
		if run == nil || !small || run.bytes+size > premergeMaxRunBytes {
			run = &premergeGroup{}
			runs = append(runs, run)
		}
		run.files, run.bytes = refs[end-1:end+len(run.files)], run.bytes+size
		if !small {
			run = nil
		}
	}
	slices.Reverse(runs)
	return runs
}

// premerge returns files with the same rows as refs, and fewer of them. Where that fails they stay as they are.
// The smallest files come first, wherever they lie: each saves a read as much, and the time may not do for all.
func (s *Store) premerge(ctx context.Context, refs []dataflow.FileRef) (result []dataflow.FileRef) {
	inTime, runs := s.timeBudget(premergeBudget), premergeGroups(refs)
	meanSize := func(r *premergeGroup) uint64 { return r.bytes / uint64(len(r.files)) }
	for _, run := range slices.SortedStableFunc(slices.Values(runs), func(a, b *premergeGroup) int { return cmp.Compare(meanSize(a), meanSize(b)) }) {
		if len(run.files) < premergeMinFiles || !inTime() {
			continue
		}
		if merged, err := s.premergeRun(ctx, run.files); err == nil {
			run.files = merged
		} else if ctx.Err() == nil {
			s.opts.Log.Info("restored files not merged", "dir", s.opts.Dir, "error", err)
		}
	}
	for _, run := range runs {
		result = append(result, run.files...)
	}
	return result
}

// premergeRun writes the rows of files into new ones that Pebble may be given.
func (s *Store) premergeRun(ctx context.Context, files []dataflow.FileRef) ([]dataflow.FileRef, error) {
	var backings []*backingFile
	for i := range files {
		backings = append(backings, s.storage.lookup(&files[i]))
	}
	if err := downloadAll(ctx, s.opts.Shared, backings); err != nil {
		return nil, err
	}
	w := s.newRunWriter(files[len(files)-1].Epoch)
	if err := s.mergeInto(ctx, w, files, false); err != nil {
		w.abort()
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range w.files {
		s.storage.put(s.newLocalBackingFile(f))
		s.ownedFiles[f.Local] = struct{}{}
	}
	return clip(w.files, s.groups), nil
}
