package join

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
)

// This file shrinks the state of a regular or interval join in which one input has at most one row per key
// (plan.Join.Unique), because its table declares a key with RELY.
//
// Once that row has arrived, the rows of the other input can get no further partner, so the join frees them. A second
// row with the same key would miss those partners. It therefore fails the job, instead of giving a wrong result. That
// is detected only while the first row is in state, not after it has expired.

// duplicateKeyError returns the error for a second row with the same key in the unique input.
func (s *joinSide) duplicateKeyError(row column.Packed) error {
	batch := column.NewBatch(s.schema)
	if err := s.layout.Unpack(batch.Columns, row); err != nil {
		return err
	}
	var key []string
	for _, c := range s.keys {
		key = append(key, s.schema.Fields[c].Name+" = "+column.ScalarAt(batch.Columns[c], 0).Text())
	}
	return fmt.Errorf("the %s side of the join has a second row with %s, although its table declares that key with RELY: "+
		"remove the duplicates from the input, or the key from the declaration", s.name, strings.Join(key, " and "))
}

// freePartners frees the stored partners of rows of the unique input, whose results must have been emitted. The count
// of the partners stays, because an outer join needs it.
func (j *joiner) freePartners(keys joinKeys, side int, rows []Row) error {
	mine := &j.sides[side]
	for i, r := range rows {
		switch s := keys.Read(i); {
		case s == nil:
		case s.Sides[side].Rows > 1:
			return mine.duplicateKeyError(column.Packed(mine.layout.Append(nil, r.Batch.Columns, int(r.At))))
		case !s.Sides[1-side].Stored.Empty():
			partners := &keys.Change(i).Sides[1-side].Stored
			if partners.Height > 0 {
				j.forests[1-side].RemoveIf(partners, nil)
			}
			partners.Root = nil
		}
	}
	return nil
}

// freePartners frees the stored partners of a row of the unique input that has been joined and is about to be stored.
// Partners that may have to be padded stay until they expire.
func (j *intervalJoiner) freePartners(s *btree.TimedState, side int, row column.Packed) error {
	if !s.Sides[side].Empty() {
		return [2]*joinSide{j.left, j.right}[side].duplicateKeyError(row)
	}
	other := 1 - side
	if !j.join.pads[other] && !s.Sides[other].Empty() {
		j.Forests[other].Expire(&s.Sides[other], operator.Never)
	}
	return nil
}
