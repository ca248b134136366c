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
	foldFiles = 4        // fewer are left as they are
	foldFile  = 4 << 20  // a larger one costs more to write again than it does the first reads
	foldBytes = 48 << 20 // of one run
)

// A foldRun are files of a chain that follow each other.
type foldRun struct {
	files []dataflow.FileRef
	bytes uint64
}

// foldRuns divides refs into runs that may be merged, and single files between them.
func foldRuns(refs []dataflow.FileRef) (runs []*foldRun) {
	var run *foldRun // that may grow
	for end := len(refs); end > 0; end-- {
		size := clippedSize(refs[end-1])
		small := refs[end-1].Level < 0 && size <= foldFile
		if run == nil || !small || run.bytes+size > foldBytes {
			run = &foldRun{}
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

// fold returns files with the same rows as refs, and fewer of them. Where that fails they stay as they are.
// The smallest files come first, wherever they lie: each saves a read as much, and the time may not do for all.
func (s *Store) fold(ctx context.Context, refs []dataflow.FileRef) (folded []dataflow.FileRef) {
	inTime, runs := s.inTime(foldFor), foldRuns(refs)
	each := func(r *foldRun) uint64 { return r.bytes / uint64(len(r.files)) }
	for _, run := range slices.SortedStableFunc(slices.Values(runs), func(a, b *foldRun) int { return cmp.Compare(each(a), each(b)) }) {
		if len(run.files) < foldFiles || !inTime() {
			continue
		}
		if merged, err := s.merged(ctx, run.files); err == nil {
			run.files = merged
		} else if ctx.Err() == nil {
			s.opts.Log.Info("restored files not merged", "dir", s.opts.Dir, "error", err)
		}
	}
	for _, run := range runs {
		folded = append(folded, run.files...)
	}
	return folded
}

// merged writes the rows of files into new ones that Pebble may be given.
func (s *Store) merged(ctx context.Context, files []dataflow.FileRef) ([]dataflow.FileRef, error) {
	var sources []*source
	for i := range files {
		sources = append(sources, s.storage.of(&files[i]))
	}
	if err := fetch(ctx, s.opts.Shared, sources); err != nil {
		return nil, err
	}
	w := s.newRun(files[len(files)-1].Epoch)
	if err := s.mergeInto(ctx, w, files, false); err != nil {
		w.abort()
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range w.pieces {
		s.storage.put(s.ownSource(f))
		s.owned[f.Local] = struct{}{}
	}
	return clip(w.pieces, s.groups), nil
}
