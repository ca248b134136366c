package state

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// hintFS notes where files are to be read ahead, and how much of that a disk would have in its queue.
type hintFS struct {
	vfs.FS
	hints        []int64
	queued, most int64 // bytes asked for since a read last waited for all of them
	end          int64 // of the last hint
}

type hintFile struct {
	vfs.File
	fs *hintFS
}

func (f *hintFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return hintFile{file, f}, err
}

func (f hintFile) Prefetch(offset, length int64) error {
	f.fs.hints, f.fs.end = append(f.fs.hints, offset), offset+length
	f.fs.queued += length
	f.fs.most = max(f.fs.most, f.fs.queued)
	return nil
}

func (f hintFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if f.fs.queued > 0 && offset+int64(n) == f.fs.end {
		f.fs.queued = 0
	}
	return n, err
}

// A store that owns the second half of a file asks for that, unless memory is short, and for little at a time.
func TestPrefetch(t *testing.T) {
	fs := &hintFS{FS: vfs.NewMem()}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", Total: 128})
	files, err := s.WriteEpoch(t.Context(), 1, []spi.Frozen{sample(rand.New(rand.NewPCG(1, 5)), 10_000, 10_000, 200)})
	if err != nil {
		t.Fatal(err)
	}
	half := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/r", Total: 128, Groups: dataflow.KeyGroups{From: 64, To: 128}, NoBackground: true})
	if err := half.Restore(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	length := files[0].Length
	var want []int64
	for at := length / 2; at < length; at += prefetchStep {
		want = append(want, at)
	}
	fs.hints = nil
	if half.prefetch(t.Context(), uint64(length)); len(fs.hints) > 0 {
		t.Errorf("with %d bytes free it asks for %v", length, fs.hints)
	}
	if half.prefetch(t.Context(), 1<<30); !slices.Equal(fs.hints, want) {
		t.Errorf("it asks for %v, want %v", fs.hints, want)
	}
	if length/2 <= prefetchQueue || fs.most > prefetchQueue || fs.queued > 0 {
		t.Errorf("of %d bytes the disk has up to %d in its queue and %d in the end, want at most %d and none", length/2, fs.most, fs.queued, prefetchQueue)
	}
}
