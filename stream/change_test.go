package stream_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A ware is a row whose later states replace earlier ones.
type ware struct {
	ID, Shop, Price int
	At              time.Time
}

// remains sums up changes: how often each row is there in the end. No row may go before it came.
func remains[T comparable](t *testing.T, changes []stream.Change[T]) map[T]int {
	t.Helper()
	left := map[T]int{}
	for i, c := range changes {
		if left[c.Row] += int(c.Sign()); left[c.Row] < 0 {
			t.Fatalf("change %d takes back %+v, which is not there", i, c.Row)
		}
	}
	maps.DeleteFunc(left, func(_ T, n int) bool { return n == 0 })
	return left
}

func count[T comparable](rows []T) map[T]int {
	n := map[T]int{}
	for _, r := range rows {
		n[r]++
	}
	return n
}

// wares makes rows of a changing table: inserts, updates, some of which move to another shop, and
// deletes, with times that may be equal or go back. It returns the changes and what remains.
func wares(r *rand.Rand, n int) (changes []stream.Change[ware], left []ware) {
	table := map[int]ware{}
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for range n {
		w := ware{r.IntN(12), r.IntN(3), r.IntN(4), now.Add(time.Duration(r.IntN(6)) * time.Minute)}
		was, there := table[w.ID]
		switch {
		case there && r.IntN(3) == 0:
			changes = append(changes, stream.Change[ware]{Kind: stream.Delete, Row: was})
			delete(table, w.ID)
			continue
		case there:
			changes = append(changes, stream.Change[ware]{Kind: stream.UpdateBefore, Row: was}, stream.Change[ware]{Kind: stream.UpdateAfter, Row: w})
		default:
			changes = append(changes, stream.Inserted(w))
		}
		table[w.ID] = w
	}
	return changes, slices.Collect(maps.Values(table))
}

func readChanges[T any](g *stream.Graph, name string, at func(T) time.Time) stream.Stream[stream.Change[T]] {
	return stream.Read(g, name, gen.Sequence(0, func(int64) stream.Change[T] { return stream.Change[T]{} }),
		stream.EventTime(func(c stream.Change[T]) time.Time { return at(c.Row) }, time.Hour))
}

func (w ware) time() time.Time { return w.At }

type total struct {
	Shop  int
	Start time.Time
	Cents int
}

type place struct {
	Shop, Rank, ID, Price int
}

func dearest(a, b stream.Change[ware]) int { return dearer(a.Row, b.Row) }
func dearer(a, b ware) int                 { return cmp.Or(b.Price-a.Price, a.ID-b.ID, a.At.Compare(b.At)) }

// What remains of all changes is the result over the rows that remain, however the job is run.
func TestChangesRemain(t *testing.T) {
	for seed := range testenv.Seeds(60) {
		r := rand.New(rand.NewPCG(seed, 31))
		window, size := stream.AllTime(), time.Duration(0)
		if seed%2 == 0 {
			size = time.Minute
			window = stream.Tumbling(size)
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := readChanges(g, "wares", ware.time)
			byShop := stream.KeyBy(rows, func(c stream.Change[ware]) int { return c.Row.Shop })
			stream.Discard(stream.Aggregate(byShop, "totals", window, func(sum *int, c stream.Change[ware]) { *sum += int(c.Sign()) * c.Row.Price },
				func(p stream.Pane[int], sum int) total { return total{p.Key, p.Start, sum} }), "1")
			stream.Discard(stream.TopChanges(byShop, "dearest", stream.Best(2, dearest).Replace(func(a, b stream.Change[ware]) bool { return a.Row.ID == b.Row.ID }),
				func(p stream.Place[int], c stream.Change[ware]) place {
					return place{p.Key, p.Rank, c.Row.ID, c.Row.Price}
				}), "2")
			return nil
		}, nil, streamtest.Hard(seed))
		changes, left := wares(r, 120)
		for some := range slices.Chunk(changes, 1+r.IntN(40)) {
			streamtest.PushAll(h, "wares", some)
		}
		totals, ranks := map[total]int{}, map[place]int{}
		shops := map[int][]ware{}
		for _, w := range left {
			start := time.Time{}
			if size > 0 {
				start = w.At.Truncate(size)
			}
			shops[w.Shop] = append(shops[w.Shop], w)
			totals[total{w.Shop, start, 0}] += w.Price
		}
		var want []total
		for k, cents := range totals {
			want = append(want, total{k.Shop, k.Start, cents})
		}
		for shop, rows := range shops {
			slices.SortFunc(rows, dearer)
			for i, w := range rows[:min(2, len(rows))] {
				ranks[place{shop, i + 1, w.ID, w.Price}]++
			}
		}
		if got := remains(t, streamtest.Rows[stream.Change[total]](h, "totals")); !maps.Equal(got, count(want)) {
			t.Fatalf("seed %d: the totals are %v, want %v", seed, got, want)
		}
		if got := remains(t, streamtest.Rows[stream.Change[place]](h, "dearest")); !maps.Equal(got, ranks) {
			t.Fatalf("seed %d: the ranks are %v, want %v", seed, got, ranks)
		}
		h.Drain()
		if n := h.State("totals"); size > 0 && n != 0 {
			t.Errorf("seed %d: %d rows of state are left", seed, n)
		}
	}
}

// Of rows with one key the latest remains; a bundle tells its last one alone.
func TestLast(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 32))
		var order func(a, b ware) int
		if seed%2 == 0 {
			order = func(a, b ware) int { return a.Price - b.Price }
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := stream.Read(g, "wares", gen.Sequence(0, func(int64) ware { return ware{} }), stream.EventTime(ware.time, time.Hour))
			stream.Discard(stream.Last(stream.KeyBy(rows, func(w ware) int { return w.ID }), "last", order), "out")
			return nil
		}, nil, streamtest.Hard(seed))
		now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
		want := map[int]ware{}
		for range 10 {
			var some []ware
			for range r.IntN(30) {
				w := ware{r.IntN(8), r.IntN(3), r.IntN(9), now.Add(time.Duration(r.IntN(9)) * time.Minute)}
				some = append(some, w)
				was, ok := want[w.ID]
				if !ok || order == nil && !w.At.Before(was.At) || order != nil && w.Price >= was.Price {
					want[w.ID] = w
				}
			}
			streamtest.PushAll(h, "wares", some)
		}
		if got := remains(t, streamtest.Rows[stream.Change[ware]](h, "last")); !maps.Equal(got, count(slices.Collect(maps.Values(want)))) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "wares", gen.Sequence(0, func(int64) ware { return ware{} }))
		stream.Discard(stream.Last(stream.KeyBy(rows, func(w ware) int { return w.ID }), "last", nil), "out")
		return nil
	}, nil)
	h.Push("wares", ware{ID: 1, Price: 1}, ware{ID: 1, Price: 2}, ware{ID: 1, Price: 3})
	h.Push("wares", ware{ID: 1, Price: 4}, ware{ID: 1, Price: 3})
	if got := streamtest.Rows[stream.Change[ware]](h, "last"); len(got) != 1 || got[0].Row.Price != 3 {
		t.Errorf("two bundles that end with the same row tell %v", got)
	}
}

// A sink that keeps one row for each key gets the one that remains, though rows that go and rows
// that come take different ways to it.
func TestChangesToNewest(t *testing.T) {
	for seed := range testenv.Seeds(40) {
		r := rand.New(rand.NewPCG(seed, 33))
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := stream.Rebalance(readChanges(g, "wares", ware.time))
			stream.Write(rows, "out", stream.Sink{Kind: "mine", Takes: stream.TakesNewest, Hooks: []stream.Hook{stream.BytesHook("key", func(w ware) string { return fmt.Sprint(w.ID) })}})
			return nil
		}, nil, streamtest.Hard(seed))
		changes, left := wares(r, 150)
		for some := range slices.Chunk(changes, 1+r.IntN(40)) {
			streamtest.PushAll(h, "wares", some)
		}
		got := map[int]ware{}
		for _, c := range streamtest.Changes[ware](h, "out") {
			if got[c.Row.ID] = c.Row; c.Gone() {
				delete(got, c.Row.ID)
			}
		}
		if !maps.Equal(count(slices.Collect(maps.Values(got))), count(left)) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, left)
		}
		if n := h.State("out changes"); n != 2*len(left) {
			t.Errorf("seed %d: %d rows of state for %d keys", seed, n, len(left))
		}
	}
}

// A sink that cannot take rows back refuses changes, and one that is for them refuses others.
func TestSinksSayWhatTheyTake(t *testing.T) {
	key := stream.BytesHook("key", func(w ware) string { return fmt.Sprint(w.ID) })
	for _, tt := range []struct {
		sink    stream.Sink
		changes bool
		want    string
	}{
		{stream.Sink{Kind: "mine"}, true, `sink "out" adds rows for good, and those of stream_test.ware also go: write them to delta.Table with delta.Key`},
		{stream.Sink{Kind: "mine", Takes: stream.TakesChanges}, false, `sink "out" takes rows that also go, and those of stream_test.ware only come`},
		{stream.Sink{Kind: "mine", Takes: stream.TakesNewest}, true, `has no key of rows of stream_test.ware: give it one`},
		{stream.Sink{Kind: "mine"}, false, ""},
		{stream.Sink{Kind: "mine", Takes: stream.TakesChanges}, true, ""},
		{stream.Sink{Kind: "mine", Takes: stream.TakesNewest, Hooks: []stream.Hook{key}}, true, ""},
	} {
		_, err := stream.Build(nil, func(g *stream.Graph) error {
			if rows := readChanges(g, "wares", ware.time); tt.changes {
				stream.Write(rows, "out", tt.sink)
			} else {
				stream.Write(stream.Map(rows, "rows", func(c stream.Change[ware]) ware { return c.Row }), "out", tt.sink)
			}
			return nil
		})
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n")) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

// How often a result changes on its way depends on bundles of rows, and what remains does not.
func TestStressOfChanges(t *testing.T) {
	changes, _ := wares(rand.New(rand.NewPCG(1, 34)), 200)
	streamtest.Stress(t, 20, func(g *stream.Graph) error {
		rows := readChanges(g, "wares", ware.time)
		byShop := stream.KeyBy(rows, func(c stream.Change[ware]) int { return c.Row.Shop })
		totals := stream.Aggregate(byShop, "totals", stream.AllTime(), func(sum *int, c stream.Change[ware]) { *sum += int(c.Sign()) * c.Row.Price },
			func(p stream.Pane[int], sum int) total { return total{p.Key, p.Start, sum} })
		stream.Write(totals, "out", stream.Sink{Kind: "mine", Takes: stream.TakesChanges})
		return nil
	}, nil, func(h *streamtest.Harness) { streamtest.PushAll(h, "wares", changes) })
}
