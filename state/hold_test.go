package state

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A store that is about to be left compacts nothing, however many runs it gets. It does again when it is not.
func TestHeldStoreDoesNotCompact(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), openStore(t, Options{Shared: newShared(t), Total: 128, RebaseBytes: 1 << 40})
	e := dataflow.Epoch(0)
	write := func() {
		t.Helper()
		e++
		if _, err := s.WriteEpoch(t.Context(), e, []spi.Frozen{sample(r, 100, 100, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	s.Hold(true)
	for range 4 * compactSubLevels {
		write()
	}
	if m := s.db.Metrics().Compact; m.Count+m.NumInProgress > 0 {
		t.Errorf("%d compactions have begun", m.Count+m.NumInProgress)
	}
	s.Hold(false)
	write()
	testenv.Eventually(t, "compactions", func() bool { return s.SubLevels() <= compactSubLevels })
}

// A merge or a compaction that is under way is given up then, long before the store is closed.
func TestHeldStoreGivesUpItsWork(t *testing.T) {
	r, s := rand.New(rand.NewPCG(1, 1)), openStore(t, Options{Shared: newShared(t), Total: 128, RebaseBytes: 1 << 40})
	table, err := newPebbleFS(s).Create(s.fs.PathJoin(s.opts.Dir, "some.sst"), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	defer table.Close()
	for e, held := range []bool{false, true, false} {
		s.Hold(held)
		if _, err := s.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{sample(r, 1000, 1000, 16)}); err != nil {
			t.Fatal(err)
		}
		w := s.newRunWriter(s.epoch)
		merged := s.mergeInto(t.Context(), w, s.Files(), true)
		w.abort()
		_, compacted := table.Write([]byte("rows"))
		if errors.Is(merged, errHandingOver) != held || errors.Is(compacted, pebble.ErrCancelledCompaction) != held {
			t.Errorf("held: %v; a merge comes to %v, a compaction to %v", held, merged, compacted)
		}
	}
}

// A fold that has no time for all merges the smallest files, though larger ones are newer.
func TestFoldBeginsWithTheSmallest(t *testing.T) {
	r, sh := rand.New(rand.NewPCG(1, 1)), newShared(t)
	from := openStore(t, Options{Shared: sh, Total: 128, RebaseBytes: 1 << 40})
	for e, rows := range []int{200, 200, 200, 200, 10_000, 900, 900, 900, 900} {
		if _, err := from.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{sample(r, 10_000, rows, 512)}); err != nil {
			t.Fatal(err)
		}
	}
	files := from.Files()
	s := openStore(t, Options{Shared: sh, Total: 128, Clock: &racing{Clock: clock.Wall(), step: premergeBudget * 2 / 3}})
	if _, err := s.registerFiles(files); err != nil {
		t.Fatal(err)
	}
	if got := s.premerge(t.Context(), files); len(got) != 6 || !slices.EqualFunc(got[1:], files[4:], sameFile) {
		t.Errorf("of four small files, a large one and four between them %d are left, the first with %d rows", len(got), got[0].Rows)
	}
}

// racing is a clock that is a step further whenever it is asked.
type racing struct {
	clock.Clock
	step  time.Duration
	asked atomic.Int64
}

func (c *racing) Monotonic() time.Duration { return time.Duration(c.asked.Add(1)) * c.step }
