package state

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Restored files are compared with their checksums little by little. One that the store is done with by then is
// neither here nor in the checkpoint store, and that is no fault.
func TestSweptFilesAreNotCompared(t *testing.T) {
	r, objects, shared := rand.New(rand.NewPCG(1, 1)), newMemObjects(), newShared(t)
	old := openStore(t, Options{Shared: shared, Objects: objects, Total: 128, RebaseBytes: 1 << 40})
	for e := range dataflow.Epoch(3) {
		if _, err := old.WriteEpoch(t.Context(), e+1, []spi.Frozen{sample(r, 600, 600, 16)}); err != nil {
			t.Fatal(err)
		}
	}
	files := FindLocal(Disk(), upload(t, old, objects, "all"), old.opts.Dir)
	still := clock.NewFake(time.Unix(0, 0)) // the first rest of the comparison lasts
	s := openStore(t, Options{Shared: shared, Objects: newMemObjects(), Total: 128, Clock: &unpaced{still}})
	if err := s.Restore(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	last := s.pathOf(files[2])
	for e := dataflow.Epoch(4); ; e++ {
		if _, err := s.WriteEpoch(t.Context(), e, []spi.Frozen{sample(r, 600, 600, 1000)}); err != nil || e > 1000 {
			t.Fatalf("epoch %d, and the restored files are still there: %v", e, err)
		}
		s.Files()
		s.SetComplete(e)
		if _, err := s.fs.Stat(last); err != nil {
			break
		}
	}
	if <-s.Local(); s.Err() != nil {
		t.Error(s.Err())
	}
}

// unpaced is a clock on which only the rests of a comparison last.
type unpaced struct{ clock.Clock }

func (c *unpaced) NewTimer(d time.Duration) clock.Timer {
	if d%verifyPauseFactor != 0 {
		return clock.Wall().NewTimer(0)
	}
	return c.Clock.NewTimer(d)
}
