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

// tailReads is how many object tails one restore reads at a time.
const tailReads = 128

// Restore links the files of one or more parts into the store, clipped to the key
// groups owned. The files of one part must stay in their order, oldest first, and
// have Groups cut to what their part owned, as Files returns them. Files whose Local
// is set are linked on this disk if their length is right; the others are read from
// the object store, and fetched in the background. Settled tells when all of it is here, and
// Local when it is compared with its checksums as well; a file that is bad here and there makes
// the store fail with a *CorruptError.
//
// It may be called more than once, to take over key groups, or with files that are newer than
// all that their groups hold. An error means that the attempt must fail.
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
	s.filterBuild = nil // what is being built does not know these rows
	s.mu.Unlock()
	s.setFilter(nil)
	s.misses.Store(0)
	for _, r := range refs {
		s.presence.addAll(r.Groups)
	}
	missing := slices.DeleteFunc(slices.Clone(backings), func(backing *backingFile) bool { return backing.localPath() != "" })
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
	s.spawn(func() { s.downloadAndVerify(backings, missing) })
	linked := refs
	if s.standby.Load() {
		linked = s.premerge(ctx, refs)
	}
	runs := ingestBatches(linked)
	for _, batch := range runs {
		if err := s.ingestExternal(ctx, batch); err != nil {
			s.fail(fmt.Errorf("state: linking restored files: %w", err))
			return s.Err()
		}
	}
	s.mu.Lock()
	for i := range refs {
		refs[i].Local = ""
	}
	s.chain, s.hasOverlappingRuns = append(s.chain, refs...), s.hasOverlappingRuns || runsOverlap(runs)
	chain := slices.Clone(s.chain)
	s.mu.Unlock()
	s.cursors.setSegments(chain, owned)
	if s.opts.NoBackground {
		s.buildFilter()
	}
	s.recordMisses(0)
	return nil
}

// ingestExternal links files into Pebble in one atomic step. s.write is held.
func (s *Store) ingestExternal(ctx context.Context, files []pebble.ExternalFile) error {
	defer s.cursors.clear()
	_, err := s.db.IngestExternalFiles(ctx, files)
	for try := 0; try < readRetries && err != nil && ctx.Err() == nil && s.awaitVerification() == nil; try++ {
		_, err = s.db.IngestExternalFiles(ctx, files)
	}
	return err
}

// toExternalFile returns a file as Pebble takes it. The end is exclusive, for Pebble
// refuses an inclusive one inside a drop.
func toExternalFile(f dataflow.FileRef) pebble.ExternalFile {
	from, to := bounds(f)
	return pebble.ExternalFile{
		Locator: locator, ObjName: fileName(f), Size: clippedSize(f), HasPointKey: true,
		StartKey: from, EndKey: to,
	}
}

// registerFiles makes the sources of restored files known and links their local copies.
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
			return nil, fmt.Errorf("state: file %s of epoch %d has no object and no local copy of %d bytes at %q", name, r.Epoch, r.Length, r.Local)
		}
		s.storage.put(backing)
		backings = append(backings, backing)
	}
	return backings, nil
}

// ingestBatches groups files into calls of IngestExternalFiles: consecutive ones that do
// not overlap.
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

// downloadAndVerify brings the absent files of a restore here, then lets Pebble compact and builds the
// filter. At last it compares the files that were here before with their checksums.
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

// endRestorePhase ends one half of localize, which left counts the restores of.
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

// verifyPauseFactor is how many times as long as a read for a comparison took nothing is read for it: the
// first rows of an attempt wait for the same disk, and Pebble checks each block that it reads.
const (
	verifyPauseFactor = 19
	minVerifyRead     = 100 * time.Microsecond // is taken for the time of a shorter one
)

// throttleVerification is called after each read of a comparison, until somebody wants to know what comes of it.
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

// downloadAll brings the files of sources here, as many files at a time as the stores of the worker may.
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

// maybeEnableCompactions lets Pebble compact if all files are here and an epoch was written since the
// restore: many files at once want all rows written anew, and the first barrier of an attempt
// has rows before it that are slow enough.
func (s *Store) maybeEnableCompactions() {
	s.mu.Lock()
	ready := s.downloading == 0 && !s.awaitsFirstEpoch
	s.mu.Unlock()
	if ready {
		s.scheduler.setEnabled(true)
	}
}

// Settled reports whether every restored file is on this disk. Any goroutine.
func (s *Store) Settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.downloading == 0 && s.Err() == nil
}
