package jobs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// cpuOf returns the CPU time that the process uses while f runs.
func cpuOf(t testing.TB, f func()) time.Duration {
	var before, after syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	f()
	if err := cmp.Or(err, syscall.Getrusage(syscall.RUSAGE_SELF, &after)); err != nil {
		t.Fatal(err)
	}
	return time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}

type discarded struct{}

func (discarded) Columns([]sql.Column) error { return nil }
func (discarded) Row([]any) error            { return nil }
func (discarded) End() error                 { return nil }
func (discarded) Done(string, int64) error   { return nil }

// BenchmarkTPCHChange compares the CPU time that a running view needs for a refresh function of TPC-H, including its
// checkpoint and its commit, with that of the whole query in DuckDB over the same Delta tables. An iteration is one
// insert and one delete of 0.1 % of the orders with their lines, and each replaces 0.05 % of the parts' offers.
// WEIR_TPCH_SCALE is the scale factor, 0.1 by default.
func BenchmarkTPCHChange(b *testing.B) {
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("WEIR_TPCH_SCALE"), "0.1"), 64)
	if err != nil {
		b.Fatal(err)
	}
	w := newWarehouse(b, scale)
	session, err := sql.New(b.Context(), sql.Options{Lake: filepath.Join(w.dir, "lake")})
	rig.Check(w.t, err)
	defer session.Close()
	for n := 1; n <= len(w.queries); n++ {
		b.Run(fmt.Sprint("q", n), func(b *testing.B) {
			var commit func()
			load := cpuOf(b, func() { commit = w.start(b, n) })
			var kept, batch time.Duration
			for b.Loop() {
				for _, change := range []func(){w.newSales, w.oldSales} {
					change()
					w.replaceOffers()
					debug.FreeOSMemory() // or the view is charged for the garbage of DuckDB and of the change
					kept += cpuOf(b, commit)
					if difference := w.difference(n); difference != "" {
						b.Fatal(difference)
					}
					batch += cpuOf(b, func() { rig.Check(w.t, session.Run(b.Context(), w.queries[n-1], discarded{})) })
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(load.Seconds(), "load-cpu-s")
			b.ReportMetric(kept.Seconds()*500/float64(b.N), "view-cpu-ms")
			b.ReportMetric(batch.Seconds()*500/float64(b.N), "duckdb-cpu-ms")
			b.ReportMetric(batch.Seconds()/kept.Seconds(), "ratio")
		})
	}
}

// replaceOffers changes the table partsupp, for the queries that read no orders.
func (w *warehouse) replaceOffers() {
	parts := fmt.Sprintf("ps_partkey BETWEEN %d AND %d", w.changed/60-w.orders/15+1, w.changed/60)
	w.update("partsupp", "ps_supplycost", "ps_supplycost + 1", parts)
}

// start runs view qN in this process until it has its first result. It returns a function that commits what has changed.
func (w *warehouse) start(b *testing.B, n int) (commit func()) {
	ctx := b.Context()
	w.build(w.view(n))
	const budget = 4 << 30
	memtune.TuneMemory(budget)
	c := cluster.Start(b, node.Options{
		Lake: filepath.Join(w.dir, "lake"), StateBudget: budget, CheckpointInterval: time.Hour,
	})
	id := c.Submit(node.RunRequest{Pack: packIn(w.dir), Parallelism: 1, Options: fsm.Options{MaxRestarts: -1}})
	commit = func() {
		rig.Check(w.t, clock.Sleep(ctx, clock.Wall(), 1200*time.Millisecond)) // the sources look for commits once a second
		c.Checkpoint(id)
	}
	for {
		commit()
		record, err := view.RecordOf(w.open(fmt.Sprint("q", n)).Latest())
		if rig.Check(w.t, err); record != nil && record.Build != "" {
			return commit
		}
	}
}
