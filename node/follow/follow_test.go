package follow

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/sqljob"
)

func TestStateIsBounded(t *testing.T) {
	const query = `CREATE TABLE t (n BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '100');
		SELECT n FROM t GROUP BY n HAVING count(*) < 0`
	job, err := sqljob.Compile(t.Context(), "query", []byte(query), sqljob.Options{Connectors: builtin.Connectors(),
		Lake: func(context.Context) (string, error) { return "", errors.New("no lake") }})
	if err != nil {
		t.Fatal(err)
	}
	err = Run(t.Context(), job, Options{Cluster: node.Options{Dir: t.TempDir()}, MaxState: 1})
	if err == nil || !strings.Contains(err.Error(), "the state of the query") {
		t.Errorf("got %v", err)
	}
}

func TestSinkWaitsWhileAnEventIsNotSent(t *testing.T) {
	batch := column.NewBatch(column.NewSchema(column.Col("n", column.Of(column.KindLong))))
	for ; batch.Len < batchChanges+1; batch.Len++ {
		batch.Columns[0].AppendLong(int64(batch.Len))
	}
	b, rows, woken := &batcher{full: make(chan struct{}, 1)}, record.All(batch), false
	add := func(want int) {
		t.Helper()
		taken, err := b.add(rows, func() { woken = true })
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
