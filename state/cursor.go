package state

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// A cursor is an iterator that is kept from one Load to the next. A new one opens a table of every sorted
// run, which costs a few rows more than reading them does.
type cursor struct {
	*pebble.Iterator
	doubt bool  // it asks the filters of level 6
	age   int64 // of its shelf when it was made
	rows  int   // that it was asked for
	many  bool  // the last that was looked at lay in many files
}

// dear counts a row that it stands at, and tells now and then that the last ones have each taken many blocks
// from files because they lie in many. It may move on.
func (c *cursor) dear() bool {
	if c.rows++; c.rows%dearRows != 0 {
		return false
	}
	was := c.many
	if c.many = false; c.Valid() {
		c.Next() // over all versions of the row
		did := c.Stats()
		read := did.InternalStats.BlockBytes - did.InternalStats.BlockBytesInCache
		c.many = did.ForwardStepCount[pebble.InternalIterCall] >= dearVersions && read > dearRows*dearBytes
	}
	c.ResetStats()
	return was && c.many
}

// A shelf holds the cursor of a store while nobody reads. A cursor sees the files that there were when
// it was made, and keeps them on disk: it is dropped when others are linked, and after each checkpoint.
type shelf struct {
	mu   sync.Mutex
	kept *cursor
	age  int64 // times that it was cleared
}

// take returns a cursor that sees all rows of db.
func (s *shelf) take(db *pebble.DB, doubt bool) (*cursor, error) {
	s.mu.Lock()
	c, age := s.kept, s.age
	s.kept = nil
	s.mu.Unlock()
	if c != nil && c.doubt == doubt {
		return c, nil
	}
	c.close()
	it, err := db.NewIter(&pebble.IterOptions{UseL6Filters: doubt})
	if err != nil {
		return nil, err
	}
	return &cursor{Iterator: it, doubt: doubt, age: age}, nil
}

// put gives a cursor back.
func (s *shelf) put(c *cursor) {
	s.mu.Lock()
	if s.kept == nil && c.age == s.age && c.Error() == nil {
		s.kept, c = c, nil
	}
	s.mu.Unlock()
	c.close()
}

// clear drops the cursor, also one that is in use. Any goroutine.
func (s *shelf) clear() {
	s.mu.Lock()
	defer s.mu.Unlock() // the store is not closed before its cursor is
	s.kept.close()
	s.kept = nil
	s.age++
}

func (c *cursor) close() {
	if c != nil {
		_ = c.Close() // its error is that of a read, which was repeated
	}
}
