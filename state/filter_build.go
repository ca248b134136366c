package state

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// filterRowsPerMiss is how many rows are taken into a filter in the time of one look-up that
// finds nothing because there is none.
const filterRowsPerMiss = 16

// recordMisses counts look-ups since a restore that found no row. A filter is built when they have
// cost about as much as that will: a job that knows its keys needs none, and has better to do
// than to read all its state when it has just started again.
func (s *Store) recordMisses(n int64) {
	n = s.misses.Add(n)
	if s.opts.NoBackground || !s.Settled() { // Restore builds it, or localize asks again
		return
	}
	s.mu.Lock()
	var rows int64
	for _, f := range s.chain {
		rows += f.Rows
	}
	due := !s.buildingFilter && s.filter.Load() == nil && rows > 0 && (rows < filterRebuildKeys || n > rows/filterRowsPerMiss)
	s.mu.Unlock()
	if due {
		s.misses.Store(0)
		s.spawn(s.buildFilter)
	}
}

// A filterBuild is a filter that is being built, with the places that were written
// meanwhile.
type filterBuild struct {
	filter  *filter
	written []stateGroup
}

// filterRebuildKeys is the number of keys below which a filter is never rebuilt.
const filterRebuildKeys = 256 << 10

// maybeRebuildFilter starts a new filter when more than half of the keys in the old
// one are of rows that are gone.
func (s *Store) maybeRebuildFilter() {
	f := s.filter.Load()
	if f == nil || s.opts.NoBackground {
		return
	}
	keys, _ := f.stats()
	if keys < filterRebuildKeys || !s.Settled() {
		return
	}
	if rows, ok := s.estimateRows(); ok && keys > 2*max(rows, s.lastBuildKeys()) {
		s.spawn(s.buildFilter)
	}
}

// estimateRows returns about how many rows Pebble's tables hold, superseded ones
// included; ok is false while nothing is known about half of them.
func (s *Store) estimateRows() (rows int64, ok bool) {
	levels, err := s.db.SSTables()
	var known, unknown uint64 // bytes
	for _, l := range levels {
		for _, t := range l {
			n := t.TableStats.NumEntries
			if n > 0 {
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

// lastBuildKeys returns how many keys the last filter build found.
func (s *Store) lastBuildKeys() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keysAtLastBuild
}

// buildFilter builds the filter and the presence map from the rows that Pebble
// holds, again if a Restore comes between. With Options.NoBackground s.write is held
// by the caller, else it is taken.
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

// tryBuildFilter reports false if a Restore made its work useless.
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
	// Room for half as many again, but for no more rows than fit into the tables.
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

func (s *Store) fillFilter(f *filter, it *pebble.Iterator) (stateGroups []stateGroup, err error) {
	hashes := make([]uint64, 0, hashBatch)
	var prefix []byte
	panes, known := false, false
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		if len(key) < 4 {
			continue
		}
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
