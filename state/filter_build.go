package state

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// This file decides when the absence filter (filter.go) is rebuilt, and rebuilds it by scanning all rows in the
// background. The same scan makes the presence map exact. There are two reasons for a build:
//   - A restore has dropped the filter, and lookups of absent keys have since cost about as much as the scan will.
//   - Most keys in the filter belong to deleted rows, which a Bloom filter cannot forget.
//
// Invariant: a new filter is installed only if it contains every row of the store. The build is registered and its
// iterator is opened under Store.writeMu. So each row is either seen by the iterator, or written later by WriteEpoch,
// which adds it to the registered build too. Restore does not know its rows, so it cancels the build, which then starts
// again.

// filterRowsPerMiss is how many rows a build scans in the time that Pebble needs to look up one absent key.
const filterRowsPerMiss = 16

// recordMisses counts n lookups that found no row while there was no filter, and starts a build when it pays. A job
// that only reads existing keys needs no filter, and so does not scan all its state right after a restart. A small
// store gets its filter at once.
func (s *Store) recordMisses(n int64) {
	n = s.misses.Add(n)
	if s.opts.NoBackground || !s.Settled() { // Restore builds it, or downloadAndVerify calls again
		return
	}
	s.mu.Lock()
	var rows int64
	for _, f := range s.chain {
		rows += f.Rows
	}
	due := !s.buildingFilter && s.filter.Load() == nil && rows > 0 &&
		(rows < filterRebuildKeys || n > rows/filterRowsPerMiss)
	s.mu.Unlock()
	if due {
		s.misses.Store(0)
		s.spawn(s.buildFilter)
	}
}

// A filterBuild is a filter that is being built.
type filterBuild struct {
	filter  *filter
	written []stateGroup // by WriteEpoch since the build began
}

// filterRebuildKeys is the size below which a filter is cheap: it is built right after a restore, and is never rebuilt
// for deleted keys.
const filterRebuildKeys = 256 << 10

// maybeRebuildFilter starts a build if more than half of the filter's keys seem to belong to deleted rows.
func (s *Store) maybeRebuildFilter() {
	f := s.filter.Load()
	if f == nil || s.opts.NoBackground {
		return
	}
	keys, _ := f.stats()
	if keys < filterRebuildKeys || !s.Settled() {
		return
	}
	// The estimate may be too low. Requiring twice the keys of the last build keeps it from causing endless builds.
	if rows, ok := s.estimateRows(); ok && keys > 2*max(rows, s.lastBuildKeys()) {
		s.spawn(s.buildFilter)
	}
}

// estimateRows estimates the number of rows in Pebble, including overwritten ones. ok is false until Pebble has loaded
// the statistics for more than half of its bytes.
func (s *Store) estimateRows() (rows int64, ok bool) {
	levels, err := s.db.SSTables()
	var known, unknown uint64 // bytes
	for _, l := range levels {
		for _, t := range l {
			n := t.TableStats.NumEntries
			if n > 0 {
				// A tombstone is no row itself, and presumably hides one.
				rows += int64(n) - int64(min(n, 2*t.TableStats.NumDeletions))
				known += t.Size
			} else {
				unknown += t.Size
			}
		}
	}
	if err != nil || known <= unknown {
		return 0, false
	}
	return int64(float64(rows) * float64(known+unknown) / float64(known)), true
}

// lastBuildKeys returns the number of keys that the last build found.
func (s *Store) lastBuildKeys() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keysAtLastBuild
}

// buildFilter rebuilds the filter and the presence map, and starts again if a Restore interferes. With
// Options.NoBackground, the caller holds s.writeMu. Otherwise it must not.
func (s *Store) buildFilter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.buildingFilter {
		return
	}
	s.buildingFilter = true
	for done := false; !done && !s.closed && s.downloading == 0; {
		s.mu.Unlock()
		done = s.tryBuildFilter()
		s.mu.Lock()
	}
	s.buildingFilter = false
}

// tryBuildFilter runs one build. It returns false if a Restore has canceled it.
func (s *Store) tryBuildFilter() bool {
	if !s.opts.NoBackground {
		s.writeMu.Lock()
	}
	bytes := s.Bytes()
	s.mu.Lock()
	var rows int64
	for _, f := range s.chain {
		rows += f.Rows
	}
	f := s.filter.Load()
	if f != nil {
		keys, _ := f.stats()
		rows = min(rows, keys)
	}
	// Leave room for 50% more keys. The chain also counts overwritten rows, so cap that at 8 bytes of files per row.
	b := &filterBuild{filter: newFilter(min(rows+rows/2, bytes/8))}
	s.filterBuild = b
	s.mu.Unlock()
	it, err := s.db.NewIter(nil)
	if !s.opts.NoBackground {
		s.writeMu.Unlock()
	}
	var stateGroups []stateGroup
	if err == nil {
		stateGroups, err = s.fillFilter(b.filter, it)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.filterBuild != b {
		return false
	}
	s.filterBuild = nil
	if err != nil {
		if s.ctx.Err() == nil {
			s.opts.Log.Error("absence filter not built", "dir", s.opts.Dir, "error", err)
		}
		return true
	}
	s.keysAtLastBuild, _ = b.filter.stats()
	s.setFilter(b.filter)
	s.presence.replace(append(stateGroups, b.written...))
	return true
}

// fillFilter adds every row of it to f, and closes it. It returns the states and key groups that have rows.
func (s *Store) fillFilter(f *filter, it *pebble.Iterator) (stateGroups []stateGroup, err error) {
	hashes := make([]uint64, 0, hashBatch)
	var prefix []byte
	panes, known := false, false
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		if len(key) < 4 {
			continue
		}
		// The first four bytes of a key are its key group and its state.
		if !bytes.Equal(prefix, key[:4]) {
			prefix = append(prefix[:0], key[:4]...)
			group, state := dataflow.RowGroup(key)
			panes, known = s.hasPanes[state]
			stateGroups = append(stateGroups, stateGroup{state, group})
		}
		if !known {
			continue
		}
		if k, ok := dataflow.ParseRowKey(key, panes); ok {
			hashes = append(hashes, dataflow.FilterHash(k.State, k.Pane, k.Hash))
		}
		if len(hashes) == hashBatch {
			f.add(hashes)
			hashes = hashes[:0]
			if s.ctx.Err() != nil {
				break
			}
		}
	}
	f.add(hashes)
	err = it.Close()
	if s.ctx.Err() != nil {
		err = context.Cause(s.ctx)
	}
	return slices.Clip(stateGroups), err
}
