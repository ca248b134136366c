package index

import (
	"context"
	"flag"
	"fmt"
	"runtime/pprof"
	"slices"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

var benchRows = flag.Int("rows", 500_000, "of BenchmarkIndex")

// BenchmarkIndex reports the CPU time of each phase in the life of an index. Its unique keys come in random order, a
// row has 100 bytes, and the cache holds the memtables and a tenth of the rows. Profiles have the label "phase".
func BenchmarkIndex(b *testing.B) {
	const commits, updates, lookups = 5, 1000, 100_000
	for b.Loop() {
		r, n := newRig(b, 1), *benchRows
		r.set.env.cache.Unref()
		r.set.env.cache = pebble.NewCache(int64(2*memtableBytes + 10*n))
		r.set.env.fs, r.index.columns = vfs.Default, []string{"k"}
		for part := range slices.Chunk(r.random.Perm(n), n/10) {
			r.appendKeys(part)
		}
		b.ReportMetric(r.cpu("build", r.catchUp)/float64(n), "ns/built-row")

		update := func(rows int) {
			where := r.expr("k % ", n/rows, " = ", r.random.IntN(n/rows))
			r.ok(r.writer.Update(r.Context(), map[string]*deltalake.Expr{"v": r.expr("v + 1")}, where))
		}
		update(20 * updates) // so that lookups pass an upper level
		r.catchUp()
		r.ok(nil, r.store.db.Flush())
		var used float64
		for range commits {
			update(updates)
			used += r.cpu("update", r.catchUp)
		}
		b.ReportMetric(used/commits/updates, "ns/update")

		h, key, times := r.set.Find("db", "t", []string{"k"}, 0), longs(0), make([]float64, lookups)
		used = r.cpu("lookup", func() {
			for i := range times {
				key[0].Longs[0] = r.random.Int64N(int64(n))
				start := clock.Wall().Monotonic()
				if _, ok := h.Lookup(key, Freshness{}, ignore); !ok || h.rows.batch.Len != 1 {
					b.Fatal("no row")
				}
				times[i] = float64(clock.Wall().Monotonic() - start)
			}
		})
		slices.Sort(times)
		b.ReportMetric(used/lookups, "ns/lookup")
		b.ReportMetric(times[lookups*99/100], "p99-ns/lookup")

		r.ok(r.writer.Optimize(r.Context(), deltalake.OptimizeOptions{}))
		b.ReportMetric(r.cpu("compaction", r.catchUp)/float64(n), "ns/compacted-row")
	}
}

func (r *rig) appendKeys(keys []int) {
	rows, random := column.NewBatch(r.writer.Latest().Schema()), r.random.Uint64
	rows.Len = len(keys)
	for _, k := range keys {
		rows.Columns[0].AppendLong(int64(k))
		rows.Columns[1].AppendString(fmt.Sprintf("%016x%016x%016x%016x", random(), random(), random(), random()))
		rows.Columns[2].AppendLong(0)
		rows.Columns[3].AppendLong(0)
	}
	r.ok(r.writer.Append(r.Context(), deltalake.Batches(rows), deltalake.WriteOptions{}))
}

// cpu returns the nanoseconds that the process uses during f.
func (r *rig) cpu(phase string, f func()) float64 {
	var before, after syscall.Rusage
	r.ok(nil, syscall.Getrusage(syscall.RUSAGE_SELF, &before))
	pprof.Do(r.Context(), pprof.Labels("phase", phase), func(context.Context) { f() })
	r.ok(nil, syscall.Getrusage(syscall.RUSAGE_SELF, &after))
	return float64(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
}
