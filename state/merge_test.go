package state

import (
	"context"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A sweptFS tells of the first file that is about to be removed.
type sweptFS struct {
	vfs.FS
	removing func()
}

func (f *sweptFS) Remove(name string) error {
	if f.removing != nil {
		tell := f.removing
		f.removing = nil
		tell()
	}
	return f.FS.Remove(name)
}

// A rebase may bring back files that were merged. Merged again they give the same bytes,
// while a sweep is removing those of the first time: the chain must not lose the second.
func TestMergeAgainDuringSweep(t *testing.T) {
	fs := &sweptFS{FS: vfs.NewMem()}
	s := openStore(t, Options{Shared: newShared(t), FS: fs, Dir: "/s", NoBackground: true, MergeFiles: 100, RebaseBytes: 1 << 40})
	for e := dataflow.Epoch(1); e <= 3; e++ {
		own, _ := rowKey(plainState, 0, int(e), 16)
		all, _ := rowKey(plainState, 0, 0, 16) // so that Pebble keeps their order
		rows := map[string][]byte{string(own): {byte(e)}, string(all): {byte(e)}}
		if _, err := s.WriteEpoch(context.Background(), e, []spi.Frozen{&dirty{rows: rows}}); err != nil {
			t.Fatal(err)
		}
	}
	merge := func() {
		if !s.mergeRun(slices.Clone(s.chain), true) || len(s.chain) != 1 {
			t.Errorf("not merged: %v", s.chain)
		}
	}
	merge()
	if err := s.rebase(); err != nil || len(s.chain) != 3 {
		t.Fatalf("the rebase gave %v: %v", s.chain, err)
	}
	fs.removing = merge
	s.removeObsoleteFiles()
	if fs.removing != nil {
		t.Fatal("nothing was removed: the test is void")
	}
	for _, f := range s.Files() {
		if _, err := fs.Stat(f.Local); err != nil {
			t.Errorf("a file of the chain is gone: %v", err)
		}
	}
}
