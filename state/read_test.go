package state

import (
	"bytes"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A readFS counts the bytes that are read from its files.
type readFS struct {
	vfs.FS
	bytes atomic.Int64
}

type readFile struct {
	vfs.File
	fs *readFS
}

func (f *readFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return readFile{file, f}, err
}

func (f readFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

// spreadKeys returns n of the keys of a sample, evenly apart.
func spreadKeys(n, total int) (probes []uint64, keys [][]byte) {
	for i := range n {
		k, h := sortedKey(i*(total/n), total, 128)
		keys, probes = append(keys, k), append(probes, h)
	}
	return probes, keys
}

// Look-ups of few of many rows read the blocks of those, not all that lies between; also when
// the files were just restored and nobody had the time to compare their checksums.
func TestSparseLoad(t *testing.T) {
	fs := &readFS{FS: vfs.NewMem()}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", Total: 128, RebaseBytes: 1 << 40})
	const total, asked = 100_000, 200
	files, err := s.WriteEpoch(t.Context(), dataflow.Epoch(1), []spi.Frozen{sample(rand.New(rand.NewPCG(1, 5)), total, total, 200)})
	if err != nil {
		t.Fatal(err)
	}
	still := clock.NewFake(time.Unix(0, 0)) // the checksums' first rest lasts
	restored := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/r", Total: 128, RebaseBytes: 1 << 40, Clock: still})
	if err := restored.Restore(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	err = still.AwaitPending(t.Context(), 1)
	for err == nil && restored.filter.Load() == nil { // for which all rows are read
		err = clock.Sleep(t.Context(), clock.Wall(), time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
	probes, keys := spreadKeys(asked, total)
	for _, s := range []*Store{s, restored} {
		fs.bytes.Store(0)
		for i, row := range loadAll(t, s, probes, keys) {
			if row == nil {
				t.Fatalf("row %d is gone", i)
			}
		}
		if per := fs.bytes.Load() / asked; per > 2*blockBytes {
			t.Errorf("%s: %d bytes were read for each row, of blocks of %d", s.opts.Dir, per, blockBytes)
		}
	}
}

// Rows that lie in many files are read from the newest, not from all.
func TestLoadOfManyVersions(t *testing.T) {
	fs := &readFS{FS: vfs.NewMem()}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", Total: 128, RebaseBytes: 1 << 40})
	const total, versions, asked = 12_000, 8, 600
	var newest *sorted
	for e := range versions {
		newest = sample(rand.New(rand.NewPCG(1, uint64(e))), total, total, 800)
		if _, err := s.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{newest}); err != nil {
			t.Fatal(err)
		}
	}
	probes, keys := spreadKeys(asked, total)
	fs.bytes.Store(0)
	for i, row := range loadAll(t, s, probes, keys) {
		if !bytes.Equal(row, newest.rows[i*(total/asked)]) {
			t.Fatalf("row %d is not the newest", i)
		}
	}
	if per := fs.bytes.Load() / asked; per > 3*blockBytes {
		t.Errorf("%d bytes were read for each row, of blocks of %d", per, blockBytes)
	}
}
