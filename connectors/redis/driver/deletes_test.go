package driver

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

func TestDeletes(t *testing.T) {
	schema := column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("v", column.Of(column.KindString)))
	for _, batch := range []string{"1", "500"} {
		url := server(t)
		to := stream.Sink{Format: "json", Options: map[string]string{"url": url, "key": "k:{id}", "type": "hash", "batch": batch, "bad_records": "drop"}}
		o := batchtest.Open[record.Row](t, Sink{}, to, t.TempDir())
		rows := batchtest.Changes(t, schema, `{"id":1,"v":"a"}`, `{"id":2,"v":"b"}`, `-{"id":1}`, `-{"id":2}`, `{"id":2,"v":"c"}`, `-{"id":3}`, `-{"v":"c"}`)
		if err := o.Commit(o.Prepare(rows...)); err != nil {
			t.Fatal(err)
		}
		for key, want := range map[string]int{"k:1": 0, "k:2": 2, "k:3": 0} {
			if got := fieldCount(ask(t, url, "HGETALL", key)); got != want {
				t.Errorf("batch %s: %s has %d fields, want %d", batch, key, got, want)
			}
		}
	}
}

func fieldCount(hash any) int {
	switch h := hash.(type) {
	case []any:
		return len(h) / 2
	case map[any]any:
		return len(h)
	}
	panic(fmt.Sprintf("a hash is no %T", hash))
}
