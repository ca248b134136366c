package btree

import (
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// This file migrates the state of interval, temporal and lookup joins and of sorts from the layout of earlier releases.
// Up to release c49e4537, these operators kept their rows in lists and chunks instead of timed trees.
//
// Migration is lazy: a key is converted when it is next used, and its timers need no conversion. An upgraded job keeps
// its stored graph, including the names and types of its states. The pages of the trees therefore live in the map
// states of the old chunks, under negated IDs, which cannot collide with those of chunks.

// A releasedBuffer is a list of rows in the old layout. It has the newest rows, and the IDs of chunks with the rest.
//
// Stored: schemas have the name releasedBuffer and its exported fields. Never rename them.
type releasedBuffer struct {
	Recent []TimedRow
	Chunks []struct{ ID, MinAt, MinUntil, MaxUntil int64 }
	NextID int64
}

// hasOldLayout reports whether the key needs migration. Only the old layout has an Alarm.
func (s *TimedState) hasOldLayout() bool { return s.Alarm != nil }

func (s *TimedState) oldLayoutBytes() (n int) {
	for _, b := range [...]*releasedBuffer{s.Left, s.Right, s.Waiting} {
		if b != nil {
			n += (&Chunk{Rows: b.Recent}).HeapBytes()
		}
	}
	for _, v := range s.Versions {
		n += operator.RowOverhead + len(v.Row)
	}
	for _, row := range s.Table {
		n += operator.RowOverhead + len(row)
	}
	return n
}

// migrate moves the rows of the current key from the old layout into its trees.
func (t *TimedStore) migrate(scope stream.Scope, s *TimedState) {
	t.migrateBuffer(scope, s, 0, s.Waiting)
	t.migrateBuffer(scope, s, 0, s.Left)
	t.migrateBuffer(scope, s, 1, s.Right)
	for _, v := range s.Versions {
		t.Forests[1].Insert(&s.Sides[1], v.Stored())
	}
	for _, row := range s.Table {
		t.Forests[1].Insert(&s.Sides[1], TimedRow{Row: row})
	}
	*s = TimedState{Sides: s.Sides}
}

func (t *TimedStore) migrateBuffer(scope stream.Scope, s *TimedState, side int, from *releasedBuffer) {
	if from == nil {
		return
	}
	keep := func(rows []TimedRow) {
		for _, r := range rows {
			t.Forests[side].Insert(&s.Sides[side], r)
		}
	}
	for _, c := range from.Chunks {
		stored, _ := t.chunks[side].Peek(scope, c.ID)
		keep(stored.Rows)
		t.chunks[side].Delete(scope, c.ID)
	}
	keep(from.Recent)
}

// A Chunk is an entry of a map state: either rows of a releasedBuffer, or a page of a tree.
type Chunk = chunk

// Stored: schemas have the name chunk and its exported fields. Never rename them.
type chunk struct {
	Rows    []TimedRow
	Entries Page
}

// HeapBytes reports the memory that counts against the state budget.
func (c *Chunk) HeapBytes() int {
	n := cap(c.Entries)
	for _, r := range c.Rows {
		n += operator.RowOverhead + len(r.Row)
	}
	return n
}

// A ChunkStore is a pageStore that keeps pages in a map state of chunks, under their negated IDs.
type ChunkStore struct{ *stream.MapState[int64, Chunk] }

// The map states that hold the pages of timed trees. Their names are stored: never change them.
var (
	LeftChunks    = ChunkStore{stream.NewMap[int64, Chunk]("left")}
	RightChunks   = ChunkStore{stream.NewMap[int64, Chunk]("right")}
	WaitingChunks = ChunkStore{stream.NewMap[int64, Chunk]("waiting")}
)

func (c ChunkStore) read(s stream.Scope, id int64, cache bool) Page {
	return getOrPeek(c.MapState, s, -id, cache).Entries
}

func (c ChunkStore) edit(s stream.Scope, id int64) *Page { return &c.Edit(s, -id).Entries }

func (c ChunkStore) add(s stream.Scope, id int64, entries Page) {
	c.Put(s, -id, Chunk{Entries: entries})
}

func (c ChunkStore) delete(s stream.Scope, id int64) { c.Delete(s, -id) }
