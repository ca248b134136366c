package record

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// Rows come from another process with where they were read, and with the mark of the sample where any has it.
func TestOriginsTravel(t *testing.T) {
	b := column.NewBatch(&column.Schema{Fields: []column.Field{column.Col("n", column.Of(column.KindLong))}})
	for n := range 3 {
		b.Columns[0].AppendLong(int64(n))
		b.Len++
	}
	for _, sampled := range []bool{false, true} {
		rows := All(b)
		rows[0].From = &Origin{Source: "prices", Split: "orders/3", Offset: 7}
		rows[2].From = &Origin{Source: "prices", Split: "orders/3", Offset: 9, Sampled: sampled}
		text, err := AppendRows(nil, rows)
		if err != nil {
			t.Fatal(err)
		}
		got, err := ReadRows(text, len(rows))
		if err != nil || len(got) != len(rows) {
			t.Fatalf("%v, %v", got, err)
		}
		for i, r := range got {
			if want := rows[i]; r.String() != want.String() || (r.From == nil) != (want.From == nil) || r.From != nil && *r.From != *want.From {
				t.Errorf("row %d came as %v of %+v, want %v of %+v", i, r, r.From, want, want.From)
			}
		}
	}
}
