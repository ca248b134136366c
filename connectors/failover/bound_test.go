package failover

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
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
	table := filepath.Join(t.TempDir(), "table")
	s := &chain{sinks: targets("delta,files", textTable(table), files.Sink(t.TempDir(), "json")), most: 1 << 20}
	w, first := openChain(t, s)
	env := first.env
	env.Now = func() int64 { return 1 }
	run := func(restored, epoch dataflow.Epoch) string {
		t.Helper()
		c, err := s.chooser(t.Context(), env)
		check(err)
		check(c.Check(t.Context(), restored))
		_, handles := prepare(t, w, epoch, textRow())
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

// A buffered Delta sink refuses a table that was removed while the agent was down. Its rows stay on the disk, and
// arrive when the table is back.
func TestBufferKnowsItsTable(t *testing.T) {
	table := filepath.Join(t.TempDir(), "table")
	s := &buffer{&chain{sinks: targets("delta,the errors", textTable(table), stream.Sink{}), alone: true, most: 1 << 20}}
	w, first := openChain(t, s.chain)
	env := first.env
	env.Now = func() int64 { return 1 }
	// run restarts the agent, and returns the error with which it stops.
	run := func(epoch dataflow.Epoch) (err error) {
		_, handles := prepare(t, w, epoch, textRow())
		synctest.Test(t, func(t *testing.T) {
			c, failed := s.OpenCommitter(t.Context(), env)
			if failed == nil {
				failed = c.Check(t.Context(), epoch-1)
			}
			if failed != nil {
				t.Fatal(failed)
			}
			_, failed = c.Commit(t.Context(), epoch, handles)
			synctest.Wait() // for the forwarder
			_, err = c.Commit(t.Context(), epoch, handles)
			err = errors.Join(failed, err, c.Close())
		})
		return err
	}
	if err := errors.Join(run(1), os.Rename(table, table+".away")); err != nil {
		t.Fatal(err)
	}
	if err := run(2); !errors.Is(err, spi.ErrStop) || !errors.As(err, new(*deltalake.ReplacedError)) {
		t.Fatalf("without its table: %v", err)
	}
	if err := errors.Join(os.Rename(table+".away", table), run(3)); err != nil {
		t.Fatal(err)
	}
	back, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(table), deltalake.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	rows := 0
	for _, err := range back.Latest().Rows(t.Context(), deltalake.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		rows++
	}
	if rows != 3 {
		t.Errorf("the table has %d rows, want 3", rows)
	}
}

// A table that is removed while the job runs stays refused when the sink is probed again.
func TestProbeKnowsItsTable(t *testing.T) {
	table := filepath.Join(t.TempDir(), "table")
	s := &chain{sinks: targets("delta,files", textTable(table), files.Sink(t.TempDir(), "json")), most: 1 << 20}
	w, c := openChain(t, s)
	defer c.Close()
	now := clock.NewFake(time.Unix(0, 0))
	c.clock, c.sides[0].env.Now = now, func() int64 { return 1 }
	for i, want := range []string{"version ", "rows go to files", "rows go to files"} {
		epoch := dataflow.Epoch(i + 1)
		_, handles := prepare(t, w, epoch, textRow())
		got, err := c.Commit(t.Context(), epoch, handles)
		if err = errors.Join(err, os.RemoveAll(table)); err != nil || !strings.Contains(got, want) {
			t.Fatalf("epoch %d: %q, %v, want %q", epoch, got, err, want)
		}
		now.Advance(time.Hour)
	}
}

func textTable(path string) stream.Sink {
	to := delta.Table(path)
	to.Options["columns"] = `{"type":"struct","fields":[{"name":"text","type":"string","nullable":true,"metadata":{}}]}`
	return to
}

func textRow() *rowBatch {
	rows := column.NewBatch(column.NewSchema(column.Col("text", column.Of(column.KindString))))
	rows.Columns[0].AppendString("x")
	rows.Len++
	return &rowBatch{rows: record.All(rows), head: spi.Head{Times: []int64{0}}}
}
