package kernel

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Timers that the store lists are found in slices, and each fires once.
func TestStoredTimersAreReadInSlices(t *testing.T) {
	const keys = 5000
	mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
	h := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 20}
	open := func() spi.Runner {
		r, _ := mk()
		if err := r.Open(h, nil); err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := open()
	in := NewRows[event[int64]](0)
	for k := range int64(keys) {
		in.Add(event[int64]{Key: k, Op: "set", Name: "a", At: k}, 0)
	}
	if n, err := r.Step(0, in, 0); n != keys || err != nil {
		t.Fatal(n, err)
	}
	f, _ := r.Freeze()
	w, err := writeFrozen(f)
	if err != nil {
		t.Fatal(err)
	}
	h.apply(w)

	h.away = true // nothing is read ahead
	r = open()
	fired := 0
	h.sent = func(_ int, b spi.Batch) { fired += b.Len() }
	for done := false; !done; {
		was := r.(*actors).table.live()
		if done, err = r.Advance(keys, 256); err != nil {
			t.Fatal(err)
		}
		if n := r.(*actors).table.live() - was; n > popBatch {
			t.Fatalf("one call read %d keys, want at most %d", n, popBatch)
		}
	}
	if fired != keys {
		t.Fatalf("%d timers fired, want %d", fired, keys)
	}
}
