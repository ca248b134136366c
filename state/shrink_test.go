package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// When rows are gone, the files that a checkpoint names shrink to what is left, though little
// is written from then on, or nothing.
func TestChainShrinks(t *testing.T) {
	for _, left := range []int{0, 1, 20} {
		t.Run(fmt.Sprint("to ", left), func(t *testing.T) { shrinks(t, left) })
	}
}

func shrinks(t *testing.T, left int) {
	const total = 30_000
	s := openStore(t, Options{Shared: newShared(t), Objects: newMemObjects(), Total: 128})
	r := rand.New(rand.NewPCG(1, 6))
	epoch := dataflow.Epoch(0)
	write := func(f spi.Frozen) {
		t.Helper()
		epoch++
		if _, err := s.WriteEpoch(t.Context(), epoch, []spi.Frozen{f}); err != nil {
			t.Fatal(err)
		}
	}
	size := func() (n int64) {
		for _, f := range s.Files() {
			n += f.Length
		}
		s.SetComplete(epoch)
		return n
	}
	for s.Written().Rebases == 0 { // what is deleted lies in Pebble's own tables then
		write(sample(r, total, total, 200))
		size()
	}
	most := size()
	gone := &dirty{rows: map[string][]byte{}}
	for i := range total {
		k, _ := sortedKey(i, total, 128)
		gone.rows[string(k)] = nil
	}
	write(gone)
	for late := time.After(2 * time.Minute); size() > most/10; { // Pebble compacts in the background
		// No faster than Pebble follows, or a slow machine piles up runs without end.
		if left > 0 && s.Written().Rebases < 3 && s.SubLevels() < rebaseSubLevels {
			write(sample(r, total, left, 200))
		}
		select {
		case <-time.After(time.Millisecond):
		case <-late:
			t.Fatalf("the chain has %d of %d bytes still, after %+v:\n%s", size(), most, s.Written(), s.db.DebugString())
		}
	}
}

// A chain shrinks also while Pebble is behind with what came since.
func TestChainShrinksWhileRunsPileUp(t *testing.T) {
	const total = 30_000
	s := openStore(t, Options{Shared: newShared(t), Objects: newMemObjects(), Total: 128, NoBackground: true, RebaseBytes: 1 << 40})
	r, epoch := rand.New(rand.NewPCG(1, 7)), dataflow.Epoch(0)
	write := func(rows int) (size int64) {
		t.Helper()
		epoch++
		if _, err := s.WriteEpoch(t.Context(), epoch, []spi.Frozen{sample(r, total, rows, 200)}); err != nil {
			t.Fatal(err)
		}
		for _, f := range s.Files() {
			size += f.Length
		}
		return size
	}
	for range 7 {
		write(total)
	}
	if err := s.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
		t.Fatal(err)
	}
	s.scheduler.setEnabled(false)
	var most int64
	for s.SubLevels() <= rebaseSubLevels {
		most = write(20)
	}
	s.opts.RebaseBytes = 1
	if size := write(20); size > most/4 {
		t.Errorf("the chain has %d of %d bytes still, after %+v", size, most, s.Written())
	}
}

// State that only grew is restored as the many runs that it was written in. Once Pebble has put those in order
// checkpoints name its tables, so that the next restore has nothing to compact; a store that was not restored
// uploads nothing twice.
func TestOrderOutlivesRestore(t *testing.T) {
	const epochs, each = 2 * compactSubLevels, 1000
	sh, objs := newShared(t), newMemObjects()
	ordered := func(s *Store, e dataflow.Epoch) []dataflow.FileRef {
		t.Helper()
		k, _ := rowKey(plainState, 0, -int(e), 16)
		_, err := s.WriteEpoch(t.Context(), e, []spi.Frozen{&dirty{rows: map[string][]byte{string(k): {1}}}})
		if err = errors.Join(err, s.db.Compact(t.Context(), []byte{0}, []byte{0xff}, false)); err != nil {
			t.Fatal(err)
		}
		s.SetComplete(e)
		return upload(t, s, objs, fmt.Sprint("e", e))
	}
	a, r := openStore(t, Options{Shared: sh, Objects: objs, NoBackground: true}), rand.NewChaCha8([32]byte{})
	for e := range epochs {
		rows := map[string][]byte{}
		for i := range each {
			k, _ := rowKey(plainState, 0, e*each+i, 16)
			rows[string(k)] = make([]byte, 100)
			_, _ = r.Read(rows[string(k)]) // it never fails
		}
		if _, err := a.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{&dirty{rows: rows}}); err != nil {
			t.Fatal(err)
		}
	}
	files := ordered(a, epochs+1)
	if a.Written().Rebases != 0 || len(ingestBatches(files)) < epochs {
		t.Fatalf("%d rebases without a restore, and %d runs", a.Written().Rebases, len(ingestBatches(files)))
	}
	for i, rebases := range []int64{1, 0} {
		b := openStore(t, Options{Shared: sh, Objects: objs, NoBackground: true})
		if err := b.Restore(t.Context(), files); err != nil {
			t.Fatal(err)
		}
		files = ordered(b, dataflow.Epoch(epochs+2+i))
		k, h := rowKey(plainState, 0, 5*each, 16)
		if got := loadAll(t, b, []uint64{h}, [][]byte{k})[0]; len(got) != 100 || int64(b.Written().Rebases) != rebases || len(ingestBatches(files)) > 2 {
			t.Errorf("restore %d: a row of %d bytes, %d rebases, %d runs", i, len(got), b.Written().Rebases, len(ingestBatches(files)))
		}
	}
}
