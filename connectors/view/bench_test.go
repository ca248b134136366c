//go:build unix

package view_test

import (
	"cmp"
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

// An updater writes rows to a view. It has their ids in a slice, where a job has them in keyed state.
type updater struct {
	*job
	b   *testing.B
	rng *rand.Rand
	ids []view.RowID
}

func newUpdater(b *testing.B, size int) *updater {
	l := newLake(b)
	l.store = deltalake.NewFolderStore(b.TempDir())
	u := &updater{l.run(byKey), b, rand.New(rand.NewPCG(1, 1)), make([]view.RowID, size)}
	for from := 0; from < size; from += 250_000 {
		u.update(250_000, func(i int) int { return from + i })
	}
	return u
}

// update commits new rows for n keys, and returns the CPU time of the sink.
func (u *updater) update(n int, key func(i int) int) time.Duration {
	facts, edits, segment := make([]fact, n), make([]view.Edit, 0, 2*n), u.rng.Int64()
	for i := range facts {
		facts[i] = fact{K: int64(key(i) + 1), P: u.rng.Int64N(1e6), V: fmt.Sprint("customer ", u.rng.IntN(1e9))}
	}
	for i, row := range column.NewLayout(factSchema).Pack(nil, batchOf(facts...)) {
		id := &u.ids[facts[i].K-1]
		if id.Segment != 0 {
			edits = append(edits, view.Edit{ID: *id, Op: view.Delete})
		}
		*id = view.RowID{Segment: segment, Slot: int32(i)}
		edits = append(edits, view.Edit{ID: *id, Op: view.Put, Row: row})
	}
	began := cpuTime(u.b)
	u.write(batch[view.Edit]{rows: edits})
	u.complete, u.carried = u.prepare(), nil
	check(u.b, u.commit())
	return cpuTime(u.b) - began
}

func (u *updater) anyKey(int) int { return u.rng.IntN(len(u.ids)) }

// atBothSizes reports the CPU time for each changed row in a view of 1 and of 10 million rows, and their ratio.
func atBothSizes(b *testing.B, measure func(u *updater) (spent time.Duration, rows int)) {
	var first float64
	for _, size := range []int{1_000_000, 10_000_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			u := newUpdater(b, size)
			spent, rows := measure(u)
			if have, _ := u.newest().NumRows(); have != int64(size) {
				b.Fatalf("the view has %d rows", have)
			}
			perRow := float64(spent) / float64(rows)
			first = cmp.Or(first, perRow)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(perRow, "cpu-ns/row")
			b.ReportMetric(perRow/first, "x-smallest")
			b.ReportMetric(float64(u.newest().NumFiles()), "files")
		})
	}
}

// BenchmarkCommit updates 10,000 random rows in each commit. It goes on until it has updated as many rows as the view
// has, so the cost includes the compaction of every file. Run it with -benchtime 1x.
func BenchmarkCommit(b *testing.B) {
	atBothSizes(b, func(u *updater) (spent time.Duration, rows int) {
		for ; rows < len(u.ids); rows += 10_000 {
			spent += u.update(10_000, u.anyKey)
		}
		return spent, rows
	})
}

// BenchmarkFollow reads the changes of commits that update 100 random rows, as a view downstream does.
func BenchmarkFollow(b *testing.B) {
	atBothSizes(b, func(u *updater) (spent time.Duration, rows int) {
		at := u.newest()
		for range 20 {
			u.update(100, u.anyKey)
		}
		began := cpuTime(u.b)
		for {
			x, err := at.Next(u.b.Context())
			if check(u.b, err); x == nil {
				return cpuTime(u.b) - began, rows
			}
			removed, added := x.Rows(u.b.Context(), []string{"k", "p", "v"})
			for batch, err := range removed {
				check(u.b, err)
				rows += batch.Len
			}
			for _, err := range added {
				check(u.b, err)
			}
			at = x.To
		}
	})
}
