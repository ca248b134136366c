package driver

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Rows that bring their columns become the table that a Go type would make, in partitions too.
func TestSinkTakesRowsOfColumns(t *testing.T) {
	schema := column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("shop", column.Of(column.KindString)), column.Col("price", column.DecimalOf(10, 2)), column.Col("day", column.Of(column.KindDate)))
	b := column.NewBatch(schema)
	for i := range 500 {
		b.Columns[0].AppendLong(int64(i))
		if i%3 == 0 {
			b.Columns[1].AppendNull()
		} else {
			b.Columns[1].AppendString("shop")
		}
		b.Columns[2].AppendDecimal(column.DecimalFromInt64(int64(i)))
		b.Columns[3].AppendInt(int32(20000 + i%2))
		b.Len++
	}
	text, err := schema.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	for _, partition := range []string{"", "day"} {
		dir := t.TempDir()
		options := map[string]string{"path": "t", "columns": string(text)}
		if partition != "" {
			options["partition_by"] = partition
		}
		env := spi.Env{
			Pipeline: "p", Operator: "out", Parallelism: 1, Elem: reflect.TypeFor[record.Row](), Settings: map[string]string{"lake.root": dir},
			Connector: dataflow.Connector{Kind: "delta", Options: options},
			Log:       slog.New(slog.NewTextHandler(io.Discard, nil)), Now: func() int64 { return 0 }, Wake: func() {}, Count: func(string, int64) {},
		}
		rows := slices.DeleteFunc(record.All(b), func(r record.Row) bool { return r.At%5 == 4 })
		writeRows(t.Context(), t, env, rows)
		table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(dir+"/t"), deltalake.TableOptions{})
		if err != nil {
			t.Fatal(err)
		}
		type row struct {
			ID    int64
			Shop  *string
			Price deltalake.Decimal
		}
		seen := map[int64]bool{}
		for r, err := range deltalake.Read[row](t.Context(), table.Latest(), deltalake.ScanOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			if (r.Shop == nil) != (r.ID%3 == 0) || r.Price != column.DecimalFromInt64(r.ID) || r.ID%5 == 4 || seen[r.ID] {
				t.Fatalf("the table has %+v", r)
			}
			seen[r.ID] = true
		}
		if len(seen) != len(rows) {
			t.Errorf("the table has %d rows of %d", len(seen), len(rows))
		}
	}
}

func writeRows(ctx context.Context, t *testing.T, env spi.Env, rows []record.Row) {
	t.Helper()
	w, err := Sink{}.OpenWriter(ctx, env, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Sink{}.OpenCommitter(ctx, env)
	if err := errors.Join(err, w.Start(ctx)); err != nil {
		t.Fatal(err)
	}
	b := batchOf(rows...)
	if n, err := w.Write(b, 0); n != b.Len() || err != nil {
		t.Fatalf("it took %d of %d rows: %v", n, b.Len(), err)
	}
	done := make(chan error, 1)
	w.Prepare(1, true, func(p spi.Prepared, err error) {
		if err == nil {
			_, err = c.Commit(ctx, 1, []dataflow.CommitHandle{{Sink: "out", Epoch: 1, Data: p.Handles[0]}})
		}
		done <- err
	})
	if err := errors.Join(<-done, w.Close(), c.Close()); err != nil {
		t.Fatal(err)
	}
}
