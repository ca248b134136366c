package state

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
)

// This file restores a store from the files of a checkpoint. The restore is lazy: Restore returns, and the subtask
// processes rows, before the files are downloaded or verified.
//
//	Restore     clips the files to the owned key groups, and adopts local copies of the right length
//	            reads the tail of each other file, which has its index and Bloom filter
//	            ingests all files into Pebble, oldest first, without copying their rows
//	background  downloads the missing files, whose blocks are read from the object store meanwhile (see Settled)
//	            verifies the checksums of the adopted copies, slowly, and replaces bad ones (see Local)
//
// A rescale uses the same path. The store gets the files of every former subtask that overlaps its key groups, and
// Pebble ignores the rows outside the bounds that each file is ingested with.
//
// Invariants:
//   - Overlapping files are ingested in the order of the checkpoint, because a later file hides the rows of earlier
//     ones.
//   - Reading an unverified file is safe, because Pebble checks the checksum of every block.
//   - The absence filter is dropped before restored rows become visible, because it does not know them.
//   - No compaction starts until all files are local and one epoch has been written.

// tailReads is the number of file tails that one restore reads concurrently.
const tailReads = 128

// Restore adds the files of one or more parts of a checkpoint to the store, clipped to the owned key groups. The files
// of each part must be as Files returned them: in order, and with Groups limited to what that subtask owned. A file is
// taken from its Local path if that has the right length, and otherwise from the checkpoint store. If neither copy is
// good, the store fails with a *CorruptError, possibly after Restore has returned.
//
// Restore may be called again, with files that are newer than everything in their key
// groups. An error means that the attempt must fail.
func (s *Store) Restore(ctx context.Context, files []dataflow.FileRef) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.Err(); err != nil {
		return err
	}
	s.mu.Lock()
	owned := s.groups
	s.mu.Unlock()
	refs := clip(files, owned)
	if len(refs) == 0 {
		return nil
	}
	backings, err := s.registerFiles(refs)
	if err != nil {
		return err
	}
	s.scheduler.setEnabled(false)
	s.mu.Lock()
	s.awaitsFirstEpoch = true
	s.mu.Unlock()
	tails, tctx := errgroup.WithContext(ctx)
	tails.SetLimit(tailReads)
	for _, backing := range backings {
		tails.Go(func() error { return backing.readTail(tctx) })
	}
	if err := tails.Wait(); err != nil {
		return err
	}
	s.mu.Lock()
	s.filterBuild = nil // a build in progress does not see these rows, and must start again
	s.mu.Unlock()
	s.setFilter(nil)
	s.misses.Store(0)
	for _, r := range refs {
		s.presence.addAll(r.Groups)
	}
	missing := slices.DeleteFunc(slices.Clone(backings), func(b *backingFile) bool { return b.localPath() != "" })
	s.mu.Lock()
	for _, backing := range backings {
		s.ownedFiles[backing.path] = struct{}{}
	}
	if s.unverified == 0 {
		s.verified = make(chan struct{})
	}
	s.unverified++
	if len(missing) > 0 {
		s.downloading++
	}
	s.mu.Unlock()
	// This starts before the ingestion, which waits for the verification if it hits a bad local copy.
	s.spawn(func() { s.downloadAndVerify(backings, missing) })
	toIngest := refs
	if s.standby.Load() {
		toIngest = s.premerge(ctx, refs)
	}
	runs := ingestBatches(toIngest)
	for _, batch := range runs {
		if err := s.ingestExternal(ctx, batch); err != nil {
			// Earlier batches may be visible, so Pebble no longer matches the chain.
			s.fail(fmt.Errorf("state: linking restored files: %w", err))
			return s.Err()
		}
	}
	s.mu.Lock()
	for i := range refs {
		refs[i].Local = "" // it may be in another attempt's directory; Files fills in this store's path
	}
	s.chain, s.hasOverlappingRuns = append(s.chain, refs...), s.hasOverlappingRuns || runsOverlap(runs)
	chain := slices.Clone(s.chain)
	s.mu.Unlock()
	s.cursors.setSegments(chain, owned)
	if s.opts.NoBackground {
		s.buildFilter()
	}
	s.recordMisses(0) // a small store gets its filter at once
	return nil
}

// ingestExternal ingests registered files into Pebble in one atomic step. Like a read, it is retried after a bad local
// copy may have been replaced. s.writeMu is held.
func (s *Store) ingestExternal(ctx context.Context, files []pebble.ExternalFile) error {
	defer s.cursors.clear() // cached iterators do not see the new files
	_, err := s.db.IngestExternalFiles(ctx, files)
	for try := 0; try < readRetries && err != nil && ctx.Err() == nil && s.awaitVerification() == nil; try++ {
		_, err = s.db.IngestExternalFiles(ctx, files)
	}
	return err
}

// toExternalFile describes a file to Pebble. The end key is exclusive, because Pebble rejects an inclusive one that
// lies inside a range tombstone.
func toExternalFile(f dataflow.FileRef) pebble.ExternalFile {
	from, to := bounds(f)
	return pebble.ExternalFile{
		Locator: locator, ObjName: fileName(f), Size: clippedSize(f), HasPointKey: true,
		StartKey: from, EndKey: to,
	}
}

// registerFiles registers a backing file for each distinct file of refs, and adopts the local copies. It fails if a
// file has neither a local copy nor an object.
func (s *Store) registerFiles(refs []dataflow.FileRef) ([]*backingFile, error) {
	var backings []*backingFile
	seen := map[string]bool{}
	for _, r := range refs {
		name := fileName(r)
		if seen[name] {
			continue
		}
		seen[name] = true
		backing := s.storage.get(name)
		if backing == nil {
			backing = s.newBackingFile(r)
		}
		if !backing.adoptLocalCopy(r.Local) && (r.Object == "" || s.opts.Objects == nil) {
			return nil, fmt.Errorf("state: file %s of epoch %d has no object and no local copy of %d bytes at %q",
				name, r.Epoch, r.Length, r.Local)
		}
		s.storage.put(backing)
		backings = append(backings, backing)
	}
	return backings, nil
}

// ingestBatches groups files into calls of IngestExternalFiles, whose files must not overlap. A batch has consecutive
// files of one level.
func ingestBatches(refs []dataflow.FileRef) (out [][]pebble.ExternalFile) {
	var batch []pebble.ExternalFile
	level := 0
	for _, r := range refs {
		e := toExternalFile(r)
		if len(batch) > 0 && (r.Level != level || overlaps(batch, &e)) {
			out = append(out, batch)
			batch = nil
		}
		level = r.Level
		batch = append(batch, e)
	}
	if len(batch) > 0 {
		out = append(out, batch)
	}
	return out
}

// overlaps reports whether e overlaps a file of the batch.
func overlaps(batch []pebble.ExternalFile, e *pebble.ExternalFile) bool {
	return slices.ContainsFunc(batch, func(b pebble.ExternalFile) bool {
		return bytes.Compare(b.EndKey, e.StartKey) > 0 && bytes.Compare(e.EndKey, b.StartKey) > 0
	})
}

// downloadAndVerify is the background half of a Restore. It downloads the missing files, and then verifies those that
// were adopted from the local disk.
func (s *Store) downloadAndVerify(backings, missing []*backingFile) {
	var err error
	if len(missing) > 0 {
		err = downloadAll(s.ctx, s.opts.Shared, missing)
		s.endRestorePhase(err, &s.downloading)
	}
	if s.Settled() {
		s.maybeEnableCompactions()
		s.recordMisses(0)
	}
	for _, backing := range backings {
		if err == nil {
			err = backing.verify(s.ctx, s.throttleVerification)
		}
	}
	s.endRestorePhase(err, &s.unverified)
}

// endRestorePhase ends the download or the verification of one Restore. left points to the counter of that phase. An
// error fails the store before those who wait for the verification are woken.
func (s *Store) endRestorePhase(err error, left *int) {
	if s.ctx.Err() != nil {
		err = ErrClosed
	}
	if err != nil {
		s.fail(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	*left--
	if s.unverified == 0 {
		close(s.verified)
	}
}

// Verification is throttled, because the first rows of an attempt need the same disk. After each read, it pauses
// verifyPauseFactor times as long as the read took, and so uses the disk for at most 5% of the time.
const (
	verifyPauseFactor = 19
	minVerifyRead     = 100 * time.Microsecond // a faster read counts as this long
)

// throttleVerification pauses after a read of the verification, unless somebody is waiting for its result.
func (s *Store) throttleVerification(took time.Duration) {
	took = max(took, minVerifyRead)
	t := s.opts.Clock.NewTimer(verifyPauseFactor * took)
	defer t.Stop()
	select {
	case <-t.C():
	case <-s.verifyUrgent:
	case <-s.ctx.Done():
	}
}

// downloadAll downloads the files that have no local copy, within the worker's limit on concurrent downloads.
func downloadAll(ctx context.Context, shared *Shared, backings []*backingFile) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, backing := range backings {
		g.Go(func() error {
			select {
			case shared.downloadSlots <- struct{}{}:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			defer func() { <-shared.downloadSlots }()
			return backing.ensureLocal(ctx)
		})
	}
	return g.Wait()
}

// maybeEnableCompactions enables compactions once all files are local and an epoch was written since the restore.
// Ingesting many files at once makes Pebble rewrite all rows. That would slow down the rows before an attempt's first
// barrier, which already find nothing in memory.
func (s *Store) maybeEnableCompactions() {
	s.mu.Lock()
	ready := s.downloading == 0 && !s.awaitsFirstEpoch
	s.mu.Unlock()
	if ready {
		s.scheduler.setEnabled(true)
	}
}

// Settled reports whether all restored files are on the local disk, verified or not, and the store has not failed. Any
// goroutine may call it.
func (s *Store) Settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.downloading == 0 && s.Err() == nil
}
