package state

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// hintFS notes where files are to be read ahead.
type hintFS struct {
	vfs.FS
	hints []int64
}

type hintFile struct {
	vfs.File
	fs *hintFS
}

func (f *hintFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return hintFile{file, f}, err
}

func (f hintFile) Prefetch(offset, _ int64) error {
	f.fs.hints = append(f.fs.hints, offset)
	return nil
}

// A store that owns the second half of a file asks for that, unless memory is short.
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
}
