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

// A pin is a table that Pebble wrote, linked so that it outlives Pebble's interest
// in it. Its FileRef is what the table is called in a chain, without bounds.
type pin struct{ ref dataflow.FileRef }

// rebaseSubLevels is the number of sorted runs in level 0 above which a rebase
// waits for compactions, unless three quarters of the chain are superseded: where epochs come
// faster than Pebble follows, there never are fewer.
const rebaseSubLevels = compactSubLevels + 2

// maybeRebase replaces the chain by Pebble's own tables when more than half of its
// bytes are superseded: when the epoch files have reached the live size, or rows are
// gone. It also does when Pebble has put in order what a restore gave it, so that the next one
// need not. A failure is logged, for the chain is good without it. s.write is held.
func (s *Store) maybeRebase() {
	s.mu.Lock()
	chainBytes, skip, overlapping := s.chainBytesLocked(), s.downloading > 0 || s.closed || s.heldLocked(), s.hasOverlappingRuns
	s.mu.Unlock()
	if skip || chainBytes < s.opts.RebaseBytes {
		return
	}
	live, external, unpinned, err := s.tableBytes()
	compactedSinceRestore := overlapping && external < live/8
	switch {
	case err != nil:
	case chainBytes >= 4*live, (chainBytes >= 2*live || compactedSinceRestore && (unpinned < live/8 || s.opts.NoBackground)) && s.SubLevels() <= rebaseSubLevels:
		if err := s.rebase(); err != nil {
			s.opts.Log.Warn("chain not rebased", "dir", s.opts.Dir, "error", err)
		}
	case (chainBytes >= 2*live-live/4 || compactedSinceRestore) && !s.opts.NoBackground:
		s.spawn(s.pinAhead)
	}
}

// chainBytesLocked returns the size of the chain. s.mu is held.
func (s *Store) chainBytesLocked() (n int64) {
	for _, f := range s.chain {
		n += int64(clippedSize(f))
	}
	return n
}

// pinAhead links and sums the tables that a rebase will want soon, so that it need
// not do so while an epoch waits for it.
func (s *Store) pinAhead() {
	s.mu.Lock()
	busy, epoch := s.pinning, s.epoch
	s.pinning = true
	s.mu.Unlock()
	if busy {
		return
	}
	levels, err := s.db.SSTables() // not the provider's list: that has tables being written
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
				continue // compacted away, or pinned before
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

// tableBytes returns the size of Pebble's tables, of those that are files of the chain still, and of its own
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

// runsOverlap reports whether files that are linked in these batches are mostly in runs that overlap each other, so
// that Pebble will write all rows anew.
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

// rebase makes Pebble's current tables the chain: level 6 first, level 0 last, there
// oldest first. Tables that are epoch files stay what they are, and those at the end
// go on being epoch files.
func (s *Store) rebase() error {
	var chain []dataflow.FileRef
	var pins map[uint64]*pin
	var err error
	for range 3 { // a table that a compaction removed meanwhile cannot be linked
		if chain, pins, err = s.listTables(); !errors.Is(err, iofs.ErrNotExist) {
			break
		}
	}
	if err != nil {
		return err
	}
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

// tablePaths returns where the tables that Pebble wrote, or is writing, are, by
// number.
func (s *Store) tablePaths() map[uint64]string {
	paths := map[uint64]string{}
	for _, o := range s.db.ObjProvider().List() {
		if !o.IsExternal() {
			paths[uint64(o.DiskFileNum)] = s.db.ObjProvider().Path(o)
		}
	}
	return paths
}

// listTables returns Pebble's tables in restore order and the pins made for it.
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
					// Merged away before Pebble let go of it: no manifest names its object any
					// more, so that a sweep may have deleted it. It is uploaded again.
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

// pinTable links a table of Pebble and sums it, unless that was done before. step is called after each read.
func (s *Store) pinTable(num uint64, path string, epoch dataflow.Epoch, made map[uint64]*pin) (p *pin, fresh bool, err error) {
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

// tableBounds returns the first and last key that a table may hold.
func tableBounds(t *pebble.SSTableInfo) (from, to []byte) {
	from, to = bytes.Clone(t.Smallest.UserKey), t.Largest.UserKey
	if t.Largest.IsExclusiveSentinel() {
		return from, keyBelow(to)
	}
	return from, bytes.Clone(to)
}
