package external

import (
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// A call that fails names its row as people read it.
func TestPackedRowsAreText(t *testing.T) {
	b := column.NewBatch(column.NewSchema(column.Col("sku", column.Of(column.KindString)), column.Col("n", column.Of(column.KindLong))))
	b.Columns[0].AppendString(`a"1`)
	b.Columns[1].AppendLong(7)
	b.Len = 1
	p, err := record.AppendRows(nil, record.All(b))
	if got := packed(p).String(); err != nil || got != `{"sku": "a\"1", "n": 7}` {
		t.Errorf("%v: got %s", err, got)
	}
}

// At a high rate many rows wait at the same time, and at a low rate only one.
func TestTurns(t *testing.T) {
	for _, tt := range []struct {
		rows  int
		per   time.Duration
		turn  time.Duration
		ahead int
	}{{1, 10 * time.Second, 10 * time.Second, 1}, {50, time.Second, 20 * time.Millisecond, 1}, {1000, time.Second, time.Millisecond, 11}, {3_000_000, time.Minute, 20 * time.Microsecond, 100}, {2_000_000_000, time.Second, 0, 100}} {
		if turn, ahead := pacing(tt.rows, tt.per); turn != tt.turn || ahead != tt.ahead {
			t.Errorf("%d rows in %s: a turn of %s, %d at once, want %s and %d", tt.rows, tt.per, turn, ahead, tt.turn, tt.ahead)
		}
	}
}
