package btree

import (
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// Up to c49e4537, the operators with a TimedState were actors. A job that runs on keeps its stored graph, and so the
// operators and the states that those had. Their timers need no conversion, and a key is converted when it is next used.

// A releasedBuffer has its newest rows, and the numbers of the chunks with the others.
//
// Stored: schemas have the name releasedBuffer and its exported fields. Never rename them.
type releasedBuffer struct {
	Recent []TimedRow
	Chunks []struct{ ID, MinAt, MinUntil, MaxUntil int64 }
	NextID int64
}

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

// migrate moves the released rows of the current key into its trees.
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

// A Chunk is either rows of a releasedBuffer or a page.
type Chunk = chunk

// Stored: schemas have the name chunk and its exported fields. Never rename them.
type chunk struct {
	Rows    []TimedRow
	Entries Page
}

// HeapBytes is for the state budget.
func (c *Chunk) HeapBytes() int {
	n := cap(c.Entries)
	for _, r := range c.Rows {
		n += operator.RowOverhead + len(r.Row)
	}
	return n
}

// A ChunkStore is a map state of those actors as a pageStore. Pages have their negated numbers, which no rows have.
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
