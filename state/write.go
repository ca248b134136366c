package state

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the store's only write path, and the asynchronous phase of a checkpoint in Flink's terms. At a barrier,
// the subtask's operators freeze their changed rows. WriteEpoch then runs in the background:
//
//	frozen rows --merge--> one sorted file --ingest--> Pebble, which serves reads
//	                                       --append--> the chain, which the checkpoint lists and uploads
//
// One file serves both purposes, so no memtable is flushed, and the checkpoint needs no copy of its own.
//
// Invariants:
//   - An epoch is atomic. All its files are ingested in one step, and a failure leaves neither rows nor files behind.
//   - A row is added to the absence filter and the presence map before it becomes visible, so a concurrent read never
//     misses it. They may also know rows of a failed epoch, which only costs a lookup.
//   - Epochs never decrease, and every row belongs to an owned key group.

// WriteEpoch writes the rows that were frozen for an epoch to a sorted file, or to several if they are large. It makes
// the rows readable, and appends the files to the chain. It does not run on the subtask's turn. One epoch may be
// written in several calls, because operators spill rows before the barrier when memory is short.
//
// It returns the new files, and none if nothing was frozen. After an error nothing was written, and the subtask
// declines the epoch. If ctx ends before the rows are visible, the error is its cause.
//
// Afterwards, the caller must call Done of each frozen on the subtask's turn.
func (s *Store) WriteEpoch(ctx context.Context, epoch dataflow.Epoch, frozen []spi.Frozen) ([]dataflow.FileRef, error) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil, ErrClosed
	}
	if epoch < s.epoch {
		s.mu.Unlock()
		return nil, fmt.Errorf("state: epoch %d after epoch %d", epoch, s.epoch)
	}
	s.epoch = epoch
	paused := s.heldLocked() && s.opts.Clock.Monotonic() < s.pauseEnd
	if s.compactionPaused.Swap(paused) && !paused {
		s.opts.Shared.wake() // Pebble does not ask again for a compaction that was refused
	}
	run := s.newRunWriter(epoch)
	owned := s.groups
	s.mu.Unlock()

	frozen = slices.DeleteFunc(slices.Clone(frozen), func(f spi.Frozen) bool { return f == nil })
	rowBytes, err := s.writeRun(ctx, run, frozen, owned)
	if err != nil {
		run.abort()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return nil, fmt.Errorf("state: writing epoch %d: %w", epoch, err)
	}
	if len(run.files) > 0 {
		failpoint.Hit(failpoint.PartWritten, failpoint.Int("epoch", int64(epoch)), failpoint.Int("records", run.total))
		if err := s.ingestOwnFiles(run.files); err != nil {
			run.abort()
			return nil, fmt.Errorf("state: linking the file of epoch %d: %w", epoch, err)
		}
	}
	s.mu.Lock()
	s.chain = append(s.chain, run.files...)
	for _, f := range run.files {
		s.ownedFiles[f.Local] = struct{}{}
		s.written.EpochBytes += f.Length
	}
	s.written.Rows += run.total
	s.written.RowBytes += rowBytes
	wasFirstEpoch := s.awaitsFirstEpoch
	s.awaitsFirstEpoch = false
	s.mu.Unlock()
	if wasFirstEpoch {
		s.maybeEnableCompactions()
	}
	s.maintain()
	return run.files, nil
}

func (s *Store) newRunWriter(epoch dataflow.Epoch) *runWriter {
	return &runWriter{fs: s.fs, dir: s.dir, epoch: epoch, lastFileNum: &s.lastFileNum, limit: uint64(s.opts.FileBytes)}
}

// hashBatch is the number of hashes that are added to a filter under one lock.
const hashBatch = 4096

// writeRun writes the frozen rows and drops to run, and records the rows in the absence filter and the presence map. It
// returns the size of their keys and values.
func (s *Store) writeRun(
	ctx context.Context, run *runWriter, frozen []spi.Frozen, owned dataflow.KeyGroups,
) (rowBytes int64, err error) {
	for _, f := range frozen {
		for _, d := range f.Drops() {
			run.drops = append(run.drops, spi.Span{From: bytes.Clone(d.From), To: bytes.Clone(d.To)})
		}
	}
	run.drops = normalizeSpans(run.drops)
	hashes := make([]uint64, 0, hashBatch)
	var stateGroups []stateGroup
	var prefix [4]byte
	panes, known := false, false
	n := 0
	failed := error(nil)
	err = mergeFrozen(frozen, func(key, value []byte) bool {
		n++
		if n&1023 == 0 && ctx.Err() != nil {
			failed = context.Cause(ctx)
			return false
		}
		if len(key) < len(prefix) {
			failed = fmt.Errorf("row key %x is too short", key)
			return false
		}
		// The first four bytes of a key are its key group and its state. Rows are sorted, so these rarely change.
		if n == 1 || !bytes.Equal(prefix[:], key[:4]) {
			copy(prefix[:], key)
			group, state := dataflow.RowGroup(key)
			if !owned.Contains(group) {
				failed = fmt.Errorf("row key %x is of key group %d, but the store owns %v", key, group, owned)
				return false
			}
			panes, known = s.hasPanes[state]
			stateGroups = append(stateGroups, stateGroup{state, group})
		}
		// Deletions need no entry in the filter, and Load does not ask it about undeclared states.
		if value != nil && known {
			k, ok := dataflow.ParseRowKey(key, panes)
			if !ok {
				failed = fmt.Errorf("row key %x is too short", key)
				return false
			}
			hashes = append(hashes, dataflow.FilterHash(k.State, k.Pane, k.Hash))
			if len(hashes) == hashBatch {
				s.addToFilters(hashes)
				hashes = hashes[:0]
			}
		}
		rowBytes += int64(len(key) + len(value))
		failed = run.add(key, value)
		return failed == nil
	})
	if err == nil {
		err = failed
	}
	if err != nil {
		return rowBytes, err
	}
	s.addToFilters(hashes)
	s.mu.Lock()
	s.presence.add(stateGroups)
	// A build that is in progress does not see these rows, and will replace the presence map.
	if s.filterBuild != nil {
		s.filterBuild.written = append(s.filterBuild.written, stateGroups...)
	}
	s.mu.Unlock()
	if _, err := run.finish(); err != nil {
		return rowBytes, err
	}
	// A drop can extend a file's bounds beyond the owned key groups.
	for i := range run.files {
		run.files[i].Groups = run.files[i].Groups.Intersect(owned)
	}
	if ctx.Err() != nil {
		return rowBytes, context.Cause(ctx)
	}
	return rowBytes, nil
}

// addToFilters adds hashes to the current filter, and to the one that is being built.
func (s *Store) addToFilters(hashes []uint64) {
	if len(hashes) == 0 {
		return
	}
	s.mu.Lock()
	build := s.filterBuild
	s.mu.Unlock()
	if build != nil {
		build.filter.add(hashes)
	}
	f := s.filter.Load()
	// If the build has just finished, both are the same filter.
	if f != nil && (build == nil || f != build.filter) {
		s.opts.Shared.filterBytes.Add(f.add(hashes))
	}
}

// ingestOwnFiles registers files that this store has written, and ingests them in one atomic step. s.writeMu is held.
func (s *Store) ingestOwnFiles(files []dataflow.FileRef) error {
	ext := make([]pebble.ExternalFile, len(files))
	for i, f := range files {
		s.storage.put(s.newLocalBackingFile(f))
		ext[i] = toExternalFile(f)
	}
	err := s.ingestExternal(s.ctx, ext)
	if err != nil {
		for _, e := range ext {
			s.storage.remove(e.ObjName)
		}
	}
	return err
}
