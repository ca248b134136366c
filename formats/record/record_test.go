package record

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func TestRunsPickTheirRows(t *testing.T) {
	v := column.NewVector(column.Of(column.KindInteger))
	for i := range len(ascending) + 2 {
		v.AppendInt(int32(i))
	}
	end := int32(len(ascending))
	want := [][]int32{{0, 1, 2}, {5, 7, 6, 8}, {3, 3}, {end - 1}, {end - 1, end}, {end + 1}, {1, 0}, {4, 5}}
	var rows []Row
	for _, places := range want {
		b := &column.Batch{Len: v.Len, Columns: []*column.Vector{v}}
		for _, at := range places {
			rows = append(rows, Row{Batch: b, At: at})
		}
	}
	var got [][]int32
	for _, run := range Runs(rows) {
		got = append(got, run.Pick(nil).Columns[0].Ints)
	}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("the runs have %v, want %v", got, want)
	}
}
