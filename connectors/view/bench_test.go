//go:build unix

package view_test

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkCommit measures the sink's CPU time for each changed row, compaction included, at two sizes of a view. A commit
// updates 10,000 random rows. The commits go on until as many rows were updated as the view has, so that every file is
// compacted. The ids are in a slice here, and in keyed state in a job.
func BenchmarkCommit(b *testing.B) {
	const changed = 10_000
	var first float64
	for _, size := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			l := newLake(b)
			l.store = deltalake.NewFolderStore(b.TempDir())
			j, rng, ids := l.run(byKey), rand.New(rand.NewPCG(1, 1)), make([]view.RowID, size)
			layout := column.NewLayout(factSchema)
			commit := func(keys []int) time.Duration {
				facts, edits := make([]fact, len(keys)), []view.Edit(nil)
				for i, k := range keys {
					facts[i] = fact{K: int64(k + 1), P: rng.Int64N(1e6), V: fmt.Sprint("customer ", rng.IntN(1e9))}
				}
				segment := rng.Int64()
				for i, row := range layout.Pack(nil, batchOf(facts...)) {
					id := &ids[keys[i]]
					if id.Segment != 0 {
						edits = append(edits, view.Edit{ID: *id, Op: view.Delete})
					}
					*id = view.RowID{Segment: segment, Slot: int32(i)}
					edits = append(edits, view.Edit{ID: *id, Op: view.Put, Row: row})
				}
				began := cpuTime(b)
				j.write(batch[view.Edit]{rows: edits})
				j.complete, j.carried = j.prepare(), nil
				check(b, j.commit())
				return cpuTime(b) - began
			}
			for from, keys := 0, make([]int, 250_000); from < size; from += len(keys) {
				for i := range keys {
					keys[i] = from + i
				}
				commit(keys)
			}
			var spent time.Duration
			commits, keys := b.N*size/changed, make([]int, changed)
			for range commits {
				for i := range keys {
					keys[i] = rng.IntN(size)
				}
				spent += commit(keys)
			}
			if rows, _ := l.newest().NumRows(); rows != int64(size) {
				b.Fatalf("the view has %d rows", rows)
			}
			perRow := float64(spent) / float64(commits*changed)
			if first == 0 {
				first = perRow
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(perRow, "cpu-ns/row")
			b.ReportMetric(perRow/first, "x-smallest")
			b.ReportMetric(float64(l.newest().NumFiles()), "files")
		})
	}
}
