package sqlstate

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// Up to 0.3.0, interval, temporal and lookup joins and sorts kept their rows in lists and chunks instead of timed
// trees. Later releases converted a key only when they used it. Timers need no conversion.

// A TimedKey is what is stored for a key of these operators.
type TimedKey = timedState

// Stored: schemas have the name timedState and its exported fields. Never rename them.
type timedState struct {
	btree.TimedState

	// The old releases had structs in place of the pointers. They therefore reject this type, instead of reading its
	// keys as empty.
	Left, Right *releasedBuffer      // of an interval join
	Waiting     *releasedBuffer      // of the others
	Versions    []btree.TimedVersion // of a temporal join
	Table       []column.Packed      // of a lookup join
	Alarm       *operator.Alarm      // of all: a copy of the timer
}

// A releasedBuffer is a list of rows. It has the newest ones, and the IDs of chunks with the rest.
//
// Stored: schemas have the name releasedBuffer and its exported fields. Never rename them.
type releasedBuffer struct {
	Recent []btree.TimedRow
	Chunks []struct{ ID, MinAt, MinUntil, MaxUntil int64 }
	NextID int64
}

// TimedRows returns the conversion for an operator that keeps the pages of its two sides in these map states.
func TimedRows(left, right btree.ChunkStore) stream.Conversion {
	isOld := func(s *TimedKey) bool { return s.Alarm != nil }
	return stream.ConvertKeys(1, isOld, func(scope stream.Scope, s *TimedKey) error {
		store := btree.NewTimedStore(left, right)
		keep := func(side int, rows ...btree.TimedRow) {
			store.Forests[side].Begin(scope)
			for _, r := range rows {
				store.Forests[side].Insert(&s.Sides[side], r)
			}
		}
		keepBuffer := func(side int, chunks btree.ChunkStore, from *releasedBuffer) {
			if from == nil {
				return
			}
			for _, c := range from.Chunks {
				stored, _ := chunks.Peek(scope, c.ID)
				keep(side, stored.Rows...)
				chunks.Delete(scope, c.ID)
			}
			keep(side, from.Recent...)
		}
		keepBuffer(0, left, s.Waiting)
		keepBuffer(0, left, s.Left)
		keepBuffer(1, right, s.Right)
		for _, v := range s.Versions {
			keep(1, v.Stored())
		}
		for _, row := range s.Table {
			keep(1, btree.TimedRow{Row: row})
		}
		*s = TimedKey{TimedState: s.TimedState}
		return nil
	})
}
