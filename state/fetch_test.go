package state

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// slowClock lets a millisecond pass at each look, and sums the rests without taking them.
type slowClock struct {
	clock.Clock
	looks, rested atomic.Int64
}

func (c *slowClock) Monotonic() time.Duration {
	return time.Duration(c.looks.Add(1)) * time.Millisecond
}

func (c *slowClock) NewTimer(d time.Duration) clock.Timer {
	c.rested.Add(int64(d))
	return c.Clock.NewTimer(0)
}

// Files that are fetched ahead are whole, and it rests as long as it writes.
func TestFetchRests(t *testing.T) {
	r, objects, shared := rand.New(rand.NewPCG(1, 1)), newMemObjects(), newShared(t)
	o := Options{Shared: shared, Objects: objects, Groups: dataflow.KeyGroups{To: 128}, Total: 128}
	old := openStore(t, o)
	for e := range dataflow.Epoch(10) {
		if _, err := old.WriteEpoch(t.Context(), e+1, []spi.Frozen{sample(r, 600, 200, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	files, c, dir := upload(t, old, objects, "all"), &slowClock{Clock: clock.Wall()}, t.TempDir()
	if err := Fetch(t.Context(), Options{Dir: dir, Shared: shared, Objects: objects, Clock: c}, files); err != nil {
		t.Fatal(err)
	}
	writes := (c.looks.Load() + 2) / 4 // two looks for each, and two for each rest
	if want := time.Duration(writes-1) * time.Millisecond; writes < 10 || time.Duration(c.rested.Load()) != want {
		t.Errorf("%d writes of 1ms rested for %v, want %v", writes, time.Duration(c.rested.Load()), want)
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
