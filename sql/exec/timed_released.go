package exec

import "github.com/weirstream/weir/stream"

// Up to c49e4537, the operators with a timedState were actors. A job that runs on keeps its stored graph, and so the
// operators and the states that those had. Their timers need no conversion, and a key is converted when it is next used.

// A releasedBuffer has its newest rows, and the numbers of the chunks with the others.
type releasedBuffer struct {
	Recent []timedRow
	Chunks []struct{ ID, MinAt, MinUntil, MaxUntil int64 }
	NextID int64
}

func (s *timedState) released() bool { return s.Alarm != nil }

func (s *timedState) releasedBytes() (n int) {
	for _, b := range [...]*releasedBuffer{s.Left, s.Right, s.Waiting} {
		if b != nil {
			n += (&chunk{Rows: b.Recent}).HeapBytes()
		}
	}
	for _, v := range s.Versions {
		n += rowOverhead + len(v.Row)
	}
	for _, row := range s.Table {
		n += rowOverhead + len(row)
	}
	return n
}

// convert moves the released rows of the current key into its trees.
func (t *timedStore) convert(scope stream.Scope, s *timedState) {
	t.convertBuffer(scope, s, 0, s.Waiting)
	t.convertBuffer(scope, s, 0, s.Left)
	t.convertBuffer(scope, s, 1, s.Right)
	for _, v := range s.Versions {
		t.forests[1].keep(&s.Sides[1], v.stored())
	}
	for _, row := range s.Table {
		t.forests[1].keep(&s.Sides[1], timedRow{Row: row})
	}
	*s = timedState{Sides: s.Sides}
}

func (t *timedStore) convertBuffer(scope stream.Scope, s *timedState, side int, from *releasedBuffer) {
	if from == nil {
		return
	}
	keep := func(rows []timedRow) {
		for _, r := range rows {
			t.forests[side].keep(&s.Sides[side], r)
		}
	}
	for _, c := range from.Chunks {
		stored, _ := t.chunks[side].Peek(scope, c.ID)
		keep(stored.Rows)
		t.chunks[side].Delete(scope, c.ID)
	}
	keep(from.Recent)
}

// A chunk is either rows of a releasedBuffer or a page.
type chunk struct {
	Rows    []timedRow
	Entries page
}

// HeapBytes is for the state budget.
func (c *chunk) HeapBytes() int {
	n := cap(c.Entries)
	for _, r := range c.Rows {
		n += rowOverhead + len(r.Row)
	}
	return n
}

// A chunkStore is a map state of those actors as a pageStore. Pages have their negated numbers, which no rows have.
type chunkStore struct{ *stream.MapState[int64, chunk] }

var (
	leftChunks    = chunkStore{stream.NewMap[int64, chunk]("left")}
	rightChunks   = chunkStore{stream.NewMap[int64, chunk]("right")}
	waitingChunks = chunkStore{stream.NewMap[int64, chunk]("waiting")}
)

func (c chunkStore) read(s stream.Scope, id int64, cache bool) page {
	return getOrPeek(c.MapState, s, -id, cache).Entries
}

func (c chunkStore) edit(s stream.Scope, id int64) *page { return &c.Edit(s, -id).Entries }
func (c chunkStore) add(s stream.Scope, id int64, entries page) {
	c.Put(s, -id, chunk{Entries: entries})
}
func (c chunkStore) delete(s stream.Scope, id int64) { c.Delete(s, -id) }

// passOn adds an operator that emits its rows unchanged. It stands where the stored graphs of released versions have
// an operator whose work is now done by another.
func passOn(rows Rows, name string, uses ...stream.Use) Rows {
	return stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		copy(out.Extend(0, len(rows)), rows)
		return nil
	}, uses...)
}
