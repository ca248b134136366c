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

// A cursor is an iterator that is kept from one Load to the next. A new one opens a table of every sorted
// run, which costs a few rows more than reading them does.
type cursor struct {
	*pebble.Iterator
	segment      int                // of its shelf
	groups       dataflow.KeyGroups // of that side
	useL6Filters bool               // it asks the filters of level 6
	generation   int64              // of its shelf when it was made
	rows         int                // that it was asked for
	wasCostly    bool               // the last that was looked at lay in many files
}

// tooCostly counts a row that it stands at, and tells now and then that the last ones have each taken many blocks
// from files because they lie in many. It may move on.
func (c *cursor) tooCostly() bool {
	c.rows++
	if c.rows%costSampleRows != 0 {
		return false
	}
	was := c.wasCostly
	c.wasCostly = false
	if c.Valid() {
		c.Next() // over all versions of the row
		stats := c.Stats()
		read := stats.InternalStats.BlockBytes - stats.InternalStats.BlockBytesInCache
		c.wasCostly = stats.ForwardStepCount[pebble.InternalIterCall] >= costlyVersions && read > costSampleRows*costlyBytesPerRow
	}
	c.ResetStats()
	return was && c.wasCostly
}

// A cursorCache holds the cursors of a store while nobody reads. A cursor sees the files that there were when
// it was made, and keeps them on disk: it is dropped when others are linked, and after each checkpoint.
//
// A store that was restored from several has the files of each side by side in its sorted runs. It has a
// cursor for each side, for one that crosses a seam opens another table of every run.
type cursorCache struct {
	db *pebble.DB

	mu         sync.Mutex
	boundaries []int // key groups at which another side begins, ascending
	idle       [maxBoundaries + 1]*cursor
	generation int64 // times that it was cleared
}

const (
	maxBoundaries    = 7
	minBoundaryFiles = 4 // begin at a group that is one, at least
)

// take returns a cursor for the side of a key group.
func (s *cursorCache) take(group int, useL6Filters bool) (*cursor, error) {
	s.mu.Lock()
	segment, _ := slices.BinarySearch(s.boundaries, group+1)
	groups := dataflow.KeyGroups{To: math.MaxInt}
	if segment > 0 {
		groups.From = s.boundaries[segment-1]
	}
	if segment < len(s.boundaries) {
		groups.To = s.boundaries[segment]
	}
	c, generation := s.idle[segment], s.generation
	s.idle[segment] = nil
	s.mu.Unlock()
	if c != nil && c.useL6Filters == useL6Filters {
		return c, nil
	}
	c.close()
	it, err := s.db.NewIter(&pebble.IterOptions{UseL6Filters: useL6Filters})
	if err != nil {
		return nil, err
	}
	return &cursor{Iterator: it, segment: segment, groups: groups, useL6Filters: useL6Filters, generation: generation}, nil
}

// put gives a cursor back, if there is one.
func (s *cursorCache) put(c *cursor) {
	s.mu.Lock()
	if c != nil && s.idle[c.segment] == nil && c.generation == s.generation && c.Error() == nil {
		s.idle[c.segment], c = c, nil
	}
	s.mu.Unlock()
	c.close()
}

// clear drops the cursors, also one that is in use. Any goroutine.
func (s *cursorCache) clear() {
	s.mu.Lock()
	defer s.mu.Unlock() // the store is not closed before its cursors are
	s.clearLocked()
}

func (s *cursorCache) clearLocked() {
	for i, c := range s.idle {
		c.close()
		s.idle[i] = nil
	}
	s.generation++
}

// setSegments finds the seams of a restored chain.
func (s *cursorCache) setSegments(chain []dataflow.FileRef, owned dataflow.KeyGroups) {
	filesStartingAt := map[int]int{}
	for _, f := range chain {
		if f.Level < 0 && f.Groups.From > owned.From {
			filesStartingAt[f.Groups.From]++
		}
	}
	maps.DeleteFunc(filesStartingAt, func(_, files int) bool { return files < minBoundaryFiles })
	boundaries := slices.SortedFunc(maps.Keys(filesStartingAt), func(a, b int) int { return cmp.Or(filesStartingAt[b]-filesStartingAt[a], a-b) })
	boundaries = boundaries[:min(len(boundaries), maxBoundaries)]
	slices.Sort(boundaries)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.boundaries = boundaries
	s.clearLocked()
}

func (c *cursor) close() {
	if c != nil {
		_ = c.Close() // its error is that of a read, which was repeated
	}
}
