package failover

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
)

// After a restart, a Delta sink with a failover does not create a table in place of the one that it has written. It does
// when the job starts from scratch.
func TestFailoverChainKnowsItsTable(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema := column.NewSchema(column.Col("text", column.Of(column.KindString)))
	table := filepath.Join(t.TempDir(), "table")
	to := delta.Table(table)
	to.Options["columns"] = `{"type":"struct","fields":[{"name":"text","type":"string","nullable":true,"metadata":{}}]}`
	s := &chain{sinks: targets("delta,files", to, files.Sink(t.TempDir(), "json")), most: 1 << 20}
	w, first := openChain(t, s)
	env := first.env
	env.Now = func() int64 { return 1 }
	run := func(restored, epoch dataflow.Epoch) string {
		t.Helper()
		c, err := s.chooser(t.Context(), env)
		check(err)
		check(c.Check(t.Context(), restored))
		rows := column.NewBatch(schema)
		rows.Columns[0].AppendString("x")
		rows.Len++
		b := &rowBatch{rows: record.All(rows)}
		b.head.Times = []int64{0}
		_, handles := prepare(t, w, epoch, b)
		result, err := c.Commit(t.Context(), epoch, handles)
		check(errors.Join(err, c.Close()))
		return result
	}
	for epoch := range dataflow.Epoch(2) {
		if got := run(epoch, epoch+1); !strings.HasPrefix(got, "version ") {
			t.Fatalf("with its table: %s", got)
		}
	}
	check(os.RemoveAll(table))
	if got := run(2, 3); !strings.Contains(got, "rows go to files") || !strings.Contains(got, "no longer there") {
		t.Errorf("without its table: %s", got)
	}
	if got := run(0, 4); !strings.HasPrefix(got, "version ") {
		t.Errorf("from scratch: %s", got)
	}
}
