package record

import (
	"bytes"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

func TestChangeKindsTravel(t *testing.T) {
	b := column.NewBatch(column.NewSchema(column.Col("n", column.Of(column.KindLong))))
	for ; b.Len < 4; b.Len++ {
		b.Columns[0].AppendLong(int64(b.Len))
	}
	rows := All(b)
	if plain, err := AppendRows(nil, rows); err != nil || bytes.Contains(plain, []byte(changeField.Name)) {
		t.Fatalf("insertions must travel as they did in older versions: %q, %v", plain, err)
	}
	for i := range rows {
		rows[i].Change, rows[i].From = dataflow.ChangeKind(i), &Origin{Source: "s", Offset: int64(i)}
	}
	sent, err := AppendRows(nil, rows)
	if err != nil {
		t.Fatal(err)
	}
	back, err := ReadRows(sent, len(rows))
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range back {
		if r.String() != rows[i].String() || r.Change != rows[i].Change || *r.From != *rows[i].From {
			t.Errorf("row %d came back as %v, %v, %v", i, r, r.Change, r.From)
		}
	}
}
