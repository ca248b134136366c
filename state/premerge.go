package state

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file merges small restored files before Pebble ingests them. A chain ends with dozens of small epoch files, and
// searching each of them takes more than half of a read's time. Pebble would merge them only together with all the
// older data below them. A standby store, which is restored before a handover while no rows wait for it, has the time
// to merge them among themselves first.
//
// Invariants:
//   - Only files that are consecutive in the chain are merged, and tombstones are kept. Pebble therefore ends up with
//     the same rows.
//   - Only Pebble gets the merged files. The chain keeps the original ones, so nothing is uploaded again, and
//     Store.Extend can still compare the chain with a later checkpoint.
//   - The merge is optional. After a failure, or when the time is up, the original files are ingested.

const (
	premergeMinFiles     = 4        // fewer files are not merged
	premergeMaxFileBytes = 4 << 20  // rewriting a larger file costs more than it saves the first reads
	premergeMaxRunBytes  = 48 << 20 // the input of one merge
)

// A premergeGroup is a sequence of consecutive files of a chain.
type premergeGroup struct {
	files []dataflow.FileRef
	bytes uint64
}

// premergeGroups divides refs into groups, in order. Consecutive small epoch files share a group, and every other file
// has its own. The groups are filled from the newest file backwards.
func premergeGroups(refs []dataflow.FileRef) (groups []*premergeGroup) {
	var group *premergeGroup // the group that may still grow
	for end := len(refs); end > 0; end-- {
		size := clippedSize(refs[end-1])
		small := refs[end-1].Level < 0 && size <= premergeMaxFileBytes
		if group == nil || !small || group.bytes+size > premergeMaxRunBytes {
			group = &premergeGroup{}
			groups = append(groups, group)
		}
		group.files, group.bytes = refs[end-1:end+len(group.files)], group.bytes+size
		if !small {
			group = nil
		}
	}
	slices.Reverse(groups)
	return groups
}

// premerge returns fewer files with the same rows as refs.
func (s *Store) premerge(ctx context.Context, refs []dataflow.FileRef) (result []dataflow.FileRef) {
	inTime, groups := s.timeBudget(premergeBudget), premergeGroups(refs)
	meanSize := func(r *premergeGroup) uint64 { return r.bytes / uint64(len(r.files)) }
	smallestFirst := func(a, b *premergeGroup) int { return cmp.Compare(meanSize(a), meanSize(b)) }
	// The time may not suffice for all groups. Each file that is merged away saves reads the same work, so the groups
	// with the smallest files come first.
	for _, group := range slices.SortedStableFunc(slices.Values(groups), smallestFirst) {
		if len(group.files) < premergeMinFiles || !inTime() {
			continue
		}
		if merged, err := s.premergeRun(ctx, group.files); err == nil {
			group.files = merged
		} else if ctx.Err() == nil {
			s.opts.Log.Info("restored files not merged", "dir", s.opts.Dir, "error", err)
		}
	}
	for _, group := range groups {
		result = append(result, group.files...)
	}
	return result
}

// premergeRun downloads and merges files, and registers the result so that Pebble can ingest it.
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
