package btree

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// This file defines the keyed state of interval, temporal and lookup joins and of ORDER BY: for each key, one timed
// tree (timed_tree.go) per input.

// Row is a row of a plan.
type Row = record.Row

// A TimedState is the state of a key of an interval, temporal or lookup join, or of a sort.
// It is stored as the start of a sqlstate.TimedKey, so never rename its fields.
type TimedState struct {
	Sides [2]TimedTree // for each input

	// BestScore is the bitwise complement of the best (lowest) score among the pairs that were emitted for the key's
	// unique row, so 0 means none. It is not checkpointed. See pruning.acrossBatches in package join.
	BestScore uint64 `state:"-"`
}

// HeapBytes reports the memory that counts against the state budget.
func (s *TimedState) HeapBytes() int {
	return cap(s.Sides[0].Root) + cap(s.Sides[1].Root)
}

// TimedKeys are the keys of one call of an operator with a TimedState.
type TimedKeys = stream.Keys[TimedState, Row]

// A TimedStore gives a subtask the TimedState of its keys.
type TimedStore struct {
	operator.HoldsNothing[TimedState, Row]
	Forests [2]TimedForest
}

// NewTimedStore returns a store that keeps the pages of each side's trees in a map state. Both may be the same.
func NewTimedStore(left, right ChunkStore) TimedStore {
	var t TimedStore
	for i, store := range [2]ChunkStore{left, right} {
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

// Read makes key i current and returns its state, without marking it as changed. A key without state gets an empty one,
// which the caller removes with DropIfEmpty.
func (*TimedStore) Read(keys TimedKeys, i int) *TimedState {
	if s := keys.Read(i); s != nil {
		return s
	}
	return keys.Change(i)
}

// DropIfEmpty removes the state and the timers of the current key if it has no rows. s must be that key's state.
func (s *TimedState) DropIfEmpty(keys TimedKeys) {
	if s.Sides[0].Empty() && s.Sides[1].Empty() {
		keys.Drop()
	}
}

// SetTimerBy makes the current key's event-time timer fire no later than at. It ignores operator.Never.
func SetTimerBy(keys TimedKeys, at int64) {
	if at != operator.Never {
		keys.SetTimer(time.UnixMicro(at))
	}
}

// A TimedVersion is a version of a row in the right table of a temporal join. It is valid from At on.
type TimedVersion = timedVersion

// Stored: schemas have the name timedVersion and its exported fields. Never rename them.
type timedVersion struct {
	At   int64 // operator.Never for a delete without a time
	Gone bool  // the version is a delete
	Row  column.Packed
}

// Stored converts a version to a row of a timed tree: Until is its start, and Matched marks a delete.
func (v TimedVersion) Stored() TimedRow { return TimedRow{Row: v.Row, Until: v.At, Matched: v.Gone} }
