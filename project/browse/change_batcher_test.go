package browse

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

func TestSinkWaitsWhileAnEventIsNotSent(t *testing.T) {
	batch := column.NewBatch(column.NewSchema(column.Col("n", column.Of(column.KindLong))))
	for ; batch.Len < batchChanges+1; batch.Len++ {
		batch.Columns[0].AppendLong(int64(batch.Len))
	}
	b, rows, woken := NewChangeBatcher(), record.All(batch), false
	add := func(want int) {
		t.Helper()
		taken, err := b.Add(rows, func() { woken = true })
		if rows = rows[taken:]; taken != want || err != nil {
			t.Fatalf("%d rows were taken, want %d: %v", taken, want, err)
		}
	}
	add(batchChanges)
	add(0)
	if changes := b.take(); len(changes) != batchChanges || !woken {
		t.Fatalf("the event has %d changes, and the sink was woken: %v", len(changes), woken)
	}
	add(1)
}
