package btree

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// A TimedState is the state of a key of an interval, temporal or lookup join, or of a sort.
type TimedState = timedState

// Stored: schemas have the name timedState and its exported fields. Never rename them.
type timedState struct {
	Sides [2]TimedTree // for each input

	// BestScore is the complement of the lowest score that the unique row has been emitted with; see contest.lasting.
	BestScore uint64 `state:"-"`

	// The rest is empty unless an earlier version has stored the key; see convert. Those versions had structs for the
	// pointers, so they refuse this type and do not take its keys for empty.
	Left, Right *releasedBuffer // of an interval join
	Waiting     *releasedBuffer // of the others
	Versions    []TimedVersion  // of a temporal join
	Table       []column.Packed // of a lookup join
	Alarm       *operator.Alarm // of all: a copy of the timer
}

// HeapBytes is for the state budget.
func (s *TimedState) HeapBytes() int {
	return cap(s.Sides[0].Root) + cap(s.Sides[1].Root) + s.oldLayoutBytes()
}

// TimedKeys are the keys of one call of an operator with a TimedState.
type TimedKeys = stream.Keys[TimedState, Row]

// A TimedStore gives a subtask the TimedState of its keys.
type TimedStore struct {
	operator.HoldsNothing[TimedState, Row]
	Forests [2]TimedForest
	chunks  [2]ChunkStore
}

// NewTimedStore returns a store that keeps the pages of each side's trees in a map state. Both may be the same.
func NewTimedStore(left, right ChunkStore) TimedStore {
	t := TimedStore{chunks: [2]ChunkStore{left, right}}
	for i, store := range t.chunks {
		t.Forests[i].Forest = Forest{Index: int64(i), Trees: 2, Width: markBytes, LeafBytes: PageBytes}
		t.Forests[i].store = store
	}
	return t
}

// Begin must be called at the start of each call of the processor.
func (t *TimedStore) Begin(keys TimedKeys) {
	t.Forests[0].Begin(keys.Scope())
	t.Forests[1].Begin(keys.Scope())
}

// Change is Keys.Change, and converts the state if an earlier version has stored it.
func (t *TimedStore) Change(keys TimedKeys, i int) *TimedState {
	s := keys.Change(i)
	if s.hasOldLayout() {
		t.migrate(keys.Scope(), s)
	}
	return s
}

// Read is Change for a state that is only read. A key without one gets an empty one, which DropIfEmpty removes.
func (t *TimedStore) Read(keys TimedKeys, i int) *TimedState {
	s := keys.Read(i)
	if s != nil && !s.hasOldLayout() {
		return s
	}
	return t.Change(keys, i)
}

// DropIfEmpty is for the state of the current key.
func (s *TimedState) DropIfEmpty(keys TimedKeys) {
	if s.Sides[0].Empty() && s.Sides[1].Empty() {
		keys.Drop()
	}
}

// SetTimerBy makes the timer of the current key fire at a time or before it.
func SetTimerBy(keys TimedKeys, at int64) {
	if at != operator.Never {
		keys.SetTimer(time.UnixMicro(at))
	}
}

// A TimedVersion is a row of a table from a time on.
type TimedVersion = timedVersion

// Stored: schemas have the name timedVersion and its exported fields. Never rename them.
type timedVersion struct {
	At   int64 // never: a delete without a time
	Gone bool
	Row  column.Packed
}

// Stored returns a version as its tree has it. The mark says that it is a delete.
func (v TimedVersion) Stored() TimedRow { return TimedRow{Row: v.Row, Until: v.At, Matched: v.Gone} }
