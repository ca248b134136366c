package state

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A largestReadFS notes the largest read from its files.
type largestReadFS struct {
	vfs.FS
	mu      sync.Mutex
	largest int
}

type largestReadFile struct {
	vfs.File
	fs *largestReadFS
}

func (f *largestReadFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return largestReadFile{file, f}, err
}

func (f largestReadFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	f.fs.largest = max(f.fs.largest, len(p))
	f.fs.mu.Unlock()
	return f.File.ReadAt(p, off)
}

// Scans and compactions hold a buffer for each sorted run, so they read local epoch files in small parts.
func TestReadAheadIsBounded(t *testing.T) {
	fs := &largestReadFS{FS: vfs.NewMem()}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", Total: 128, RebaseBytes: 1 << 40})
	const total = 5000
	for e := range 2 {
		rows := sample(rand.New(rand.NewPCG(1, uint64(e))), total, total, 800)
		if _, err := s.WriteEpoch(t.Context(), dataflow.Epoch(e+1), []spi.Frozen{rows}); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []string{"scan", "compaction"} {
		keys, _ := scanAll(t, s, groupKey(0), groupKey(128))
		fs.mu.Lock()
		if len(keys) != total || fs.largest != readAheadBytes {
			t.Errorf("after a %s: %d rows, in reads of up to %d bytes, want %d", step, len(keys), fs.largest, readAheadBytes)
		}
		fs.mu.Unlock()
		if err := s.db.Compact(t.Context(), groupKey(0), groupKey(128), false); err != nil {
			t.Fatal(err)
		}
	}
}

type bytesFile struct {
	objstorage.Readable
	*bytes.Reader
}

func (f bytesFile) Size() int64 { return f.Reader.Size() }

func (f bytesFile) ReadAt(_ context.Context, p []byte, off int64) error {
	_, err := f.Reader.ReadAt(p, off)
	return err
}

func TestLocalHandleReadsTheRightBytes(t *testing.T) {
	r, data := rand.New(rand.NewPCG(3, 4)), make([]byte, 4*readAheadBytes)
	fillRandom(r, data)
	h := &localHandle{file: bytesFile{Reader: bytes.NewReader(data)}}
	for i, off := 0, 0; i < 5000; i++ {
		switch r.IntN(30) {
		case 0:
			off = r.IntN(len(data))
		case 1:
			off += r.IntN(3*blockBytes) - blockBytes
		}
		off = max(off, 0) % len(data)
		got := make([]byte, min(1+r.IntN(blockBytes), len(data)-off))
		err := h.ReadAt(t.Context(), got, int64(off))
		if err != nil || !bytes.Equal(got, data[off:][:len(got)]) {
			t.Fatalf("read %d: the %d bytes at %d are wrong: %v", i, len(got), off, err)
		}
		off += len(got)
	}
}
