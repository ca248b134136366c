package exec

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// A timedState is the state of a key of an interval, temporal or lookup join, or of a sort.
type timedState struct {
	Sides [2]timedTree // for each input

	// best is the complement of the lowest score that the unique row has been emitted with; see contest.lasting.
	best uint64 `state:"-"`

	// The rest is empty unless an earlier version has stored the key; see convert. Those versions had structs for the
	// pointers, so they refuse this type and do not take its keys for empty.
	Left, Right *releasedBuffer // of an interval join
	Waiting     *releasedBuffer // of the others
	Versions    []timedVersion  // of a temporal join
	Table       []column.Packed // of a lookup join
	Alarm       *alarm          // of all: a copy of the timer
}

// HeapBytes is for the state budget.
func (s *timedState) HeapBytes() int {
	return cap(s.Sides[0].Root) + cap(s.Sides[1].Root) + s.releasedBytes()
}

type timedKeys = stream.Keys[timedState, Row]

// A timedStore gives a subtask the timedState of its keys.
type timedStore struct {
	holdsNothing[timedState, Row]
	forests [2]timedForest
	chunks  [2]chunkStore
}

func newTimedStore(left, right chunkStore) timedStore {
	t := timedStore{chunks: [2]chunkStore{left, right}}
	for i, store := range t.chunks {
		t.forests[i].forest = forest{index: int64(i), of: 2, width: markBytes, leafBytes: pageBytes}
		t.forests[i].store = store
	}
	return t
}

// begin must be called at the start of each call of the processor.
func (t *timedStore) begin(keys timedKeys) {
	t.forests[0].begin(keys.Scope())
	t.forests[1].begin(keys.Scope())
}

// change is Keys.Change, and converts the state if an earlier version has stored it.
func (t *timedStore) change(keys timedKeys, i int) *timedState {
	s := keys.Change(i)
	if s.released() {
		t.convert(keys.Scope(), s)
	}
	return s
}

// read is change for a state that is only read. A key without one gets an empty one, which dropIfEmpty removes.
func (t *timedStore) read(keys timedKeys, i int) *timedState {
	s := keys.Read(i)
	if s != nil && !s.released() {
		return s
	}
	return t.change(keys, i)
}

// dropIfEmpty is for the state of the current key.
func (s *timedState) dropIfEmpty(keys timedKeys) {
	if s.Sides[0].empty() && s.Sides[1].empty() {
		keys.Drop()
	}
}

// wakeBy makes the timer of the current key fire at a time or before it.
func wakeBy(keys timedKeys, at int64) {
	if at != never {
		keys.SetTimer(time.UnixMicro(at))
	}
}
