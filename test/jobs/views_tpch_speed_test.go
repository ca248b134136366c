package jobs

import (
	"cmp"
	"fmt"
	"io/fs"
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
	"github.com/weirstream/weir/internal/testenv"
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
// checkpoint and its commit, with that of the whole query in DuckDB over the same Delta tables. Each view gets one
// insert and one delete of 0.1 % of the orders with their lines, and each replaces 0.05 % of the parts' offers.
// WEIR_TPCH_SCALE is the scale factor, 0.1 by default, and WEIR_TPCH_BUDGET the state budget in MiB.
// WEIR_TPCH_REORDER=false keeps the written order of joins, and WEIR_BULK=never switches the bulk path off.
//
// The changes are written once, and their files are linked into a lake of each view. So nothing else runs in the
// process from the submission to the last commit, and all of that time counts either as the load or as a change.
//
// ratio is DuckDB's time over that of a change, and load-ratio the time of the first load over DuckDB's. The result
// "all" sums up the queries that ran.
func BenchmarkTPCHChange(b *testing.B) {
	scale, err := strconv.ParseFloat(cmp.Or(os.Getenv("WEIR_TPCH_SCALE"), "0.1"), 64)
	if err != nil {
		b.Fatal(err)
	}
	w := newWarehouse(b, scale)
	versions := [][]string{w.files()}
	for _, change := range []func(){w.newSales, w.oldSales} {
		change()
		w.replaceOffers()
		versions = append(versions, w.files())
	}
	changes, loads := map[int]float64{}, map[int]float64{}
	for n := 1; n <= len(w.queries); n++ {
		b.Run(fmt.Sprint("q", n), func(b *testing.B) {
			batch := w.recompute(b, n, versions)
			load, change := w.replay(b, n, versions)
			changes[n], loads[n] = batch.Seconds()/change.Seconds(), load.Seconds()/batch.Seconds()
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(load.Seconds(), "load-cpu-s")
			b.ReportMetric(change.Seconds()*1000, "view-cpu-ms")
			b.ReportMetric(batch.Seconds()*1000, "duckdb-cpu-ms")
			b.ReportMetric(changes[n], "ratio")
			b.ReportMetric(loads[n], "load-ratio")
		})
	}
	b.Run("all", func(b *testing.B) {
		if len(changes) == 0 {
			testenv.NotApplicable(b, "no query has run")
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

// files lists the files of all tables, those of the logs last.
func (l *lake) files() []string {
	data, dataErr := fs.Glob(os.DirFS(l.dir), "lake/*/*.*")
	logs, err := fs.Glob(os.DirFS(l.dir), "lake/*/_delta_log/*.json")
	rig.Check(l.t, cmp.Or(dataErr, err))
	return append(data, logs...)
}

// link adds those of some files of another lake that it lacks.
func (l *lake) link(from *lake, files []string) {
	for _, file := range files {
		to := filepath.Join(l.dir, file)
		if _, err := os.Stat(to); err != nil {
			rig.Check(l.t, os.MkdirAll(filepath.Dir(to), 0o755))
			rig.Check(l.t, os.Link(filepath.Join(from.dir, file), to))
		}
	}
}

// recompute runs query n in DuckDB at each version, and returns the mean CPU time. The first one only warms it up.
func (w *warehouse) recompute(b *testing.B, n int, versions [][]string) (mean time.Duration) {
	own := newLake(b)
	own.link(w.lake, versions[0])
	session, err := sql.New(b.Context(), sql.Options{Lake: filepath.Join(own.dir, "lake")})
	rig.Check(b, err)
	defer session.Close()
	query := func() { rig.Check(b, session.Run(b.Context(), w.queries[n-1], discarded{})) }
	debug.FreeOSMemory() // the state of the previous view
	query()
	for _, files := range versions[1:] {
		own.link(w.lake, files)
		mean += cpuOf(b, query) / time.Duration(len(versions)-1)
	}
	return mean
}

// replay runs view qN in this process over the files of each version. It returns the CPU time for the first version,
// and the mean for a further one.
func (w *warehouse) replay(b *testing.B, n int, versions [][]string) (load, change time.Duration) {
	own := *w
	own.lake = newLake(b)
	own.link(w.lake, versions[0])
	reorder := cmp.Or(os.Getenv("WEIR_TPCH_REORDER"), "true")
	own.build(fmt.Sprintf("SET '%s' = '%s';\n%s", streaming.ReorderSetting, reorder, w.view(n)))
	budget, err := strconv.ParseInt(cmp.Or(os.Getenv("WEIR_TPCH_BUDGET"), "4096"), 10, 64)
	rig.Check(b, err)
	budget <<= 20
	memtune.TuneMemory(budget)
	c := cluster.Start(b, node.Options{Dir: own.dir, StateBudget: budget, CheckpointInterval: -1}) // on demand
	defer c.Stop()
	var id dataflow.JobID
	load = cpuOf(b, func() {
		id = c.Submit(node.RunRequest{Pack: packIn(own.dir), Parallelism: 1, Options: fsm.Options{MaxRestarts: -1}})
		c.AwaitPhase(id, fsm.Running)
		for loaded := false; !loaded; {
			awaitIdle(b, 100*time.Second) // a job that loads a snapshot takes a checkpoint every ten default intervals
			c.Checkpoint(id)
			record, err := view.RecordOf(own.open(fmt.Sprint("q", n)).Latest())
			rig.Check(b, err)
			loaded = record != nil && record.Build != ""
		}
		awaitIdle(b, time.Minute) // compactions of the loaded state
	})
	for _, files := range versions[1:] {
		change += cpuOf(b, func() {
			own.link(w.lake, files)
			rig.Check(b, clock.Sleep(b.Context(), clock.Wall(), 1200*time.Millisecond)) // sources poll once a second
			c.Checkpoint(id)
		})
	}
	if difference := own.difference(n); difference != "" {
		b.Fatal(difference)
	}
	return load, change / time.Duration(len(versions)-1)
}

// awaitIdle returns when the process hardly uses the CPU, or after a limit.
func awaitIdle(b *testing.B, limit time.Duration) {
	const step = 200 * time.Millisecond
	sleep := func() { rig.Check(b, clock.Sleep(b.Context(), clock.Wall(), step)) }
	for limit > 0 && cpuOf(b, sleep) > step/40 {
		limit -= step
	}
}
