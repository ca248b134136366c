package record

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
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

// exchanged returns n rows as a router leaves them: every fourth row of several batches. Only the second has nulls.
func exchanged(n int, nulls bool) (rows []Row) {
	long, text := column.Of(column.KindLong), column.Of(column.KindString)
	schema := column.NewSchema(column.Col("id", long), column.Col("price", long), column.Col("channel", text),
		column.Col("url", text), column.Col("ok", column.Of(column.KindBoolean)))
	for batch := 0; len(rows) < n; batch++ {
		b := column.NewBatch(schema)
		for ; b.Len < 1024; b.Len++ {
			b.Columns[0].AppendLong(int64(b.Len + batch))
			b.Columns[3].AppendString(fmt.Sprint("https://example.com/", strings.Repeat("a", b.Len%150), batch))
			b.Columns[4].AppendBool(b.Len%3 == 0)
			if nulls && batch == 1 && b.Len%8 == 0 {
				b.Columns[1].AppendNull()
				b.Columns[2].AppendNull()
			} else {
				b.Columns[1].AppendLong(-int64(b.Len))
				b.Columns[2].AppendString(fmt.Sprint("channel ", b.Len))
			}
			if b.Len%4 == 0 && len(rows) < n {
				rows = append(rows, Row{Batch: b, At: int32(b.Len)})
			}
		}
	}
	return rows
}

// Older nodes read what they would have written themselves: the schema, and then the columns of one gathered batch.
func TestRowsOfSeveralBatchesTravel(t *testing.T) {
	for i, n := range []int{1, 9, 600, 600, 600, 600} {
		rows := exchanged(n, i%2 == 1)
		if i >= 4 { // the same schema then has further columns between processes
			rows[1].Change = dataflow.Delete
		}
		if i == 5 {
			rows[2].From = &Origin{Split: "s", Offset: 7}
		}
		b := withChanges(withOrigins(Gather(rows), rows), rows)
		schema, _ := b.Schema.MarshalJSON()
		want := append(binary.AppendUvarint(nil, uint64(len(schema))), schema...)
		for _, v := range b.Columns {
			want = appendVector(want, v)
		}
		for range 2 { // the second time, the schema is known
			sent, err := AppendRows(nil, rows)
			if err != nil || !bytes.Equal(sent, want) {
				t.Fatalf("case %d is written otherwise: %v", i, err)
			}
			got, err := ReadRows(sent, n)
			same := func(a, b Row) bool { return a.String() == b.String() && a.Change == b.Change }
			if err != nil || !slices.EqualFunc(got, rows, same) {
				t.Fatalf("case %d is read otherwise: %v", i, err)
			}
		}
	}
}

func BenchmarkRowsBetweenProcesses(b *testing.B) {
	for _, n := range []int{16, 256, 1024} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			rows, buf := exchanged(n, false), []byte(nil)
			for b.Loop() {
				buf, _ = AppendRows(buf[:0], rows)
				if _, err := ReadRows(buf, n); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
