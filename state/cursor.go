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
	side   int                // of its shelf
	groups dataflow.KeyGroups // of that side
	doubt  bool               // it asks the filters of level 6
	age    int64              // of its shelf when it was made
	rows   int                // that it was asked for
	many   bool               // the last that was looked at lay in many files
}

// dear counts a row that it stands at, and tells now and then that the last ones have each taken many blocks
// from files because they lie in many. It may move on.
func (c *cursor) dear() bool {
	c.rows++
	if c.rows%dearRows != 0 {
		return false
	}
	was := c.many
	c.many = false
	if c.Valid() {
		c.Next() // over all versions of the row
		did := c.Stats()
		read := did.InternalStats.BlockBytes - did.InternalStats.BlockBytesInCache
		c.many = did.ForwardStepCount[pebble.InternalIterCall] >= dearVersions && read > dearRows*dearBytes
	}
	c.ResetStats()
	return was && c.many
}

// A shelf holds the cursors of a store while nobody reads. A cursor sees the files that there were when
// it was made, and keeps them on disk: it is dropped when others are linked, and after each checkpoint.
//
// A store that was restored from several has the files of each side by side in its sorted runs. It has a
// cursor for each side, for one that crosses a seam opens another table of every run.
type shelf struct {
	open func(*pebble.IterOptions) (*pebble.Iterator, error)

	mu    sync.Mutex
	seams []int // key groups at which another side begins, ascending
	kept  [mostSeams + 1]*cursor
	age   int64 // times that it was cleared
}

const (
	mostSeams = 7
	seamFiles = 4 // begin at a group that is one, at least
)

// take returns a cursor for the side of a key group.
func (s *shelf) take(group int, doubt bool) (*cursor, error) {
	s.mu.Lock()
	side, _ := slices.BinarySearch(s.seams, group+1)
	groups := dataflow.KeyGroups{To: math.MaxInt}
	if side > 0 {
		groups.From = s.seams[side-1]
	}
	if side < len(s.seams) {
		groups.To = s.seams[side]
	}
	c, age := s.kept[side], s.age
	s.kept[side] = nil
	s.mu.Unlock()
	if c != nil && c.doubt == doubt {
		return c, nil
	}
	c.close()
	it, err := s.open(&pebble.IterOptions{UseL6Filters: doubt})
	if err != nil {
		return nil, err
	}
	return &cursor{Iterator: it, side: side, groups: groups, doubt: doubt, age: age}, nil
}

// put gives a cursor back, if there is one.
func (s *shelf) put(c *cursor) {
	s.mu.Lock()
	if c != nil && s.kept[c.side] == nil && c.age == s.age && c.Error() == nil {
		s.kept[c.side], c = c, nil
	}
	s.mu.Unlock()
	c.close()
}

// clear drops the cursors, also one that is in use. Any goroutine.
func (s *shelf) clear() {
	s.mu.Lock()
	defer s.mu.Unlock() // the store is not closed before its cursors are
	s.drop()
}

func (s *shelf) drop() {
	for i, c := range s.kept {
		c.close()
		s.kept[i] = nil
	}
	s.age++
}

// divide finds the seams of a restored chain.
func (s *shelf) divide(chain []dataflow.FileRef, owned dataflow.KeyGroups) {
	begin := map[int]int{}
	for _, f := range chain {
		if f.Level < 0 && f.Groups.From > owned.From {
			begin[f.Groups.From]++
		}
	}
	maps.DeleteFunc(begin, func(_, files int) bool { return files < seamFiles })
	seams := slices.SortedFunc(maps.Keys(begin), func(a, b int) int { return cmp.Or(begin[b]-begin[a], a-b) })
	seams = seams[:min(len(seams), mostSeams)]
	slices.Sort(seams)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seams = seams
	s.drop()
}

func (c *cursor) close() {
	if c != nil {
		_ = c.Close() // its error is that of a read, which was repeated
	}
}
