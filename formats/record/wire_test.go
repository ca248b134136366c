package record

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func TestIntervalsTravel(t *testing.T) {
	b := column.NewBatch(column.NewSchema(
		column.Col("interval day", column.IntervalOf(column.Days, column.Seconds)),
		column.Col("ages", column.MapOf(column.Of(column.KindLong), column.IntervalOf(column.Years, column.Months)))))
	b.Columns[0].AppendLong(90e6)
	b.Columns[1].AppendNull()
	b.Len = 1
	wire, err := AppendRows(nil, All(b))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := ReadRows(wire, 1)
	if err != nil || !rows[0].Batch.Schema.Struct().Equal(b.Schema.Struct()) || rows[0].String() != All(b)[0].String() {
		t.Errorf("got %v, %v, want %v", rows, err, All(b))
	}
}
