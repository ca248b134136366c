package changes

import (
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
)

// The first row is that of a snapshot, and the transaction 9 spans two batches.
func TestMetadataFollowsTheLog(t *testing.T) {
	var counter commitCounter
	times, positions := column.NewVector(metadata[1].Type), column.NewVector(metadata[2].Type)
	for _, moments := range [][]Moment{{{0, 99}, {9, 50}, {9, 50}}, {{9, 50}, {256, 50}}} {
		rows, table := new(Rows), new(Table)
		for _, at := range moments {
			if err := rows.Add(table, Insert, at, nil); err != nil {
				t.Fatal(err)
			}
		}
		records := make([]spec.Record, len(moments))
		counter.addHeaders(records, rows.Take()[0])
		for i := range records {
			metadata[1].Append(times, &records[i])
			metadata[2].Append(positions, &records[i])
		}
	}
	for i, want := range []int64{0, 50, 50, 50, 50} {
		if times.Longs[i] != want || i > 0 && string(positions.Bytes(i)) <= string(positions.Bytes(i-1)) {
			t.Errorf("row %d has the time %d and the position %s", i, times.Longs[i], positions.Bytes(i))
		}
	}
}
