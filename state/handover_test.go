package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A store that was opened with one checkpoint and extended to the next has the rows of that one, or
// says that it cannot: whichever key groups it owns, and whatever was merged in between.
func TestExtend(t *testing.T) {
	shared, extended, refused := newShared(t), 0, 0
	for seed := range uint64(12) {
		r, objects := rand.New(rand.NewPCG(seed, 1)), newMemObjects()
		old := openStore(t, Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 128}, Total: 128, MergeFiles: 4, MergeFanIn: 2, NoBackground: true})
		epoch := dataflow.Epoch(0)
		write := func() {
			epoch++
			if _, err := old.WriteEpoch(t.Context(), epoch, []spi.Frozen{sample(r, 600, 200, 16)}); err != nil {
				t.Fatal(err)
			}
		}
		for range 1 + r.IntN(5) {
			write()
		}
		groups := dataflow.KeyGroups{From: r.IntN(60), To: 64 + r.IntN(64)}
		next := openStore(t, Options{Shared: shared, Objects: objects, Groups: groups, Total: 128})
		if err := next.Restore(t.Context(), upload(t, old, objects, "before")); err != nil {
			t.Fatal(err)
		}
		next.Warm(t.Context())
		_, had := scanAll(t, next, nil, nil)
		write()
		_, want := scanAll(t, old, groupKey(groups.From), groupKey(groups.To))
		ok, err := next.Extend(t.Context(), old.Files(), old.opts.Dir) // the newest has no object
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			want = had
		}
		if _, got := scanAll(t, next, nil, nil); !slices.EqualFunc(got, want, bytes.Equal) {
			t.Fatalf("seed %d: extended: %v, with other rows than it should have", seed, ok)
		}
		if !ok {
			refused++
			continue
		}
		extended++
		next.Placed(upload(t, old, objects, fmt.Sprint("last", seed)))
		if slices.ContainsFunc(next.Files(), func(f dataflow.FileRef) bool { return f.Object == "" }) {
			t.Errorf("seed %d: a file would be uploaded again: %+v", seed, next.Files())
		}
	}
	if extended == 0 || refused == 0 {
		t.Errorf("%d stores were extended and %d not, want some of either", extended, refused)
	}
}

// While chains are held a store can always be extended; but none grows without end.
func TestHold(t *testing.T) {
	for _, hold := range []bool{false, true} {
		r, objects, shared := rand.New(rand.NewPCG(1, 1)), newMemObjects(), newShared(t)
		old := openStore(t, Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 128}, Total: 128, MergeFiles: 4, MergeFanIn: 2, NoBackground: true})
		epoch := dataflow.Epoch(0)
		write := func(n int) {
			for range n {
				epoch++
				if _, err := old.WriteEpoch(t.Context(), epoch, []spi.Frozen{sample(r, 600, 200, 16)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		write(4)
		old.Hold(hold)
		next := openStore(t, Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 128}, Total: 128})
		if err := next.Restore(t.Context(), upload(t, old, objects, "before")); err != nil {
			t.Fatal(err)
		}
		write(3)
		if ok, err := next.Extend(t.Context(), old.Files(), old.opts.Dir); err != nil || ok != hold {
			t.Errorf("held: %v: extended: %v, %v", hold, ok, err)
		}
		if write(20); len(old.Files()) > 12 {
			t.Errorf("held: %v: the chain has %d files, want 12 at most", hold, len(old.Files()))
		}
	}
}

// A store of two former ones follows their checkpoints again and again. Opened ahead it has their newest files
// in few runs, and still names each.
func TestFollowTwo(t *testing.T) {
	r, objects, shared := rand.New(rand.NewPCG(1, 1)), newMemObjects(), newShared(t)
	old := openStore(t, Options{Shared: shared, Objects: objects, Total: 128, MergeFiles: 1 << 20, RebaseBytes: 1 << 40})
	next := openStore(t, Options{Shared: shared, Objects: objects, Total: 128})
	next.Ahead(true)
	epoch := dataflow.Epoch(0)
	for round, n := range []int{30, 1, 8, 1} {
		for range n {
			epoch++
			if _, err := old.WriteEpoch(t.Context(), epoch, []spi.Frozen{sample(r, 600, 200, 16)}); err != nil {
				t.Fatal(err)
			}
		}
		files := upload(t, old, objects, fmt.Sprint("round", round))
		files = append(clip(files, dataflow.KeyGroups{To: 50}), clip(files, dataflow.KeyGroups{From: 50, To: 128})...)
		if ok, err := next.Extend(t.Context(), files); !ok || err != nil {
			t.Fatalf("round %d: extended: %v, %v", round, ok, err)
		}
		_, want := scanAll(t, old, nil, nil)
		if _, got := scanAll(t, next, nil, nil); !slices.EqualFunc(got, want, bytes.Equal) || len(next.Files()) != len(files) || next.SubLevels() > round {
			t.Fatalf("round %d: %d rows of %d, or other ones; %d files of %d are named, a read asks %d runs", round, len(got), len(want), len(next.Files()), len(files), next.SubLevels())
		}
	}
}

// Rows of another store have driven all of this one out of the block cache. Behind Touch its first row reads blocks
// of rows alone.
func TestTouch(t *testing.T) {
	const rows = 100_000
	shared, err := NewShared(SharedOptions{CacheBytes: 8 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(shared.Close)
	objects := newMemObjects()
	old, files := chainOf(t, shared, objects, 4, rows, rows/2)
	probes, keys := spreadKeys(rows, rows)
	firstRow := func(touch bool) uint64 {
		next := openStore(t, Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 8}, Total: 128})
		if err := next.Restore(t.Context(), FindLocal(next.opts.FS, files, old.opts.Dir)); err != nil {
			t.Fatal(err)
		}
		next.Warm(t.Context())
		if loadAll(t, old, probes, keys); touch {
			next.Touch(t.Context())
		}
		it, err := next.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
		if err != nil {
			t.Fatal(err)
		}
		defer it.Close()
		it.SeekPrefixGE(keys[rows/32])
		did := it.Stats().InternalStats
		return did.BlockBytes - did.BlockBytesInCache
	}
	if with, without := firstRow(true), firstRow(false); with > 5*blockBytes || without < 10*blockBytes { // four files, and a block to spare
		t.Errorf("the first row read %d bytes, and %d of a store that was not touched", with, without)
	}
}
