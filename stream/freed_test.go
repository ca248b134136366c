package stream_test

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

var (
	seenOnce = stream.NewValue[int]("seen once", stream.TTL(time.Hour))
	seenEach = stream.NewMap[int, string]("seen each", stream.TTL(time.Hour))
)

// remembers keeps rows for an hour of the clock, and nothing beside them.
type remembers struct{}

func (remembers) Receive(ctx stream.Context[order], o order) {
	seenOnce.Set(ctx, o.ID)
	seenEach.Put(ctx, o.ID, o.At.String())
	ctx.Emit(o)
}

// keepers has each operator that is bounded in time, all with rows of the same source.
func keepers(g *stream.Graph) (names []string) {
	at := stream.EventTime(func(o order) time.Time { return o.At }, time.Minute)
	in := func(name string) stream.Keyed[int, order] {
		return stream.KeyBy(stream.Read(g, name, gen.Sequence(0, func(int64) order { return order{} }), at), func(o order) int { return o.User })
	}
	orders, others := in("orders"), in("others")
	byID := stream.KeyBy(stream.Filter(stream.Read(g, "repeats", gen.Sequence(0, func(int64) order { return order{} }), at), "all", func(order) bool { return true }), func(o order) int { return o.ID })
	keep := func(name string, s stream.Stream[order]) {
		stream.Discard(s, name+" out")
		names = append(names, name)
	}
	for name, w := range map[string]stream.Window{
		"tumbling": stream.Tumbling(10 * time.Minute), "sliding": stream.Sliding(10*time.Minute, time.Minute), "session": stream.Session(3 * time.Minute),
		"early": stream.Tumbling(10 * time.Minute).Early(time.Minute), "late": stream.Tumbling(10 * time.Minute).Lateness(20 * time.Minute),
		"cumulative": stream.Cumulative(time.Hour, 10*time.Minute), "days": stream.Days(time.UTC),
	} {
		keep(name, stream.Windowed(orders, name, w, func(a *order, o order) { *a = o }, func(a *order, b order) { *a = b }, func(_ stream.Pane[int], a order) order { return a }))
	}
	for name, near := range map[string]stream.Near{"inner": stream.Between(0, 20*time.Minute), "full": stream.Between(-5*time.Minute, 20*time.Minute).Full(), "anti": stream.Between(0, time.Minute).Anti()} {
		keep(name, stream.Join(orders, others, name, near, func(a, b *order) order { return *cmp.Or(a, b) }))
	}
	keep("once", stream.First(byID, "once", 30*time.Minute))
	found := pattern.Begin("a", func(o order) bool { return o.ID%3 == 0 }).FollowedBy("b", func(o order) bool { return o.ID%7 == 0 }).Within(20 * time.Minute)
	keep("found", pattern.Find(orders, "found", found, func(m pattern.Match[order]) order { return m.First("b") }))
	keep("best", stream.Top(orders, "best", stream.Best(2, func(a, b order) int { return a.ID - b.ID }).In(stream.Tumbling(10*time.Minute)), func(_ stream.Place[int], o order) order { return o }))
	return names
}

// Once event time has passed what an operator waits for, nothing of it is left: no key, entry
// of a map, timer, or place in an index of them. The input does not end.
func TestTimeFreesState(t *testing.T) {
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for seed := range testenv.Seeds(testenv.Size(4, 5)) {
		var names []string
		opts := []streamtest.Option{streamtest.StartAt(noon)}
		if seed > 0 {
			opts = append(opts, streamtest.Hard(seed))
		}
		h := streamtest.New(t, func(g *stream.Graph) error { names = keepers(g); return nil }, nil, opts...)
		for round := range 2 {
			begin := noon.Add(time.Duration(round) * 48 * time.Hour)
			for i := range 40 {
				at := begin.Add(time.Duration(i) * time.Minute)
				for j, source := range []string{"orders", "others", "repeats"} {
					h.Push(source, order{i, i % 9, at}, order{i * 2, (i + j) % 11, at.Add(-30 * time.Second)})
				}
			}
			for _, name := range names {
				if h.State(name) == 0 {
					t.Fatalf("seed %d: %s keeps nothing, so there is nothing to free", seed, name)
				}
			}
			for _, source := range []string{"orders", "others", "repeats"} {
				h.Watermark(source, begin.Add(25*time.Hour))
			}
			for _, name := range names {
				if n := h.State(name); n != 0 {
					t.Errorf("%s: %s holds %d rows of state", fmt.Sprintf("seed %d, round %d", seed, round), name, n)
				}
			}
		}
	}
}

// A state whose values expire stays as large as what is alive, and some more, however many
// are written between two checkpoints. When few are, it shrinks to those.
func TestExpiryKeepsPace(t *testing.T) {
	testenv.QuickPart(t, "race", "random")
	const users, written = 10, 30_000
	h := streamtest.New(t, func(g *stream.Graph) error {
		in := stream.Read(g, "in", gen.Sequence(0, func(i int64) order { return order{ID: int(i)} }))
		stream.Discard(stream.Actors(stream.KeyBy(in, func(o order) int { return o.ID % users }), "remembered", func() *remembers { return new(remembers) }, seenOnce, seenEach), "out")
		return nil
	}, nil)
	round := func(rows int) int {
		h.Generate("in", rows)
		h.Checkpoint()
		h.Wait(2 * time.Hour)
		return h.State("remembered")
	}
	for range 6 {
		if n := round(written); n > 2*written {
			t.Fatalf("%d rows are kept, though no more than %d are alive", n, written)
		}
	}
	n := 0
	for range 20 {
		n = round(users)
	}
	if most := 4 * users; n > most { // an actor, its value and an entry each, and some that wait for the next sweep
		t.Errorf("%d rows are kept of %d users who are long gone, want %d at most", n, users, most)
	}
}
