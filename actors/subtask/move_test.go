package subtask_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A tally counts the rows of its key, and has a timer at 50 µs.
type tally struct {
	N int
	w *moveWorld `state:"-"`
}

func (a *tally) Receive(ctx stream.Context[int64], key int64) {
	a.N++
	if a.w.counts[key] = a.N; a.N == 1 {
		ctx.SetTimer("ring", time.UnixMicro(50))
	}
}

func (a *tally) OnTimer(stream.Context[int64], string, time.Time) { a.w.fired++ }

// A moveWorld has subtasks of that, with 8 key groups.
type moveWorld struct {
	t      *testing.T
	files  fake.World
	counts map[int64]int // as the newest row of each key found it
	fired  int

	operator func(stream.Keyed[int64, int64]) stream.Stream[int64] // in place of the tallies; may be nil
}

const moveKeys = 400

func (w *moveWorld) build(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
	if w.operator != nil {
		return w.operator(rows)
	}
	return stream.Actors(rows, "op", func() *tally { return &tally{w: w} })
}

// subtask returns one with some groups and inputs.
func (w *moveWorld) subtask(from, to, inputs int, a *subtask.Awaited) *bench {
	groups := dataflow.KeyGroups{From: from, To: to}
	store := w.files.Open(groups, nil)
	b := newBench(w.t, inputs, runnerOf(w.t, w.build), func(c *subtask.Config) {
		c.Ops[0].State, c.Groups, c.Store, c.Awaited = statesOf(w.t, w.build), groups, store, a
		for i := range c.Ins {
			c.Ins[i].Keyed = true
		}
		if a != nil {
			c.Store, c.LastEpoch = nil, 1
		}
	})
	b.store = store
	return b
}

// rows returns one of each key in some groups, and these keys.
func (w *moveWorld) rows(from, to int) (it channel.Item, keys []int64) {
	job := jobOf(w.t, w.build)
	router, err := job.NewRouter(0)
	source, serr := job.NewSource("rows")
	if err = errors.Join(err, serr); err != nil {
		w.t.Fatal(err)
	}
	all, out, owner := source.NewBatch(moveKeys), []spi.Batch{router.NewBatch(0), router.NewBatch(0)}, make([]int32, 8)
	if err := source.Generate(all, 0, 1, 0, moveKeys); err != nil {
		w.t.Fatal(err)
	}
	for i := range all.Head().Times {
		all.Head().Times[i] = int64(i) // tells its key
	}
	for g := from; g < to; g++ {
		owner[g] = 1
	}
	router.Route(all, 0, owner, []int{moveKeys, moveKeys}, out)
	return channel.Item{Kind: channel.Rows, Batch: out[1], Bytes: int64(8 * out[1].Len())}, slices.Clone(out[1].Head().Times)
}

func (w *moveWorld) give(b *bench, in, from, to int) (rows int64) {
	it, keys := w.rows(from, to)
	b.give(in, it)
	return int64(len(keys))
}

// want checks the counts of the keys in some groups.
func (w *moveWorld) want(from, to, n int) {
	w.t.Helper()
	_, keys := w.rows(from, to)
	for _, k := range keys {
		if w.counts[k] != n {
			w.t.Fatalf("key %d of the groups %d to %d has counted %d rows, want %d", k, from, to, w.counts[k], n)
		}
	}
}

// run lets a machine do all it can, and returns what it said but for its wishes to be woken.
func (b *bench) run(us int64) string {
	b.now += us
	b.m.Turn(b.now, func() bool { return true })
	said := slices.DeleteFunc(b.said, func(s string) bool { return strings.HasPrefix(s, "wake") })
	b.said = nil
	return strings.Join(said, ", ")
}

// halves returns two subtasks that have counted a row of each key, behind the barrier at which they move.
func halves(t *testing.T) (w *moveWorld, old [2]*bench) {
	w = &moveWorld{t: t, counts: map[int64]int{}}
	for i := range old {
		b := w.subtask(4*i, 4*i+4, 1, nil)
		w.give(b, 0, 4*i, 4*i+4)
		b.give(0, channel.Item{Kind: channel.Barrier, Epoch: 1, Moves: true})
		if got := b.run(0); got != "0: barrier 1, write 1.0, passed 1" || b.passage.HandedOver == nil {
			t.Fatalf("it did %q, and left %v", got, b.passage.HandedOver)
		}
		old[i] = b
	}
	return w, old
}

// arrive writes the files of old, and gives them to next.
func (w *moveWorld) arrive(next *bench, from, to int, old [2]*bench) {
	var parts []dataflow.Part
	for _, b := range old {
		b.write()
		parts = append(parts, b.acks...)
	}
	next.store = w.files.Open(dataflow.KeyGroups{From: from, To: to}, parts)
	next.m.Arrive(next.store)
}

// Behind a large store a subtask that keeps keys lets few rows in, however wide its first window was: those of these keys
// would wait behind them. One that keeps none holds no sender up, and one that was swift has no large store.
func TestWindowOfHeir(t *testing.T) {
	const first = 1000
	for _, tt := range []struct {
		speed      float64
		keeps, few bool
	}{{10_000, true, true}, {10_000, false, false}, {1e6, true, false}} {
		w := &moveWorld{t: t, counts: map[int64]int{}}
		build := func(a *subtask.Awaited) *bench {
			return newBench(t, 1, runnerOf(t, w.build), func(c *subtask.Config) {
				c.Ops[0].State, c.Groups, c.Window = statesOf(t, w.build), dataflow.KeyGroups{To: 8}, channel.Window{Rows: first, Bytes: 1 << 20}
				c.Ins[0].Keyed, c.Store = true, large{w.files.Open(c.Groups, nil)}
				if c.Awaited = a; a != nil {
					c.Store, c.LastEpoch = nil, 1
				}
			})
		}
		old, a := build(nil), &subtask.Awaited{Speed: tt.speed}
		old.give(0, channel.Item{Kind: channel.Barrier, Epoch: 1, Moves: true})
		if old.run(0); tt.keeps {
			a.HandedOver = old.passage.HandedOver
		}
		next := build(a)
		next.m.StartStandby()
		sent := w.give(next, 0, 0, 8) + w.give(next, 0, 0, 8)
		next.run(0)
		if may := first + next.given[0] - sent; tt.few != (may <= 256) {
			t.Errorf("%+v: %d rows may come", tt, may)
		}
	}
}

// Keys that stay count on while the files of the last barrier are not even written. Those that come wait
// without holding their sender, and with them time and the next barrier. Of those that went nothing is left.
func TestOnlyWhatMovesWaits(t *testing.T) {
	w, old := halves(t)
	heir := w.subtask(2, 6, 1, &subtask.Awaited{HandedOver: old[0].passage.HandedOver})
	sent := int64(0)
	for n := 2; n <= 4; n++ {
		sent += w.give(heir, 0, 2, 6)
		heir.give(0, mark(100))
		if got := heir.run(10_000); got != "" || w.fired > 0 || heir.given[0] != sent {
			t.Fatalf("it did %q, fired %d timers and gave credit for %d of %d rows", got, w.fired, heir.given[0], sent)
		}
		w.want(2, 4, n)
		w.want(4, 6, 1)
	}
	heir.give(0, barrier(2))
	if got := heir.run(0); got != "" || !strings.Contains(heir.m.Stats().Awaits, "key groups that move") {
		t.Fatalf("it did %q, and awaits %q", got, heir.m.Stats().Awaits)
	}
	w.give(heir, 0, 2, 6)

	w.arrive(heir, 2, 6, old)
	if got := heir.run(0); got != "0: barrier 2, write 2.0, caught up, 0: watermark 100" {
		t.Fatalf("it did %q", got)
	}
	w.want(2, 6, 5)
	w.want(0, 2, 1)
	if _, keys := w.rows(2, 6); w.fired != len(keys) {
		t.Errorf("%d timers fired, want those of its %d keys", w.fired, len(keys))
	}
	heir.write()
	next := w.subtask(2, 6, 1, &subtask.Awaited{})
	next.m.Arrive(w.files.Open(dataflow.KeyGroups{From: 2, To: 6}, heir.acks))
	w.give(next, 0, 2, 6)
	next.run(0)
	w.want(2, 6, 5) // the checkpoint has the rows before its barrier
}

// What waits aside is bounded. An input whose rows do not still gets credit: its barrier may be the one that is missing.
func TestRowsAsideAreBounded(t *testing.T) {
	w, old := halves(t)
	b := w.subtask(0, 8, 2, &subtask.Awaited{Speed: 1000, HandedOver: old[0].passage.HandedOver})
	sent := int64(0)
	for b.run(0); sent <= b.given[0] && sent < 1e5; b.run(0) {
		sent += w.give(b, 0, 4, 8)
	}
	if sent < 3000 || sent > 3000+moveKeys {
		t.Fatalf("%d rows wait of a subtask that takes 1,000 a second, want 3 s of them", sent)
	}
	other := w.give(b, 1, 0, 4)
	if b.run(0); b.given[1] < other {
		t.Errorf("the other input got credit for %d of %d rows", b.given[1], other)
	}
	w.arrive(b, 0, 8, old)
	if got := b.run(0); got != "caught up" || b.given[0] < sent {
		t.Errorf("it did %q, and gave credit for %d of %d rows", got, b.given[0], sent)
	}
}

// Rows that stay come first, but a subtask that is never out of them reads those that moved, too.
func TestRowsAsideDoNotStarve(t *testing.T) {
	w, old := halves(t)
	heir := w.subtask(2, 6, 1, &subtask.Awaited{HandedOver: old[0].passage.HandedOver})
	w.give(heir, 0, 2, 6)
	heir.run(0)
	w.arrive(heir, 2, 6, old)
	flood := func(ms int) {
		for range ms {
			for heir.m.Queued() < 3*moveKeys {
				w.give(heir, 0, 2, 4)
			}
			heir.now += 1000
			heir.m.Turn(heir.now, func() bool { return false })
		}
	}
	flood(200)
	w.want(4, 6, 1)
	flood(100)
	w.want(4, 6, 2)
}

// A subtask whose runner has left takes no more rows. It completes its part, and fails if it is to go on.
func TestNothingGoesOnWithoutItsRunner(t *testing.T) {
	for name, goOn := range map[string]func(b *bench){
		"aborted":      func(b *bench) { b.m.Abort(1) },
		"another one":  func(b *bench) { b.m.Trigger(2) },
		"nobody minds": func(b *bench) { b.m.Finished(1); b.run(0); b.run(1_000_000) },
	} {
		w, old := halves(t)
		b := old[0]
		w.give(b, 0, 0, 4)
		b.give(0, mark(100))
		b.m.Trigger(1) // its order is late
		b.write()
		if got := b.run(60_000_000); got != "cut 1 files 1, ack 1 files 1 commits 0 finished false" || w.fired > 0 {
			t.Errorf("%s: it did %q and fired %d timers", name, got, w.fired)
		}
		w.want(0, 4, 1)
		if _, err := b.m.Err(); err != nil {
			t.Fatal(err)
		}
		goOn(b)
		if _, err := b.m.Err(); !errors.Is(err, subtask.ErrMoved) {
			t.Errorf("%s: %v, want it failed", name, err)
		}
	}
}
