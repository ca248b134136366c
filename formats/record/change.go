package record

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// Gone reports whether the row is taken back: by Delete or UpdateBefore, or because it is excluded.
func (r Row) Gone() bool {
	return r.Change == dataflow.Delete || r.Change == dataflow.UpdateBefore || r.Excluded
}

// HasChanges reports whether any of the rows is not an insertion.
func HasChanges(rows []Row) bool {
	return slices.ContainsFunc(rows, func(r Row) bool { return r.Change != dataflow.Insert })
}

// KindField is the field in which the JSON form of a change has its kind, as dataflow.ChangeKind prints it.
const KindField = "_change_type"

// excludedBit is added to the change kind of an excluded row between processes.
const excludedBit = 4

// changeField is the last column between processes, if any row is not an insertion.
var changeField = column.Col("*change", column.Of(column.KindByte))

// withChanges adds the change kinds of rows to the batch that holds them.
func withChanges(b *column.Batch, rows []Row) *column.Batch {
	if !HasChanges(rows) {
		return b
	}
	kinds := column.NewVector(changeField.Type)
	for _, r := range rows {
		kinds.AppendInt(int32(r.Change) + excludedBit*int32(bit(r.Excluded)))
	}
	schema := &column.Schema{Fields: append(slices.Clip(b.Schema.Fields), changeField)}
	return &column.Batch{Schema: schema, Len: b.Len, Columns: append(slices.Clip(b.Columns), kinds)}
}

// takeChanges returns the rows of a batch that withOrigins and withChanges made.
func takeChanges(b *column.Batch) ([]Row, error) {
	n := len(b.Columns) - 1
	if n < 0 || b.Schema.Fields[n].Name != changeField.Name || !b.Columns[n].Type.Equal(changeField.Type) {
		return takeOrigins(b), nil
	}
	rows := takeOrigins(&column.Batch{Schema: &column.Schema{Fields: b.Schema.Fields[:n]}, Len: b.Len, Columns: b.Columns[:n]})
	for i, kind := range b.Columns[n].Ints {
		if kind < 0 || kind > int32(dataflow.Delete)+excludedBit {
			return nil, fmt.Errorf("record: the change kind %d is unknown", kind)
		}
		rows[i].Change, rows[i].Excluded = dataflow.ChangeKind(kind%excludedBit), kind >= excludedBit
	}
	return rows, nil
}
