package plan

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// A Format says how columns are written in the keys or the values of records.
type Format = record.Format

// addComputedTime appends the column of EventTime.Value to the columns of a scan's node.
func (o Scan) addComputedTime(n *Node) error {
	t, err := TypeOf(o.Time.Value, o.Columns)
	if err != nil {
		return err
	}
	if t.Kind != column.KindTimestamp && t.Kind != column.KindTimestampNTZ {
		return fmt.Errorf("the event time %s is a %s, not a timestamp", o.Time.Field, t)
	}
	n.Schema = column.NewSchema(slices.Clone(o.Columns.Fields)...)
	return addField(n.Schema, column.Col(o.Time.Field, t))
}
