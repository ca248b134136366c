package kernel

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
)

type easyHost struct {
	*memHost
	easy bool
}

func (h easyHost) AtEase() bool { return h.easy }

// Where many rows had to be loaded more is read ahead, but little at a time for a host at ease.
func TestSlicesAtEase(t *testing.T) {
	const keys, asked = 10_000, 200
	mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
	store := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 20}
	run := func(easy bool, n int64) *actors {
		r, _ := mk()
		in := NewRows[event[int64]](0)
		for k := range n {
			in.Add(event[int64]{Key: k, Op: "set", Name: "a", At: k}, 0)
		}
		if err := r.Open(easyHost{store, easy}, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := r.Step(0, in, 0); err != nil {
			t.Fatal(err)
		}
		return r.(*actors)
	}
	f, _ := run(false, keys).Freeze()
	w, err := writeFrozen(f)
	if err != nil {
		t.Fatal(err)
	}
	store.apply(w)
	for _, easy := range []bool{false, true} {
		if n := run(easy, asked).table.live() - asked; n == 0 || n <= recallEasy != easy {
			t.Errorf("at ease: %v: %d rows were read ahead", easy, n)
		}
	}
}

// Rows that were loaded while nothing could be read ahead do not make the next slice long.
func TestSliceAfterALongWait(t *testing.T) {
	const keys, asked = 30_000, 20_000
	mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
	h := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 20, away: true}
	var x *actors
	step := func(n int64) {
		in := NewRows[event[int64]](0)
		for k := range n {
			in.Add(event[int64]{Key: k, Op: "silent", N: 1}, 0)
		}
		if _, err := x.Step(0, in, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range []int64{keys, asked} {
		r, _ := mk()
		if x = r.(*actors); x.Open(h, nil) != nil {
			t.Fatal("it does not open")
		}
		step(n)
		f, _ := x.Freeze()
		w, err := writeFrozen(f)
		if err != nil {
			t.Fatal(err)
		}
		h.apply(w)
		f.Done(nil)
	}
	h.away = false
	step(handledMost)
	if n := x.table.live() - asked; n == 0 || n > recallMost {
		t.Errorf("%d rows were read ahead at once, want some and %d at most", n, recallMost)
	}
}
