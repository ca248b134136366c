package state

import (
	"bytes"
	"errors"
	"fmt"
	iofs "io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// This file keeps checkpoints from growing without bound. Every epoch appends a file to the chain, which is the list of
// files that a checkpoint refers to, so overwritten and deleted rows pile up in it. Pebble's compactions have already
// removed those rows from its own tables. A rebase therefore replaces the chain by the files that Pebble has now:
//
//	before  e1 e2 e3 ... e98          e99 e100  (epoch files)
//	after   L6 tables, L5 tables, ... e99 e100  (Pebble has not compacted e99 and e100 yet)
//
// Flink's incremental checkpoints upload the output of every compaction. Weir uploads tables only at a rebase, which
// normally waits until the chain is twice as large as Pebble's files. That bounds both the upload and the restore.
//
// Invariants:
//   - The new chain restores the same rows as the old one. Store.writeMu keeps epochs out during a rebase, and the
//     files are listed from the oldest data to the newest.
//   - A table is pinned with a hard link before the chain lists it, because a compaction may delete Pebble's own name
//     for it at any time.
//   - A failed rebase leaves the old chain in place, which is still correct.

// A pin is a hard link to one of Pebble's tables, with its length and checksum. Its FileRef has no level or bounds.
type pin struct{ ref dataflow.FileRef }

// rebaseSubLevels is the number of sorted runs in level 0 above which a rebase waits for the compactions that are about
// to replace those files.
const rebaseSubLevels = compactSubLevels + 2

// maybeRebase rebases the chain if that is due, or prepares a rebase that will be due soon. A failure is only logged.
// s.writeMu is held.
func (s *Store) maybeRebase() {
	s.mu.Lock()
	chainBytes, overlapping := s.chainBytesLocked(), s.hasOverlappingRuns
	skip := s.downloading > 0 || s.closed || s.heldLocked()
	s.mu.Unlock()
	if skip || chainBytes < s.opts.RebaseBytes {
		return
	}
	live, external, unpinned, err := s.tableBytes()
	// If Pebble has compacted the overlapping files of a restore, a rebase saves the next restore that work. Such a
	// rebase waits until pinAhead has pinned most tables.
	compactedSinceRestore := overlapping && external < live/8
	due := chainBytes >= 2*live || compactedSinceRestore && (unpinned < live/8 || s.opts.NoBackground)
	switch {
	case err != nil:
	// At four times the live size, the rebase stops waiting for level 0, which never shrinks if epochs arrive faster
	// than Pebble compacts.
	case chainBytes >= 4*live, due && s.SubLevels() <= rebaseSubLevels:
		if err := s.rebase(); err != nil {
			s.opts.Log.Warn("chain not rebased", "dir", s.opts.Dir, "error", err)
		}
	case (chainBytes >= 2*live-live/4 || compactedSinceRestore) && !s.opts.NoBackground:
		s.spawn(s.pinAhead)
	}
}

// chainBytesLocked estimates the bytes of the chain that belong to the owned key groups. s.mu is held.
func (s *Store) chainBytesLocked() (n int64) {
	for _, f := range s.chain {
		n += int64(clippedSize(f))
	}
	return n
}

// pinAhead pins Pebble's tables in the background, so that the coming rebase need not compute their checksums while an
// epoch waits for it.
func (s *Store) pinAhead() {
	s.mu.Lock()
	busy, epoch := s.pinning, s.epoch
	s.pinning = true
	s.mu.Unlock()
	if busy {
		return
	}
	levels, err := s.db.SSTables() // unlike the object provider's list, this omits unfinished tables
	if err != nil {
		levels = nil
	}
	paths := s.tablePaths()
	for _, level := range levels {
		for _, t := range level {
			num := uint64(t.BackingSSTNum)
			if t.BackingType == pebble.BackingTypeExternal || s.ctx.Err() != nil {
				continue
			}
			p, fresh, err := s.pinTable(num, paths[num], epoch, nil)
			if err != nil || !fresh {
				continue // it was compacted away meanwhile, or is already pinned
			}
			s.mu.Lock()
			s.pins[num] = p
			s.ownedFiles[p.ref.Local] = struct{}{}
			s.mu.Unlock()
		}
	}
	s.mu.Lock()
	s.pinning = false
	s.mu.Unlock()
}

// tableBytes returns the size of all files that Pebble holds, of the ingested files among them, and of its own tables
// that are not pinned.
func (s *Store) tableBytes() (all, external, unpinned int64, err error) {
	levels, err := s.db.SSTables()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range levels {
		for _, t := range l {
			all += int64(t.Size)
			if t.BackingType == pebble.BackingTypeExternal {
				external += int64(t.Size)
			} else if s.pins[uint64(t.BackingSSTNum)] == nil {
				unpinned += int64(t.Size)
			}
		}
	}
	return all, external, unpinned, err
}

// runsOverlap reports whether restored files consist mostly of overlapping sorted runs, so that Pebble will rewrite all
// rows. Each batch is one run, and the test is that none has a third of the bytes.
func runsOverlap(batches [][]pebble.ExternalFile) bool {
	var all, largest uint64
	for _, batch := range batches {
		var run uint64
		for _, f := range batch {
			run += f.Size
		}
		all, largest = all+run, max(largest, run)
	}
	return largest < all/3
}

// rebase replaces the chain by Pebble's current files. s.writeMu is held.
func (s *Store) rebase() error {
	var chain []dataflow.FileRef
	var pins map[uint64]*pin
	var err error
	for range 3 { // a compaction may delete a table between listing and pinning it
		if chain, pins, err = s.listTables(); !errors.Is(err, iofs.ErrNotExist) {
			break
		}
	}
	if err != nil {
		return err
	}
	// Ingested files at the end of level 0 count as epoch files again, so that they can still be merged.
	for i := len(chain) - 1; i >= 0 && s.storage.lookup(&chain[i]) != nil && chain[i].Level == 0; i-- {
		chain[i].Level = -1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for n, p := range pins {
		s.pins[n] = p
		s.ownedFiles[p.ref.Local] = struct{}{}
		s.written.RebaseBytes += p.ref.Length
	}
	s.written.Rebases++
	s.chain, s.hasOverlappingRuns = chain, false
	return nil
}

// tablePaths returns the paths of the tables that Pebble has written or is writing, by file number.
func (s *Store) tablePaths() map[uint64]string {
	paths := map[uint64]string{}
	for _, o := range s.db.ObjProvider().List() {
		if !o.IsExternal() {
			paths[uint64(o.DiskFileNum)] = s.db.ObjProvider().Path(o)
		}
	}
	return paths
}

// listTables returns Pebble's files in restore order: from level 6 to level 0, and oldest first within level 0. It also
// returns the pins that it has made, which it removes again after an error.
func (s *Store) listTables() (chain []dataflow.FileRef, made map[uint64]*pin, err error) {
	made = map[uint64]*pin{}
	defer func() {
		if err != nil {
			for _, p := range made {
				s.fs.Remove(p.ref.Local)
			}
		}
	}()
	levels, err := s.db.SSTables()
	if err != nil {
		return nil, made, err
	}
	names, paths := map[uint64]string{}, s.tablePaths()
	for _, o := range s.db.ObjProvider().List() {
		if o.IsExternal() {
			names[uint64(o.DiskFileNum)] = o.Remote.CustomObjectName
		}
	}
	inChain := map[string]bool{}
	s.mu.Lock()
	groups, epoch := s.groups, s.epoch
	for _, r := range s.chain {
		inChain[fileName(r)] = true
	}
	s.mu.Unlock()
	for level := len(levels) - 1; level >= 0; level-- {
		for i := range levels[level] {
			t := &levels[level][i]
			num := uint64(t.BackingSSTNum)
			var ref dataflow.FileRef
			if t.BackingType == pebble.BackingTypeExternal {
				backing := s.storage.get(names[num])
				if backing == nil {
					return nil, made, fmt.Errorf("state: external table %d: %w", num, iofs.ErrNotExist)
				}
				ref = backing.ref()
				if !inChain[fileName(ref)] && backing.localPath() != "" {
					// A merge has removed this file from the chain, but Pebble still uses it. No recent manifest lists
					// its object, so the garbage collector may have deleted that. It must be uploaded again.
					ref.Object, ref.Offset = "", 0
				}
			} else {
				p, fresh, err := s.pinTable(num, paths[num], epoch, made)
				if err != nil {
					return nil, made, err
				}
				if fresh {
					made[num] = p
				}
				ref = p.ref
			}
			ref.Level = level
			// Pebble may use only a part of the file, so the bounds come from Pebble.
			ref.Smallest, ref.Largest = tableBounds(t)
			ref.Groups = groupsOf(ref.Smallest, ref.Largest).Intersect(groups)
			ref.Rows = int64(t.TableStats.NumEntries)
			if ref.Groups.Len() > 0 {
				chain = append(chain, ref)
			}
		}
	}
	return chain, made, nil
}

// pinTable returns the pin of a table from s.pins or from made. If there is none, it makes one and reports it as fresh,
// and the caller must record it.
func (s *Store) pinTable(
	num uint64, path string, epoch dataflow.Epoch, made map[uint64]*pin,
) (p *pin, fresh bool, err error) {
	s.mu.Lock()
	p = s.pins[num]
	s.mu.Unlock()
	if p == nil {
		p = made[num]
	}
	if p != nil {
		return p, false, nil
	}
	if path == "" {
		return nil, false, fmt.Errorf("state: table %d: %w", num, iofs.ErrNotExist)
	}
	// The final name contains the checksum, which is not known yet.
	tmp := s.fs.PathJoin(s.dir, fmt.Sprintf("tmp-%d", s.lastFileNum.Add(1)))
	if err := s.fs.Link(path, tmp); err != nil {
		return nil, false, err
	}
	ref := dataflow.FileRef{Epoch: epoch, Seq: int(num)}
	if ref.Length, ref.CRC32C, err = checksumOf(s.ctx, s.fs, tmp, s.opts.Clock, func(time.Duration) {}); err == nil {
		ref.Local = s.pathOf(ref)
		err = s.fs.Rename(tmp, ref.Local)
	}
	if err != nil {
		s.fs.Remove(tmp)
		return nil, false, err
	}
	return &pin{ref}, true, nil
}

// tableBounds returns the first and the last key that a table may hold, both inclusive.
func tableBounds(t *pebble.SSTableInfo) (from, to []byte) {
	from, to = bytes.Clone(t.Smallest.UserKey), t.Largest.UserKey
	if t.Largest.IsExclusiveSentinel() {
		return from, keyBelow(to)
	}
	return from, bytes.Clone(to)
}
