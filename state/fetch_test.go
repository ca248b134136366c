package state

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Files that are fetched ahead are whole.
func TestFetch(t *testing.T) {
	r, objects, shared := rand.New(rand.NewPCG(1, 1)), newMemObjects(), newShared(t)
	o := Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 128}, Total: 128}
	old := openStore(t, o)
	for e := range dataflow.Epoch(10) {
		if _, err := old.WriteEpoch(t.Context(), e+1, []spi.Frozen{sample(r, 600, 200, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	files, dir := upload(t, old, objects, "all"), t.TempDir()
	if err := Fetch(t.Context(), Options{Dir: dir, Shared: shared, Objects: objects}, files); err != nil {
		t.Fatal(err)
	}
	o.Objects = nil
	next := openStore(t, o)
	if err := next.Restore(t.Context(), FindLocal(Disk(), files, dir)); err != nil {
		t.Fatal(err)
	}
	_, want := scanAll(t, old, nil, nil)
	if _, got := scanAll(t, next, nil, nil); !slices.EqualFunc(got, want, bytes.Equal) {
		t.Error("the files that were fetched have other rows")
	}
}
