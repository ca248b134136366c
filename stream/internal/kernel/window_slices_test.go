package kernel

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// What a checkpoint has of windows that overlap does not grow with how many they are.
func TestSlicesAreStoredOnce(t *testing.T) {
	const keys, overlap, slide = 100, 50, 1000
	x, err := windowsOf(typedWindows[int64, int64, int64, int64]{
		Key: func(n int64) int64 { return n % keys }, Size: overlap * slide, Slide: slide,
		Add: func(a *int64, _ int64) { *a++ }, Merge: func(a *int64, n int64) { *a += n },
		Result: func(_, _, _ int64, _ bool, a *int64) int64 { return *a },
	}, new(Sides))
	h := &memHost{store: map[string][]byte{}, states: slidingStates(reflect.TypeFor[int64]()), owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, wm: dataflow.MinTime, room: 1 << 30}
	if err == nil {
		err = x.Open(h, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	in := NewRows[int64](0)
	for i := range int64(2 * overlap * slide) {
		in.Add(i, i)
	}
	for from := int64(0); from < int64(in.Len()); from += slide {
		if _, err := x.(*sliding).slices.stepTo(viewOf(in, in), int(from), int(from+slide)); err != nil {
			t.Fatal(err)
		}
		h.wm = from + slide
		for done := false; !done; {
			if done, err = x.Advance(h.wm, 1<<30); err != nil {
				t.Fatal(err)
			}
		}
	}
	f, err := x.Freeze()
	if err != nil {
		t.Fatal(err)
	}
	w, err := writeFrozen(f)
	if most := keys*overlap + testGroups; err != nil || len(w.rows) > most {
		t.Fatalf("%d rows are stored, want %d at most, %v", len(w.rows), most, err)
	}

	// Those that are over go by one range for each key group, and the others stay.
	h.apply(w)
	f.Done(nil)
	h.wm += overlap / 2 * slide
	for done := false; !done && err == nil; {
		done, err = x.Advance(h.wm, 1<<30)
	}
	f, err1 := x.Freeze()
	if err != nil || err1 != nil {
		t.Fatal(err, err1)
	}
	before := len(h.store)
	h.apply(&frozenWrite{drops: f.Drops()})
	if gone := before - len(h.store); len(f.Drops()) > testGroups || gone != keys*overlap/2 {
		t.Errorf("%d ranges drop %d rows, want %d at most to drop %d", len(f.Drops()), gone, testGroups, keys*overlap/2)
	}
}

// Sliding windows that are made of slices do what the windows do, and go on from those that an older
// version kept, which had no slices, and from those of an operator that had early results or will have
// them: those go without slices.
func TestSlicesAgainstModel(t *testing.T) {
	hash, _ := hasherOf[string]()
	for seed := range testenv.Seeds(30) {
		size, slide, late := int64(1000), []int64{250, 400}[seed%2], []int64{0, 1500}[seed/2%2]
		old := int(seed / 4 % 3) // restores until the version is new
		t.Run(fmt.Sprintf("%d slide %d late %d old %d", seed, slide, late, old), func(t *testing.T) {
			type sums struct{ Sum, Count int64 }
			spec := typedWindows[string, sale, sums, string]{
				Key: func(e sale) string { return e.Key }, Size: size, Slide: slide, Late: late,
				Add:   func(a *sums, e sale) { a.Sum, a.Count = a.Sum+e.N, a.Count+1 },
				Merge: func(a *sums, b sums) { a.Sum, a.Count = a.Sum+b.Sum, a.Count+b.Count },
				Result: func(k string, start, end int64, early bool, a *sums) string {
					return fmt.Sprintf("%s [%d,%d) early=%t sum=%d count=%d", k, start, end, early, a.Sum, a.Count)
				},
				TooLate: func(s *Sides, e *sale) { EmitSide(s, lateTag, "late", fmt.Sprintf("late %s %d", e.Key, e.N)) },
			}
			made, sliced := 0, false
			mk := func() (spi.Runner, error) {
				sides := new(Sides)
				sides.Add(lateTag, NewPort(1, RowsOf[string]()))
				if made++; made <= old {
					r, err := panesOf(spec, sides)
					return struct{ spi.Overtaker }{r.(spi.Overtaker)}, err // no runner moves to another version
				}
				sliced = true
				spec.Early = 0
				if seed%5 == 4 && made%2 == 0 {
					spec.Early = 1 << 50 // none comes
				}
				return windowsOf(spec, sides)
			}
			keys := []int{3, 60, 1500}[seed/8%3]
			s := &suite[sale]{
				t: t, rnd: rand.New(rand.NewPCG(seed, 6)), make: mk, state: slidingStates(reflect.TypeFor[sums]()), step: 200, wm: dataflow.MinTime,
				model: &windowModel{size: size, slide: slide, late: late, wm: dataflow.MinTime, panes: map[windowKey]*revenue{}, fired: map[windowKey]bool{}, heard: map[windowKey]int64{}},
			}
			s.gen = func() (sale, uint32, int64) {
				e := sale{fmt.Sprint("key", s.rnd.IntN(keys)), s.rnd.Int64N(100)}
				return e, hash(e.Key), max(s.wm, 0) + s.rnd.Int64N(4000) - 1500
			}
			s.restore(map[string][]byte{}, 1)
			for s.total < 3000 || !sliced {
				s.turn()
			}
		})
	}
}
