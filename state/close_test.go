package state

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A heldFS holds the first write to a table of Pebble until the store is being closed, and
// counts those that follow.
type heldFS struct {
	vfs.FS
	begun   chan struct{}
	closing chan struct{}
	writes  atomic.Int64
}

type heldFile struct {
	vfs.File
	fs *heldFS
}

func (f *heldFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, c)
	if err != nil || !strings.Contains(name, "pebble") {
		return file, err
	}
	return heldFile{file, f}, nil
}

func (f heldFile) Write(p []byte) (int, error) {
	if f.fs.writes.Add(1) == 1 {
		close(f.fs.begun)
		<-f.fs.closing
	}
	return f.File.Write(p)
}

// A store that is closed gives up the compaction under way: who waits for its end would
// wait as long as all rows take to be written again.
func TestCloseEndsCompaction(t *testing.T) {
	fs := &heldFS{FS: vfs.NewMem(), begun: make(chan struct{}), closing: make(chan struct{})}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", RebaseBytes: 1 << 40})
	r := rand.New(rand.NewPCG(1, 1))
	for e := dataflow.Epoch(1); e <= 16; e++ {
		rows := map[string][]byte{}
		for n := range 200 {
			k, _ := rowKey(plainState, 0, n, 16)
			row := make([]byte, 4<<10) // of noise, which does not compress
			fillRandom(r, row)
			rows[string(k)] = row
		}
		if _, err := s.WriteEpoch(context.Background(), e, []spi.Frozen{&dirty{rows: rows}}); err != nil {
			t.Fatal(err)
		}
	}
	<-fs.begun
	context.AfterFunc(s.ctx, func() { close(fs.closing) })
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if n := fs.writes.Load(); n > 1 {
		t.Errorf("a compaction went on with %d writes after its store was closed", n-1)
	}
}
