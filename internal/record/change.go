package record

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// Gone reports whether the row is taken back, by Delete or UpdateBefore.
func (r Row) Gone() bool { return r.Change == dataflow.Delete || r.Change == dataflow.UpdateBefore }

// changeField is the last column between processes, if any row is not an insertion.
var changeField = column.Col("*change", column.Of(column.KindByte))

// withChanges adds the change kinds of rows to the batch that holds them.
func withChanges(b *column.Batch, rows []Row) *column.Batch {
	if !slices.ContainsFunc(rows, func(r Row) bool { return r.Change != dataflow.Insert }) {
		return b
	}
	kinds := column.NewVector(changeField.Type)
	for _, r := range rows {
		kinds.AppendInt(int32(r.Change))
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
		if kind < 0 || kind > int32(dataflow.Delete) {
			return nil, fmt.Errorf("record: the change kind %d is unknown", kind)
		}
		rows[i].Change = dataflow.ChangeKind(kind)
	}
	return rows, nil
}
