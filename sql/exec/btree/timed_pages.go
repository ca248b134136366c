package btree

import "github.com/weirstream/weir/stream"

// This file keeps the pages of timed trees. A stored graph fixes the names and types of its states, so the pages live
// in map states that once had chunks of rows, under negated IDs, which cannot collide with those of chunks.

// A Chunk is an entry of such a map state.
type Chunk = chunk

// Stored: schemas have the name chunk and its exported fields. Never rename them.
type chunk struct {
	Rows    []TimedRow // only the conversion in package sqlstate reads them
	Entries Page
}

// HeapBytes reports the memory that counts against the state budget.
func (c *Chunk) HeapBytes() int { return cap(c.Entries) }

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
