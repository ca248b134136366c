package sqlstate

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// Up to 0.3.0, a range join was a regular join, whose entries have no prefix. Later releases converted a key only when
// they used it.

// A RangeKey is what is stored for a key of a range join.
type RangeKey = rangeState

// Stored: schemas have the name rangeState and its exported fields. Never rename them.
type rangeState struct {
	Sorted btree.JoinState

	// Sides has the rows of a key that was stored as a btree.JoinState. The old releases reject the pointer, instead
	// of reading a converted key as empty.
	Sides *[2]btree.SideState
}

// HeapBytes reports the memory that counts against the state budget.
func (s *RangeKey) HeapBytes() int { return s.Sorted.HeapBytes() }

// A RangeSide is one input of a range join.
type RangeSide struct {
	Forest btree.Forest
	// KeysOf returns the keys of rows in the tree. arrival is the number of the first row.
	KeysOf func(rows []column.Packed, arrival int64) ([][]byte, error)
}

// RangeJoin returns the conversion for a range join.
func RangeJoin(sides [2]RangeSide) stream.Conversion {
	isOld := func(s *RangeKey) bool { return s.Sides != nil }
	return stream.ConvertKeys(1, isOld, func(scope stream.Scope, s *RangeKey) error {
		for i, side := range sides { // a copy, so subtasks share no forest
			if err := side.index(scope, &s.Sorted.Sides[i], &s.Sides[i]); err != nil {
				return err
			}
		}
		s.Sides = nil
		return nil
	})
}

func (s *RangeSide) index(scope stream.Scope, to, from *btree.SideState) error {
	to.Rows, to.Stored.Pages = from.Rows, from.Stored.Pages // both trees share a map state, so IDs must not repeat
	if from.Stored.Empty() {
		return nil
	}
	f, arrival := &s.Forest, int64(0)
	f.Begin(scope)
	for _, leaf := range f.Leaves(&from.Stored, false) {
		rows := make([]column.Packed, leaf.Len())
		for i := range rows {
			rows[i] = column.Packed(operator.StringView(leaf.Entry(i)[f.Width:]))
		}
		keys, err := s.KeysOf(rows, arrival)
		if err != nil {
			return err
		}
		for i, key := range keys {
			copy(f.Put(&to.Stored, key), leaf.Entry(i)[:f.Width])
		}
		arrival += int64(len(keys))
	}
	f.RemoveIf(&from.Stored, nil)
	return nil
}
