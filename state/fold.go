package state

import (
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

// fold returns files with the same rows as refs, and fewer of them. Where that fails they stay as they are.
func (s *Store) fold(ctx context.Context, refs []dataflow.FileRef) (folded []dataflow.FileRef) {
	inTime := s.inTime(foldFor)
	for end := len(refs); end > 0; {
		from := end - 1
		for size := uint64(0); from >= 0 && refs[from].Level < 0; from-- {
			if size += clippedSize(refs[from]); size > foldBytes || clippedSize(refs[from]) > foldFile {
				break
			}
		}
		from = min(from+1, end-1)
		run := refs[from:end]
		if len(run) >= foldFiles && inTime() {
			if merged, err := s.merged(ctx, run); err == nil {
				run = merged
			} else if ctx.Err() == nil {
				s.opts.Log.Info("restored files not merged", "dir", s.opts.Dir, "error", err)
			}
		}
		folded, end = slices.Concat(run, folded), from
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
