package state

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// This file caches the Pebble iterators of Store.Load between calls. A new iterator opens a file in every sorted run,
// which costs more than reading a few rows.
//
// After a scale-in, a store has the files of several former subtasks side by side in each sorted run. An iterator that
// crosses from one former subtask's key groups to the next must open another file in every run. The key groups are
// therefore divided into segments at those boundaries, with one iterator for each:
//
//	key groups  0 ............ 42 | 43 ........... 85 | 86 .......... 127
//	files       former subtask 0  | former subtask 1  | former subtask 2
//	cursor      segment 0         | segment 1         | segment 2
//
// Invariant: a cursor is never reused after files were ingested, because an iterator sees only the files that existed
// when it was created. Every ingestion clears the cache and increments its generation, so a cursor that was in use
// meanwhile is closed when it is returned. Each complete checkpoint clears the cache too, because an open iterator
// keeps obsolete files on disk.

// A cursor is a Pebble iterator for one segment.
type cursor struct {
	*pebble.Iterator
	segment      int                // its index in cursorCache.idle
	groups       dataflow.KeyGroups // of that segment
	useL6Filters bool               // the option that the iterator was created with
	generation   int64              // of the cache when the cursor was created
	rows         int                // the number of lookups so far
	wasCostly    bool               // the last sample was costly
}

// tooCostly is called after each lookup. It samples the cost every costSampleRows lookups, and reports whether two
// samples in a row read many blocks because their rows have versions in many files. It may move the iterator.
func (c *cursor) tooCostly() bool {
	c.rows++
	if c.rows%costSampleRows != 0 {
		return false
	}
	was := c.wasCostly
	c.wasCostly = false
	if c.Valid() {
		c.Next() // steps over all versions of the row, which the statistics count
		stats := c.Stats()
		read := stats.InternalStats.BlockBytes - stats.InternalStats.BlockBytesInCache
		c.wasCostly = stats.ForwardStepCount[pebble.InternalIterCall] >= costlyVersions &&
			read > costSampleRows*costlyBytesPerRow
	}
	c.ResetStats()
	return was && c.wasCostly
}

// A cursorCache holds a store's cursors while they are not in use. It is safe for concurrent use.
type cursorCache struct {
	db *pebble.DB

	mu         sync.Mutex
	boundaries []int // the first key group of each segment but the first, ascending
	idle       [maxBoundaries + 1]*cursor
	generation int64 // incremented whenever the cache is cleared
}

const (
	maxBoundaries    = 7
	minBoundaryFiles = 4 // a key group is a boundary only if this many epoch files begin at it
)

// take removes the cursor for a key group's segment from the cache, or creates one. The caller returns it with put.
func (cache *cursorCache) take(group int, useL6Filters bool) (*cursor, error) {
	cache.mu.Lock()
	segment, _ := slices.BinarySearch(cache.boundaries, group+1)
	groups := dataflow.KeyGroups{To: math.MaxInt}
	if segment > 0 {
		groups.From = cache.boundaries[segment-1]
	}
	if segment < len(cache.boundaries) {
		groups.To = cache.boundaries[segment]
	}
	c, generation := cache.idle[segment], cache.generation
	cache.idle[segment] = nil
	cache.mu.Unlock()
	if c != nil && c.useL6Filters == useL6Filters {
		return c, nil
	}
	c.close()
	it, err := cache.db.NewIter(&pebble.IterOptions{UseL6Filters: useL6Filters})
	if err != nil {
		return nil, err
	}
	c = &cursor{Iterator: it, segment: segment, groups: groups, useL6Filters: useL6Filters, generation: generation}
	return c, nil
}

// put returns a cursor to the cache, or closes it if it is stale, has failed or is not needed. c may be nil.
func (cache *cursorCache) put(c *cursor) {
	cache.mu.Lock()
	if c != nil && cache.idle[c.segment] == nil && c.generation == cache.generation && c.Error() == nil {
		cache.idle[c.segment], c = c, nil
	}
	cache.mu.Unlock()
	c.close()
}

// clear closes the idle cursors, and makes those in use stale.
func (cache *cursorCache) clear() {
	cache.mu.Lock()
	defer cache.mu.Unlock() // held while closing, so that Store.Close cannot overtake another caller
	cache.clearLocked()
}

func (cache *cursorCache) clearLocked() {
	for i, c := range cache.idle {
		c.close()
		cache.idle[i] = nil
	}
	cache.generation++
}

// setSegments derives the segments from a restored chain. The boundaries are the key groups at which the most epoch
// files begin.
func (cache *cursorCache) setSegments(chain []dataflow.FileRef, owned dataflow.KeyGroups) {
	filesStartingAt := map[int]int{}
	for _, f := range chain {
		if f.Level < 0 && f.Groups.From > owned.From {
			filesStartingAt[f.Groups.From]++
		}
	}
	maps.DeleteFunc(filesStartingAt, func(_, files int) bool { return files < minBoundaryFiles })
	mostFilesFirst := func(a, b int) int { return cmp.Or(filesStartingAt[b]-filesStartingAt[a], a-b) }
	boundaries := slices.SortedFunc(maps.Keys(filesStartingAt), mostFilesFirst)
	boundaries = boundaries[:min(len(boundaries), maxBoundaries)]
	slices.Sort(boundaries)
	cache.mu.Lock()
	defer cache.mu.Unlock()
	cache.boundaries = boundaries
	cache.clearLocked()
}

func (c *cursor) close() {
	if c != nil {
		_ = c.Close() // any error is that of a failed read, which Load has repeated
	}
}
