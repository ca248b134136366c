package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/streaming"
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
// WEIR_TPCH_SCALE is the scale factor, 0.1 by default. WEIR_TPCH_REORDER=false keeps the written order of joins.
//
// ratio is DuckDB's time over that of a change, and load-ratio the time of the first load over DuckDB's. empty-cpu-ms is
// the part of a change that a checkpoint without any change costs too. The result "all" sums up the queries that ran.
func BenchmarkTPCHChange(b *testing.B) {
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("WEIR_TPCH_SCALE"), "0.1"), 64)
	if err != nil {
		b.Fatal(err)
	}
	w := newWarehouse(b, scale)
	session, err := sql.New(b.Context(), sql.Options{Lake: filepath.Join(w.dir, "lake")})
	rig.Check(w.t, err)
	defer session.Close()
	changes, loads := map[int]float64{}, map[int]float64{}
	for n := 1; n <= len(w.queries); n++ {
		b.Run(fmt.Sprint("q", n), func(b *testing.B) {
			commit, load := w.start(b, n)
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
			changes[n], loads[n] = batch.Seconds()/kept.Seconds(), load.Seconds()*2*float64(b.N)/batch.Seconds()
			debug.FreeOSMemory()
			b.ReportMetric(cpuOf(b, commit).Seconds()*1000, "empty-cpu-ms")
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(load.Seconds(), "load-cpu-s")
			b.ReportMetric(kept.Seconds()*500/float64(b.N), "view-cpu-ms")
			b.ReportMetric(batch.Seconds()*500/float64(b.N), "duckdb-cpu-ms")
			b.ReportMetric(changes[n], "ratio")
			b.ReportMetric(loads[n], "load-ratio")
		})
	}
	b.Run("all", func(b *testing.B) {
		if len(changes) == 0 {
			b.Skip("no query has run")
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(meanRatio(changes), "ratio")
		b.ReportMetric(slices.Min(slices.Collect(maps.Values(changes))), "worst-ratio")
		b.ReportMetric(meanRatio(loads), "load-ratio")
		b.ReportMetric(slices.Max(slices.Collect(maps.Values(loads))), "worst-load-ratio")
	})
}

// meanRatio returns the geometric mean.
func meanRatio(ratios map[int]float64) float64 {
	var logs float64
	for _, ratio := range ratios {
		logs += math.Log(ratio)
	}
	return math.Exp(logs / float64(len(ratios)))
}

// replaceOffers changes the table partsupp, for the queries that read no orders.
func (w *warehouse) replaceOffers() {
	parts := fmt.Sprintf("ps_partkey BETWEEN %d AND %d", w.changed/60-w.orders/15+1, w.changed/60)
	w.update("partsupp", "ps_supplycost", "ps_supplycost + 1", parts)
}

// start runs view qN in this process until it has its first result. It returns a function that commits what has changed,
// and the CPU time from the submission on.
func (w *warehouse) start(b *testing.B, n int) (commit func(), load time.Duration) {
	ctx := b.Context()
	reorder := cmp.Or(os.Getenv("WEIR_TPCH_REORDER"), "true")
	w.build(fmt.Sprintf("SET '%s' = '%s';\n%s", streaming.ReorderSetting, reorder, w.view(n)))
	const budget = 4 << 30
	memtune.TuneMemory(budget)
	c := cluster.Start(b, node.Options{
		Lake: filepath.Join(w.dir, "lake"), StateBudget: budget, CheckpointInterval: time.Hour,
	})
	var id dataflow.JobID
	commit = func() {
		rig.Check(w.t, clock.Sleep(ctx, clock.Wall(), 1200*time.Millisecond)) // the sources look for commits once a second
		c.Checkpoint(id)
	}
	debug.FreeOSMemory() // the state of the previous view
	return commit, cpuOf(b, func() {
		id = c.Submit(node.RunRequest{Pack: packIn(w.dir), Parallelism: 1, Options: fsm.Options{MaxRestarts: -1}})
		for {
			commit()
			record, err := view.RecordOf(w.open(fmt.Sprint("q", n)).Latest())
			if rig.Check(w.t, err); record != nil && record.Build != "" {
				return
			}
		}
	})
}
