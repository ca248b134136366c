package node

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

type sale struct {
	ID   int64
	Shop string
	At   time.Time
}

type perMinute struct {
	Shop  string
	From  time.Time
	Sales int64
}

const sales, shops = 30_000, 5

func saleOf(i int64) sale {
	return sale{i, fmt.Sprint("shop", i%shops), time.UnixMilli(i * 100).UTC()}
}

// bronzeJob writes each sale to one table, silverJob copies those of known shops to
// another while it grows, goldJob counts them by minute.
func bronzeJob(g *stream.Graph) error {
	stream.Write(stream.Read(g, "sales", gen.Sequence(sales, saleOf)), "bronze", delta.Table("bronze", delta.PartitionBy("shop")))
	return nil
}

func silverJob(g *stream.Graph) error {
	all := stream.Read(g, "bronze", delta.Read[sale]("bronze", delta.LookEvery(10*time.Millisecond)))
	stream.Write(stream.Filter(all, "known", func(s sale) bool { return s.Shop != "shop0" }), "silver", delta.Table("silver"))
	return nil
}

func goldJob(g *stream.Graph) error {
	all := stream.Read(g, "silver", delta.Read[sale]("silver", delta.Once()), stream.EventTime(func(s sale) time.Time { return s.At }, 0))
	counts := stream.Windowed(stream.KeyBy(all, func(s sale) string { return s.Shop }), "per minute", stream.Tumbling(time.Minute),
		func(n *int64, _ sale) { *n++ }, func(n *int64, m int64) { *n += m },
		func(p stream.Pane[string], n int64) perMinute { return perMinute{p.Key, p.Start, n} })
	stream.Write(counts, "gold", delta.Table("gold"))
	return nil
}

// Three jobs that read each other's tables add up, although the cluster goes away while
// they run. The last has no lag: rows of one time stand in many files, and none is late.
func TestTablesInChain(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), testLog(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	run := func(c *Cluster, pack string) {
		t.Helper()
		if _, err := c.Run(ctx, RunRequest{Pack: pack, Parallelism: 2, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 20 * time.Millisecond}}}); err != nil {
			t.Fatal(err)
		}
	}
	open := func() *Cluster {
		t.Helper()
		c, err := Start(ctx, Options{Dir: dir, Log: log, Jobs: map[string]Build{"bronze": bronzeJob, "silver": silverJob, "gold": goldJob}})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	c := open()
	run(c, "bronze")
	run(c, "silver")
	testenv.Eventually(t, "some rows are in silver", func() bool { return rowsIn(t, dir, "silver") > 0 })
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	c = open()
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	testenv.Eventually(t, "all rows are in silver", func() bool { return rowsIn(t, dir, "silver") >= sales/shops*(shops-1) })
	run(c, "gold")
	testenv.Eventually(t, "the last job ends", func() bool {
		for _, i := range c.Jobs.Jobs() {
			if i.Pipeline == "gold" && i.Phase == fsm.Finished {
				return true
			}
		}
		return false
	})

	want := map[perMinute]bool{}
	for i := range int64(sales) {
		if s := saleOf(i); s.Shop != "shop0" {
			want[perMinute{s.Shop, s.At.Truncate(time.Minute), 600 / shops}] = true
		}
	}
	table := tableOf(t, dir, "gold")
	for row, err := range deltalake.Read[perMinute](ctx, table.Latest(), deltalake.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		if !want[row] {
			t.Errorf("gold has %+v, which is wrong or there twice", row)
		}
		delete(want, row)
	}
	if len(want) > 0 {
		t.Errorf("gold lacks %d rows, such as %v", len(want), want)
	}
}

func tableOf(t *testing.T, dir, name string) *deltalake.Table {
	t.Helper()
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(dir, "lake", name)), deltalake.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// rowsIn returns the rows of a table that may not be there yet.
func rowsIn(t *testing.T, dir, name string) int64 {
	t.Helper()
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(dir, "lake", name)), deltalake.TableOptions{})
	if err != nil {
		return 0
	}
	rows, _ := table.Latest().NumRows()
	return rows
}

// A stream of changes becomes a table with one row for each key, over a restart of the cluster.
func TestUpsertJob(t *testing.T) {
	t.Parallel()
	const rows, keys = 40_000, 500
	type change struct {
		ID, Version int64
		Text        string
	}
	change0 := func(i int64) change { return change{i * 7919 % keys, i * 104729 % rows, fmt.Sprint("row ", i)} } // out of order
	dir, log := t.TempDir(), testLog(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	jobs := map[string]Build{"newest": func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "changes", gen.Sequence(rows, change0, gen.Splits(2), gen.Rate(20_000))), "table", delta.Table("newest", delta.Upsert("version", "id")))
		return nil
	}}
	run := func(done func(jobmanager.Info) bool) {
		runUntil(ctx, t, Options{Dir: dir, Log: log, Jobs: jobs}, "newest", 2, done)
	}
	run(func(i jobmanager.Info) bool { return len(i.Epochs) > 1 })
	run(func(i jobmanager.Info) bool { return i.Phase.Terminal() })
	want := map[int64]change{}
	for i := range int64(rows) {
		if c := change0(i); c.Version >= want[c.ID].Version {
			want[c.ID] = c
		}
	}
	got := 0
	for row, err := range deltalake.Read[change](ctx, tableOf(t, dir, "newest").Latest(), deltalake.ScanOptions{}) {
		if got++; err != nil || row != want[row.ID] {
			t.Fatalf("the table has %+v, %v, want %+v", row, err, want[row.ID])
		}
	}
	if got != keys {
		t.Errorf("the table has %d rows, want %d", got, keys)
	}
}

// runUntil starts a cluster, and in an empty one the job of a pack, and closes it when done
// says so or the job has ended. On a slow machine, it ends after few checkpoints.
func runUntil(ctx context.Context, t *testing.T, opts Options, pack string, parallelism int, done func(jobmanager.Info) bool) {
	t.Helper()
	c, err := Start(ctx, opts)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Jobs.Jobs()) == 0 {
		if _, err := c.Run(ctx, RunRequest{Pack: pack, Parallelism: parallelism, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 100 * time.Millisecond}}}); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Eventually(t, "the job", func() bool {
		i := c.Jobs.Jobs()[0]
		return done(i) || i.Phase.Terminal()
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
}
