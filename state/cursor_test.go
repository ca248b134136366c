package state

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A store that was restored from three reads each side with a cursor that stays in its tables.
func TestLoadsAcrossSeams(t *testing.T) {
	const total, epochs = 30_000, 6
	fs, r, sh := vfs.NewMem(), rand.New(rand.NewPCG(1, 7)), newShared(t)
	var files []dataflow.FileRef
	want := map[string][]byte{}
	for i, groups := range []dataflow.KeyGroups{{From: 0, To: 40}, {From: 40, To: 90}, {From: 90, To: 128}} {
		s := openStore(t, Options{Shared: sh, FS: fs, Dir: "/" + string(rune('a'+i)), Groups: groups, Total: 128, RebaseBytes: 1 << 40})
		for e := range epochs {
			all, own := sample(r, total, total/4, 200), &sorted{}
			for k, key := range all.keys {
				if groups.Contains(keyGroup(key)) {
					own.keys, own.rows, want[string(key)] = append(own.keys, key), append(own.rows, all.rows[k]), all.rows[k]
				}
			}
			if _, err := s.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{own}); err != nil {
				t.Fatal(err)
			}
		}
		files = append(files, s.Files()...)
	}
	s := openStore(t, Options{Shared: sh, FS: fs, Dir: "/r", Total: 128, RebaseBytes: 1 << 40, NoBackground: true})
	if err := s.Restore(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(s.cursors.boundaries, []int{40, 90}) {
		t.Errorf("the seams are %v", s.cursors.boundaries)
	}
	probes, keys := spreadKeys(50, total)
	opened := func() int64 {
		before := s.db.Metrics().FileCache
		for range 10 {
			for i, row := range loadAll(t, s, probes, keys) {
				if !bytes.Equal(row, want[string(keys[i])]) {
					t.Fatalf("row %d is not the newest", i)
				}
			}
		}
		after := s.db.Metrics().FileCache
		return after.Hits + after.Misses - before.Hits - before.Misses
	}
	if n := opened(); n > int64(len(files)) {
		t.Errorf("%d tables were opened %d times", len(files), n)
	}
	if s.cursors.setSegments(nil, s.Groups()); opened() <= int64(len(files)) {
		t.Error("one cursor for all sides opens no more: the test shows nothing")
	}
}

// A compaction that a closed store waits for ends with its next read.
func TestNoFileIsReadOnceClosed(t *testing.T) {
	s := openStore(t, Options{Shared: newShared(t), FS: vfs.NewMem(), Dir: "/s", Total: 128})
	files, err := s.WriteEpoch(t.Context(), 1, []spi.Frozen{sample(rand.New(rand.NewPCG(1, 1)), 100, 100, 16)})
	if err != nil {
		t.Fatal(err)
	}
	linked, _, err := s.storage.ReadObject(t.Context(), fileName(files[0]))
	own, oerr := newPebbleFS(s).Open(files[0].Local)
	if err = errors.Join(err, oerr); err != nil {
		t.Fatal(err)
	}
	defer linked.Close()
	defer own.Close()
	for _, want := range []error{nil, pebble.ErrCancelledCompaction} {
		_, oerr := own.ReadAt(make([]byte, 8), 0)
		if err := linked.ReadAt(t.Context(), make([]byte, 8), 0); !errors.Is(err, want) || !errors.Is(oerr, want) {
			t.Errorf("a linked file answers %v and a table %v, want %v", err, oerr, want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
