package kernel

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An heir is a subject of the next plan while key groups move.
type heir[E any] struct {
	*subject
	was    *subject // whose runner it has; nil: none
	passes bool     // rows of groups that stay need not wait
	stay   *Rows[E]
	wait   *Rows[E]
}

// moves lets key groups go and come back, beside the rows that the suite is to have.
func (s *suite[E]) moves() {
	defer func(total int) { s.total = total }(s.total)
	for range 1 + s.rnd.IntN(4) {
		for _, sub := range s.subs {
			if s.rnd.IntN(3) == 0 {
				sub.r.Evict(1 << 40)
			}
			for sub.sheds && sub.frozen == nil {
				sub.sheds = !sub.r.(spi.Mover).Shed()
			}
		}
		s.move()
	}
}

// move hands the runners to the subtasks of another parallelism, at a barrier that each subtask may meet before,
// among or behind the timers of a watermark. Rows of groups that stay come while the files are written,
// the rest when time has caught up.
func (s *suite[E]) move() {
	before, wm := s.wm, s.wm
	var want, sent []string
	if s.rnd.IntN(2) == 0 {
		wm = max(s.wm, 0) + 1 + s.rnd.Int64N(6*s.step)
		want = s.model.advance(wm)
	}
	for _, sub := range s.subs {
		done := wm == before
		for range []int{0, 3, 20, 1000}[s.rnd.IntN(4)] {
			s.advanceOnce(sub, wm, &done)
		}
		if done {
			sub.h.wm = wm
		}
		sent = append(sent, sub.out...)
		s.thaw(sub, s.rnd.IntN(3) == 0)
		s.freeze(sub)
	}
	old := s.subs
	heirs := s.heirs(1+s.rnd.IntN(4), wm)
	s.wm = max(wm, 0) + s.step + 1 // no row sets a timer that has passed: it might fire with those of the groups that come
	batches, more := s.batches()
	s.wm = wm
	for i, h := range heirs {
		h.divide(batches[i])
		s.some(h, h.stay.Len()/2)
	}

	store := map[string][]byte{}
	for _, sub := range old {
		f := sub.frozen
		if f != nil {
			sub.frozen = unthawed{f}
		}
		s.thaw(sub, false)
		sub.frozen = f
		maps.Copy(store, sub.h.store)
	}
	for _, h := range heirs {
		h.h.fill(store)
		s.arrive(h, before)
		for done := wm == before; !done; {
			s.advanceOnce(h.subject, wm, &done)
		}
		h.h.wm = wm
		for _, rows := range []*Rows[E]{h.stay, h.wait} {
			for from := 0; from < rows.Len(); {
				from += s.give(h.subject, rows, from)
			}
		}
	}
	s.subs[0].out = append(s.subs[0].out, sent...)
	s.compare("move", append(want, more...))
}

// unthawed is a Frozen of which the next subtask hears that it is written.
type unthawed struct{ spi.Frozen }

func (unthawed) Done(error) {}

// heirs replaces the subjects, which were reaching wm. Most get the runner of one that had some of their groups.
func (s *suite[E]) heirs(parallelism int, wm int64) (heirs []*heir[E]) {
	left := slices.Clone(s.subs)
	s.rnd.Shuffle(len(left), func(i, j int) { left[i], left[j] = left[j], left[i] })
	s.subs = nil
	for i := range parallelism {
		h := &heir[E]{subject: s.subject(dataflow.OwnedBy(testGroups, parallelism, i))}
		heirs, s.subs = append(heirs, h), append(s.subs, h.subject)
		k := slices.IndexFunc(left, func(sub *subject) bool {
			m, ok := sub.r.(spi.Mover)
			return ok && sub.h.owned.Intersect(h.h.owned).Len() > 0 && m.Movable()
		})
		if k < 0 || s.rnd.IntN(8) == 0 {
			continue
		}
		h.was, h.r, h.h.store, h.h.wm = left[k], left[k].r, left[k].h.store, left[k].h.wm
		h.h.sorted = nil
		left = slices.Delete(left, k, k+1)
		h.r.(spi.Mover).Move(h.h)
		h.passes = h.h.wm == wm || h.r.(spi.Overtaker).Overtake(wm)
		h.passes = h.passes && !s.early // what they add would be told with the groups that come
	}
	return heirs
}

func (h *heir[E]) divide(b *Rows[E]) {
	h.stay, h.wait = NewRows[E](0), NewRows[E](0)
	for i, hash := range b.Meta.Hashes {
		if h.was != nil && h.was.h.owned.Contains(dataflow.GroupOf(hash, testGroups)) {
			h.stay.Append(b, i, i+1)
		} else {
			h.wait.Append(b, i, i+1)
		}
	}
}

// some gives an heir up to n of the rows that stay.
func (s *suite[E]) some(h *heir[E], n int) {
	if n = min(n, h.stay.Len()); !h.passes || n == 0 {
		return
	}
	first, rest := NewRows[E](0), NewRows[E](0)
	first.Append(h.stay, 0, n)
	rest.Append(h.stay, s.give(h.subject, first, 0), h.stay.Len())
	h.stay = rest
}

// give is one Step, and now and then an eviction.
func (s *suite[E]) give(sub *subject, rows *Rows[E], from int) int {
	sub.h.room = 1 + s.rnd.IntN(300)
	n, err := sub.r.Step(0, rows, from)
	if err != nil {
		s.t.Fatal(err)
	}
	if s.rnd.IntN(8) == 0 {
		sub.r.Evict(1 << 40)
	}
	return n
}

// arrive lets an heir have all its groups, of which some have only reached wm.
func (s *suite[E]) arrive(h *heir[E], wm int64) {
	if h.was == nil {
		h.h.wm = wm
		s.open(h.subject)
		return
	}
	if h.was.frozen != nil {
		h.was.frozen.Done(nil)
	}
	s.some(h, 20)
	h.h.wm, h.sheds = wm, true
	if err := h.r.(spi.Mover).Regroup(); err != nil {
		s.t.Fatal(err)
	}
}

// Keys that stay are not read from the store again, and the memory of those that went is free.
func TestMovedRunnerKeepsItsMemory(t *testing.T) {
	const keys = 10_000
	mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
	hash, _ := hasherOf[int64]()
	r, err := mk()
	was := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 30}
	next := &memHost{states: states, owned: dataflow.KeyGroups{To: testGroups / 2}, total: testGroups, room: 1 << 30}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	step := func(h *memHost) {
		rows := NewRows[event[int64]](0)
		for k := range int64(keys) {
			if h.owned.Contains(dataflow.GroupOf(hash(k), testGroups)) {
				rows.Add(event[int64]{Key: k, Op: "silent", N: 1}, 0)
			}
		}
		_, err := r.Step(0, rows, 0)
		must(err)
	}
	must(err)
	must(r.Open(was, nil))
	step(was)
	before, _ := r.Memory()
	f, err := r.Freeze()
	must(err)
	m := r.(spi.Mover)
	m.Move(next)
	step(next)
	w, err := writeFrozen(f)
	must(err)
	was.apply(w)
	next.fill(was.store)
	f.Done(nil)
	must(m.Regroup())
	if m.Movable() {
		t.Error("it would move again with entries of the groups that went")
	}
	calls := 1
	for ; !m.Shed(); calls++ {
		step(next)
	}
	if after, _ := r.Memory(); next.loads+next.scans > 0 || after > before*6/10 || calls < keys/shedSlice {
		t.Errorf("%d loads and %d scans, %d of %d bytes are left after %d calls; want none, half, and slices", next.loads, next.scans, after, before, calls)
	}
}

func (s *suite[E]) write(sub *subject) {
	s.freeze(sub)
	s.thaw(sub, false)
}

// That a key had no entries in a map is not known any more when its group comes back.
func TestGroupComesBackWithOtherRows(t *testing.T) {
	hash, _ := hasherOf[string]()
	g := dataflow.GroupOf(hash("k"), testGroups)
	all, without := dataflow.KeyGroups{To: testGroups}, dataflow.KeyGroups{To: g}
	s := &suite[event[string]]{t: t, rnd: rand.New(rand.NewPCG(1, 1)), make: newHandleRunner, state: handleStates()}
	step := func(sub *subject, op string) {
		rows := NewRows[event[string]](0)
		rows.Add(event[string]{Key: "k", Op: op, Sub: "entry", N: 7}, 0)
		sub.h.away, sub.h.room, sub.out = true, 9, nil
		if _, err := sub.r.Step(0, rows, 0); err != nil {
			t.Fatal(err)
		}
	}
	moved := func(from *subject, groups dataflow.KeyGroups, store map[string][]byte) *subject {
		to, m := s.subject(groups), from.r.(spi.Mover)
		to.r = m
		to.h.fill(store)
		if m.Move(to.h); m.Regroup() != nil || !m.Shed() {
			t.Fatal("it has not moved")
		}
		return to
	}
	s.restore(map[string][]byte{}, 1)
	first := s.subs[0]
	step(first, "mput")
	s.write(first)
	first.r.Evict(1 << 40)
	step(first, "mclear")
	s.write(first)
	s.restore(first.h.store, 1)
	other := s.subs[0]
	step(other, "mput")
	s.write(other)
	step(other, "mall")
	back := moved(moved(first, without, first.h.store), all, other.h.store)
	if step(back, "mall"); g == 0 || !slices.Equal(back.out, other.out) {
		t.Errorf("group %d has %q, want %q", g, back.out, other.out)
	}
}
