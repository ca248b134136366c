package stream_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func lookupJob(fetch func(context.Context, int) (int, error), cache stream.Cache, options ...stream.CallOption) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		found := stream.Lookup(scattered(g, "orders").Stream(), "found", func(o order) int { return o.User }, fetch, cache,
			func(o order, v int) string { return fmt.Sprint(o.ID, " ", v) }, options...)
		stream.Write(found, "out", stream.Sink{Kind: "mine"})
		return nil
	}
}

func tenfold(_ context.Context, user int) (int, error) { return 10 * user, nil }

// Each row has one answer, with its event time, whatever the cache has and whenever the job is restored.
func TestLookupAnswersOnce(t *testing.T) {
	feed := func(h *streamtest.Harness, seed uint64) (want []string) {
		s := newScatter(seed, true)
		s.users = 9
		for range 10 {
			for _, o := range s.push(h, "orders", 12) {
				want = append(want, fmt.Sprint(o.ID, " ", 10*o.User, " ", o.At))
			}
		}
		h.Drain()
		return want
	}
	for seed := range uint64(24) {
		options := []stream.CallOption{stream.Capacity(1 + int(seed%5)*3)}
		ordered := seed%4 < 2
		if ordered {
			options = append(options, stream.InOrder())
		}
		h := streamtest.New(t, lookupJob(tenfold, stream.Cached(4, 90*time.Second), options...), nil, harsh(seed)...)
		want := feed(h, seed)
		got := streamtest.Rows[string](h, "out")
		for i, at := range streamtest.Times(h, "out") {
			got[i] = fmt.Sprint(got[i], " ", at)
		}
		if sameRows(t, seed, got, want); ordered && seed%2 == 0 && !slices.Equal(got, want) {
			t.Errorf("seed %d: one subtask answers out of order: %q", seed, got)
		}
	}
	streamtest.Stress(t, 8, lookupJob(tenfold, stream.Cached(4, time.Hour)), nil, func(h *streamtest.Harness) { feed(h, 1) })
}

// A key is asked for just when a list of the last ones that were used has no fresh answer for it.
func TestLookupRemembers(t *testing.T) {
	type entry struct {
		user, answer int
		asked        time.Time
	}
	for seed := range uint64(12) {
		s, calls := newScatter(seed, false), 0
		size, ttl := 1+s.IntN(5), time.Duration(1+s.IntN(9))*time.Second
		h := streamtest.New(t, lookupJob(func(context.Context, int) (int, error) { calls++; return calls, nil }, stream.Cached(size, ttl)), nil)
		var last []entry
		var want []string
		misses := 0
		for id := range 150 {
			h.Wait(time.Duration(s.IntN(3)/2) * time.Second)
			e := entry{user: s.IntN(7), answer: misses + 1, asked: h.Now()}
			if i := slices.IndexFunc(last, func(o entry) bool { return o.user == e.user }); i >= 0 {
				if h.Now().Sub(last[i].asked) < ttl {
					e = last[i]
				}
				last = slices.Delete(last, i, i+1)
			}
			last, misses = append(last, e), max(misses, e.answer)
			last = last[max(0, len(last)-size):]
			h.Push("orders", order{ID: id, User: e.user}, order{ID: id, User: e.user})
			want = append(want, fmt.Sprint(id, " ", e.answer), fmt.Sprint(id, " ", e.answer))
		}
		sameRows(t, seed, streamtest.Rows[string](h, "out"), want)
		if hits := h.Counter("found", "cache_hits_total"); calls != misses || hits != int64(300-2*misses) {
			t.Errorf("seed %d: %d calls and %d hits, want %d and %d", seed, calls, hits, misses, 300-2*misses)
		}
	}
}

func TestLookupFaults(t *testing.T) {
	for want, build := range map[string]func(*stream.Graph) error{
		"remembers 0 keys for 0s: give Cached": lookupJob(tenfold, stream.Cache{}),
		"pass key, fetch and f":                lookupJob(nil, stream.Cached(1, time.Second)),
		"each must be positive":                lookupJob(tenfold, stream.Cached(1, time.Second), stream.Tries(0)),
	} {
		refuses(t, "found", want, func(g *stream.Graph) { _ = build(g) })
	}
}
