package kernel

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A subtask under test.
type subject struct {
	h      *memHost
	r      spi.Runner
	frozen spi.Frozen
	write  chan *frozenWrite // result of the write
	later  func()            // does a write that waits for thaw
	out    []string
	sheds  bool // it has moved, and may have entries of groups that went
}

const testGroups = 16

var plainOps = []string{"add", "add", "add", "set", "set", "unset", "clear", "clearset", "silent", "look", "look", "look"}

// A reference is a naive model of an operator.
type reference[E any] interface {
	receive(e E, at int64) []string
	advance(wm int64) []string
	next() int64
	at(now int64)
	clone() reference[E]
}

// A suite drives an operator whose rows are of type E beside its reference.
type suite[E any] struct {
	t      *testing.T
	rnd    *rand.Rand
	gen    func() (e E, hash uint32, at int64)
	make   func() (spi.Runner, error)
	state  []spi.StateType
	subs   []*subject
	model  reference[E]
	wm     int64
	step   int64 // of event time
	now    int64
	pinned bool // no freeze now: a checkpoint is open
	early  bool // results depend on which watermarks come
	total  int
}

// actorGen returns a generator of events.
func actorGen[K comparable](s *suite[event[K]], keys int, key func(int) K, ops []string) func() (event[K], uint32, int64) {
	hash, err := hasherOf[K]()
	if err != nil {
		s.t.Fatal(err)
	}
	return func() (event[K], uint32, int64) {
		e := event[K]{Key: key(s.rnd.IntN(keys)), N: s.rnd.Int64N(9), Name: []string{"a", "b", "clear"}[s.rnd.IntN(3)]}
		e.Op = ops[s.rnd.IntN(len(ops))]
		e.Sub = fmt.Sprint("sub", s.rnd.IntN(12))
		e.At = max(s.wm, 0) + s.rnd.Int64N(20*s.step) - s.step
		return e, hash(e.Key), e.At
	}
}

// Whatever the order of rows, freezes (written at once or beside the actor, kept
// or undone), evictions, restores and moves at other parallelisms, an actor operator
// does what plain maps do.
func TestActorsAgainstModel(t *testing.T) {
	ints := func(i int) int64 { return int64(i) }
	strs := func(i int) string { return fmt.Sprintf("key-%d%0*d", i, i%40, 7) }
	pairs := func(i int) pairKey { return pairKey{A: strs(i), B: int16(i), D: "x"} }
	for seed := range testenv.Seeds(12) {
		mk, states := newTestRunner[int64](func() *flatActor[int64] { return &flatActor[int64]{Param: 42} })
		runSuite(t, seed, "int flat", ints, mk, states)
		mk, states = newTestRunner[string](func() *flatActor[string] { return &flatActor[string]{Param: 42} })
		runSuite(t, seed, "string flat", strs, mk, states)
		mk, states = newTestRunner[string](func() *wordActor[string] { return &wordActor[string]{Param: 42} })
		runSuite(t, seed, "string word", strs, mk, states)
		mk, states = newTestRunner[string](func() *deepActor[string] { return &deepActor[string]{Param: 42} })
		runSuite(t, seed, "string deep", strs, mk, states)
		mk, states = newTestRunner[pairKey](func() *deepActor[pairKey] { return &deepActor[pairKey]{Param: 42} })
		runSuite(t, seed, "pair deep", pairs, mk, states)
	}
}

func newTestRunner[K comparable, A testActor[K]](init func() A) (func() (spi.Runner, error), []spi.StateType) {
	return func() (spi.Runner, error) {
		return actorsOf(typedActors[A, string]{
			Init:  init,
			Timer: func(a A, r *Run, name string, at int64) { a.onTimer(r, name, at) },
			Inputs: []ActorInput{inputOf(
				func(e event[K]) K { return e.Key },
				func(a A, r *Run, e *event[K]) { a.receive(r, e) })},
		}, new(Sides))
	}, actorStatesOf[A](true)
}

func runSuite[K comparable](t *testing.T, seed uint64, name string, key func(int) K, mk func() (spi.Runner, error), states []spi.StateType) {
	t.Run(fmt.Sprintf("%s/%d", name, seed), func(t *testing.T) {
		s := &suite[event[K]]{
			t: t, rnd: rand.New(rand.NewPCG(seed, 9)), make: mk, state: states, model: newModel[K](),
			step: []int64{1000, 5_000_000, 90_000_000}[seed/3%3],
		}
		s.gen = actorGen(s, []int{3, 40, 900}[seed%3], key, plainOps)
		s.restore(map[string][]byte{}, 1)
		for s.total < 15000 {
			s.turn()
		}
	})
}

func (s *suite[E]) restore(store map[string][]byte, parallelism int) {
	s.subs = nil
	for i := range parallelism {
		sub := s.subject(dataflow.OwnedBy(testGroups, parallelism, i))
		sub.h.fill(store)
		s.open(sub)
		s.subs = append(s.subs, sub)
	}
}

// subject returns one without a runner.
func (s *suite[E]) subject(owned dataflow.KeyGroups) *subject {
	sub := &subject{h: &memHost{states: s.state, owned: owned, total: testGroups, wm: s.wm, now: s.now, away: s.rnd.IntN(2) == 0}}
	sub.h.sent = func(_ int, b spi.Batch) { sub.out = append(sub.out, b.(*Rows[string]).Values...) }
	return sub
}

func (s *suite[E]) open(sub *subject) {
	var err error
	if sub.r, err = s.make(); err == nil {
		err = sub.r.Open(sub.h, nil)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *suite[E]) turn() {
	for _, sub := range s.subs {
		if sub.sheds && s.rnd.IntN(6) == 0 {
			sub.sheds = !sub.r.(spi.Mover).Shed()
		}
	}
	switch x := s.rnd.IntN(20); {
	case x < 9:
		s.rows()
	case x < 12:
		s.advance()
	case x < 14:
		for _, sub := range s.subs {
			sub.r.Evict([]int64{1, 1000, 1 << 40}[s.rnd.IntN(3)])
		}
	case x < 17:
		sub := s.subs[s.rnd.IntN(len(s.subs))]
		if sub.frozen == nil {
			s.freeze(sub)
		} else {
			s.thaw(sub, s.rnd.IntN(3) == 0)
		}
	case s.rnd.IntN(4) == 0:
		s.moves()
	case s.rnd.IntN(4) == 0:
		s.checkpoint()
	case s.rnd.IntN(2) == 0:
		s.midway()
	default:
		s.overtake()
	}
}

// batches makes rows for all subtasks, and returns what the model does with them.
func (s *suite[E]) batches() (batches []*Rows[E], want []string) {
	n := 1 + s.rnd.IntN(400)
	s.total += n
	s.now += s.rnd.Int64N(20)
	s.model.at(s.now)
	for _, sub := range s.subs {
		sub.h.now = s.now
	}
	batches = make([]*Rows[E], len(s.subs))
	for i := range batches {
		batches[i] = NewRows[E](0)
	}
	for range n {
		e, h, at := s.gen()
		want = append(want, s.model.receive(e, at)...)
		b := batches[dataflow.OwnerOf(dataflow.GroupOf(h, testGroups), testGroups, len(s.subs))]
		b.Add(e, at)
		b.Meta.Hashes = append(b.Meta.Hashes, h)
	}
	return batches, want
}

func (s *suite[E]) rows() {
	batches, want := s.batches()
	for i, sub := range s.subs {
		if f, ok := sub.r.(spi.Foreseer); ok && s.rnd.IntN(2) == 0 {
			if _, err := f.Foresee(0, []spi.Batch{batches[i]}, 1<<s.rnd.IntN(24)); err != nil {
				s.t.Fatal(err)
			}
		}
		for from := 0; from < batches[i].Len(); {
			sub.h.room = 1 + s.rnd.IntN(300)
			if s.rnd.IntN(5) == 0 {
				sub.h.room = 0
			}
			n, err := sub.r.Step(0, batches[i], from)
			if err != nil {
				s.t.Fatal(err)
			}
			if n == 0 && sub.h.room > 0 {
				s.t.Fatalf("no progress at row %d of %d with room %d", from, batches[i].Len(), sub.h.room)
			}
			from += n
			if s.rnd.IntN(8) == 0 {
				sub.r.Evict(1 << 40)
			}
		}
	}
	s.compare("rows", want)
}

func (s *suite[E]) advance() {
	s.wm = max(s.wm, 0) + s.rnd.Int64N(4*s.step)
	next := s.model.next()
	got := int64(dataflow.MaxTime)
	for _, sub := range s.subs {
		got = min(got, sub.r.NextTimer())
	}
	if got > next {
		s.t.Fatalf("NextTimer says %d, but a timer is at %d", got, next)
	}
	want := s.model.advance(s.wm)
	for _, sub := range s.subs {
		for done := false; !done; {
			sub.h.room = s.rnd.IntN(30)
			var err error
			if done, err = sub.r.Advance(s.wm, s.rnd.IntN(40)); err != nil {
				s.t.Fatal(err)
			}
			if s.rnd.IntN(6) == 0 {
				sub.r.Evict(1 << 40)
			}
			if sub.frozen == nil && !s.pinned && s.rnd.IntN(20) == 0 {
				s.freeze(sub)
			}
		}
		sub.h.wm = s.wm
	}
	s.compare("advance", want)
}

func (s *suite[E]) compare(what string, want []string) {
	s.t.Helper()
	var got []string
	for _, sub := range s.subs {
		got = append(got, sub.out...)
		sub.out = sub.out[:0]
	}
	if g, w := sortedStrings(got), sortedStrings(want); !slices.Equal(g, w) {
		for i := range max(len(g), len(w)) {
			if i >= len(g) || i >= len(w) || g[i] != w[i] {
				s.t.Fatalf("%s: got %d rows, want %d; first difference at %d: got %q, want %q", what, len(g), len(w), i, g[i:min(i+3, len(g))], w[i:min(i+3, len(w))])
			}
		}
	}
}

func (s *suite[E]) freeze(sub *subject) {
	f, err := sub.r.Freeze()
	if err != nil {
		s.t.Fatal(err)
	}
	if f == nil {
		return
	}
	sub.frozen, sub.write = f, make(chan *frozenWrite, 1)
	write := func() {
		w, err := writeFrozen(f)
		if err != nil {
			s.t.Error(err)
		}
		sub.write <- w
	}
	switch s.rnd.IntN(3) {
	case 0:
		write()
	case 1:
		go write()
	default:
		sub.later = write
	}
}

func (s *suite[E]) thaw(sub *subject, undo bool) {
	if sub.frozen == nil {
		return
	}
	if sub.later != nil {
		sub.later()
		sub.later = nil
	}
	w := <-sub.write
	if undo {
		sub.frozen.Done(errors.New("aborted"))
	} else {
		sub.h.apply(w)
		sub.frozen.Done(nil)
	}
	sub.frozen = nil
}

// checkpoint freezes all subtasks, goes on for a while, and sometimes restores
// from it at another parallelism.
func (s *suite[E]) checkpoint() {
	store := map[string][]byte{}
	for _, sub := range s.subs {
		s.thaw(sub, s.rnd.IntN(2) == 0)
		s.freeze(sub)
	}
	m, wm := s.model.clone(), s.wm
	s.pinned = true // a subtask may have had nothing to freeze
	for range s.rnd.IntN(3) {
		s.rows()
		s.advance()
	}
	for _, sub := range s.subs {
		s.thaw(sub, false)
		maps.Copy(store, sub.h.store)
	}
	s.pinned = false
	if s.rnd.IntN(3) > 0 {
		s.model, s.wm = m, wm
		s.restore(store, 1+s.rnd.IntN(4))
	}
}

// midway cuts checkpoints between the timers and panes of one watermark, some of
// which come to nothing, and sometimes restores from one of them at another
// parallelism. The host takes no rows before the watermark is reached, after a
// restore neither.
func (s *suite[E]) midway() {
	wm := max(s.wm, 0) + s.rnd.Int64N(6*s.step)
	want := s.model.advance(wm)
	done := make([]bool, len(s.subs))
	var sent []string // before the cut
	for cuts := 1 + s.rnd.IntN(3); cuts > 0; cuts-- {
		for i, sub := range s.subs {
			for range s.rnd.IntN(8) {
				s.advanceOnce(sub, wm, &done[i])
			}
			sent = append(sent, sub.out...)
			sub.out = sub.out[:0]
			s.thaw(sub, s.rnd.IntN(3) == 0)
			s.freeze(sub)
		}
		store := map[string][]byte{}
		for i, sub := range s.subs {
			for range s.rnd.IntN(3) { // the file is written meanwhile
				s.advanceOnce(sub, wm, &done[i])
			}
			s.thaw(sub, s.rnd.IntN(4) == 0 && cuts > 1)
			maps.Copy(store, sub.h.store)
		}
		if cuts == 1 && s.rnd.IntN(3) > 0 {
			s.restore(store, 1+s.rnd.IntN(4))
			done = make([]bool, len(s.subs))
		}
	}
	s.wm = wm
	for i, sub := range s.subs {
		for !done[i] {
			s.advanceOnce(sub, wm, &done[i])
		}
		sub.h.wm = wm
	}
	s.subs[0].out = append(s.subs[0].out, sent...)
	s.compare("midway", want)
}

// overtake lets rows that are behind a watermark come before all that is due by it has fired,
// and further watermarks behind those. Sometimes it restores from a checkpoint that was cut when
// all rows had come.
func (s *suite[E]) overtake() {
	var wms, nows []int64
	var rows [][]*Rows[E] // behind each watermark
	var want []string
	for range 1 + s.rnd.IntN(3) {
		s.wm = max(s.wm, 0) + 1 + s.rnd.Int64N(6*s.step)
		want = append(want, s.model.advance(s.wm)...)
		batches, more := s.batches()
		wms, nows, rows, want = append(wms, s.wm), append(nows, s.now), append(rows, batches), append(want, more...)
		if s.early {
			break
		}
	}
	restores := !s.pinned && s.rnd.IntN(3) == 0
	store := map[string][]byte{}
	var sent []string
	least := s.wm
	for i, sub := range s.subs {
		firing, reached := 0, 0 // counted in wms
		fire := func(told int) {
			if reached == told {
				return
			}
			if firing == reached {
				firing = told
			}
			done := false
			if s.advanceOnce(sub, wms[firing-1], &done); done {
				sub.h.wm, reached = wms[firing-1], firing
			}
		}
		for k, wm := range wms {
			passes := sub.r.(spi.Overtaker).Overtake(wm)
			sub.h.now = nows[k]
			for from := 0; from < rows[k][i].Len(); {
				if reached <= k && (!passes || s.rnd.IntN(3) == 0) {
					fire(k + 1)
					continue
				}
				sub.h.room = s.rnd.IntN(100)
				n, err := sub.r.Step(0, rows[k][i], from)
				if err != nil {
					s.t.Fatal(err)
				}
				if from += n; n == 0 {
					fire(k + 1) // more is due of the row's key than fires before it
				}
				if sub.frozen == nil && !s.pinned && s.rnd.IntN(20) == 0 {
					s.freeze(sub)
				}
				if s.rnd.IntN(8) == 0 {
					sub.r.Evict(1 << 40)
				}
			}
		}
		if restores {
			s.thaw(sub, s.rnd.IntN(2) == 0)
			s.freeze(sub)
			s.thaw(sub, false)
			maps.Copy(store, sub.h.store)
			sent, least = append(sent, sub.out...), min(least, sub.h.wm)
			continue
		}
		for reached < len(wms) {
			fire(len(wms))
		}
	}
	if restores {
		s.wm = least // of the watermarks reached
		s.restore(store, 1+s.rnd.IntN(4))
		s.wm = wms[len(wms)-1]
		for _, sub := range s.subs {
			for done := false; !done; {
				s.advanceOnce(sub, s.wm, &done)
			}
		}
		s.subs[0].out = append(s.subs[0].out, sent...)
		// Timers that rows set to a time that had passed may have fired already.
		s.wm++
		want = append(want, s.model.advance(s.wm)...)
		for _, sub := range s.subs {
			for done := false; !done; {
				s.advanceOnce(sub, s.wm, &done)
			}
			sub.h.wm = s.wm
		}
	}
	s.compare("overtake", want)
}

// advanceOnce calls Advance once, unless it is done.
func (s *suite[E]) advanceOnce(sub *subject, wm int64, done *bool) {
	if *done {
		return
	}
	sub.h.room = s.rnd.IntN(30)
	var err error
	if *done, err = sub.r.Advance(wm, s.rnd.IntN(40)); err != nil {
		s.t.Fatal(err)
	}
	if s.rnd.IntN(6) == 0 {
		sub.r.Evict(1 << 40)
	}
}

// A write that stops early leaves nothing claimed: the actor goes on, and the rows
// come with the next freeze.
func TestWriteStopsEarly(t *testing.T) {
	mk, states := newTestRunner[int64](func() *deepActor[int64] { return &deepActor[int64]{Param: 42} })
	r, _ := mk()
	h := &memHost{store: map[string][]byte{}, states: states, owned: dataflow.KeyGroups{To: testGroups}, total: testGroups}
	if err := r.Open(h, nil); err != nil {
		t.Fatal(err)
	}
	const keys = 1000
	feed := func() {
		in := NewRows[event[int64]](0)
		for k := range int64(keys) {
			in.Add(event[int64]{Key: k, Op: "set", N: 1, Name: "a", At: k}, 0)
		}
		h.room = 1 << 20
		if n, err := r.Step(0, in, 0); n != keys || err != nil {
			t.Fatal(n, err)
		}
	}
	feed()
	f, _ := r.Freeze()
	n := 0
	if err := f.Rows(func(k, v []byte) bool { n++; return n < 100 }); err != nil {
		t.Fatal(err)
	}
	feed()
	f.Done(errors.New("disk full"))
	feed()
	f, _ = r.Freeze()
	w, err := writeFrozen(f)
	if err != nil || len(w.keys) != 2*keys { // rows and their timers
		t.Fatalf("%d rows, %v", len(w.keys), err)
	}
	f.Done(nil)
}
