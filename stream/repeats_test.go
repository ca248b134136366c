package stream_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// subtotalOf counts orders in Cents. An early result has no shop.
func subtotalOf(p stream.Pane[int], n int) total {
	if p.Early {
		return total{0, p.Start, n}
	}
	return total{1, p.Start, n}
}

func subtotals(g *stream.Graph, w stream.Window) stream.Stream[total] {
	return stream.Windowed(scattered(g, "orders"), "first", w, func(n *int, _ order) { *n++ }, func(n *int, m int) { *n += m }, subtotalOf)
}

func together[T any](s stream.Stream[T]) stream.Keyed[int, T] {
	return stream.KeyBy(s, func(T) int { return 0 })
}

func rollUp[T any](s stream.Stream[T], w stream.Window, add func(*int, T)) {
	stream.Discard(stream.Windowed(together(s), "second", w, add, func(*int, int) {}, subtotalOf), "out")
}

func builds(t *testing.T, name string, build func(*stream.Graph)) {
	t.Helper()
	if _, err := stream.Build(nil, func(g *stream.Graph) error { build(g); return nil }); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

// A graph is refused if it adds up results that are emitted again, and only then.
func TestRepeatedResults(t *testing.T) {
	minute, day := stream.Tumbling(time.Minute), stream.Tumbling(24*time.Hour)
	late, early := minute.Lateness(time.Hour), minute.EarlyRows(2)
	sum := func(n *int, s total) { *n += s.Cents }
	for _, build := range []func(*stream.Graph){
		func(g *stream.Graph) { rollUp(subtotals(g, late), day, sum) },
		func(g *stream.Graph) { rollUp(subtotals(g, late), late, sum) },
		func(g *stream.Graph) { rollUp(subtotals(g, early), day, sum) },
		func(g *stream.Graph) {
			rollUp(subtotals(g, stream.Session(time.Minute).Lateness(time.Hour)), minute, sum)
		},
		func(g *stream.Graph) {
			rollUp(stream.Map(subtotals(g, late), "bare", func(s total) int { return s.Cents }), day, func(n *int, m int) { *n += m })
		},
		func(g *stream.Graph) {
			stream.Discard(stream.Aggregate(together(subtotals(g, late)), "second", stream.AllTime(), sum, subtotalOf), "out")
		},
		func(g *stream.Graph) {
			orders := scattered(g, "orders")
			rollUp(stream.CoGroup(orders, orders, "first", late, func(p stream.Pane[int], l, _ []order) total { return subtotalOf(p, len(l)) }), day, sum)
		},
	} {
		refuses(t, "second", "would count rows twice", build)
	}
	refuses(t, "second", "would rank a window twice", func(g *stream.Graph) {
		best := stream.Best(3, func(a, b total) int { return cmp.Compare(b.Cents, a.Cents) })
		stream.Discard(stream.Top(together(subtotals(g, late)), "second", best, func(_ stream.Place[int], s total) total { return s }), "out")
	})
	for name, build := range map[string]func(*stream.Graph){
		"no lateness":      func(g *stream.Graph) { rollUp(subtotals(g, minute), day.Lateness(time.Hour), sum) },
		"the same windows": func(g *stream.Graph) { rollUp(subtotals(g, late), minute, sum) },
		"a maximum": func(g *stream.Graph) {
			rollUp(subtotals(g, late), day, func(n *int, s total) { *n = max(*n, s.Cents) })
		},
		"the newest result": func(g *stream.Graph) { rollUp(subtotals(g, late), day, func(n *int, s total) { *n = s.Cents }) },
		"early results are filtered": func(g *stream.Graph) {
			rollUp(stream.Filter(subtotals(g, early), "final", func(s total) bool { return s.Shop != 0 }), day, sum)
		},
		"early results are skipped": func(g *stream.Graph) {
			rollUp(subtotals(g, early), day, func(n *int, s total) {
				if s.Shop != 0 {
					*n += s.Cents
				}
			})
		},
		"a function that rejects the sample": func(g *stream.Graph) {
			rollUp(subtotals(g, late), day, func(*int, total) { panic("not one of mine") })
		},
	} {
		builds(t, name, build)
	}
}

// The cure that the refusal names counts a late row once.
func TestAggregateBeforeWindow(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		minutes := stream.Aggregate(scattered(g, "orders"), "first", stream.Tumbling(time.Minute).Lateness(time.Hour), func(n *int, _ order) { *n++ }, subtotalOf)
		rollUp(minutes, stream.Tumbling(time.Hour), func(n *int, c stream.Change[total]) { *n += int(c.Sign()) * c.Row.Cents })
		return nil
	}, nil)
	start := time.Date(2025, 5, 1, 9, 0, 0, 0, time.UTC)
	for _, minute := range []time.Duration{1, 1, 40, 1} {
		h.Push("orders", order{At: start.Add(minute * time.Minute)})
	}
	h.Drain()
	if got := streamtest.Rows[total](h, "second"); !slices.Equal(got, []total{{1, start, 4}}) {
		t.Errorf("got %v, want 4 orders", got)
	}
}

// Operators that go by event time refuse an input that has none.
func TestInputsWithoutTime(t *testing.T) {
	bare := func(g *stream.Graph) stream.Stream[order] {
		return stream.Read(g, "bare", gen.Sequence(0, func(int64) order { return order{} }))
	}
	found := func(_ order, r *order) bool { return r != nil }
	for _, build := range []func(*stream.Graph){
		func(g *stream.Graph) {
			stream.Discard(stream.JoinAsOf(scattered(g, "timed"), together(bare(g)), "op", found), "out")
		},
		func(g *stream.Graph) {
			stream.Discard(stream.JoinAsOf(together(bare(g)), scattered(g, "timed"), "op", found), "out")
		},
		func(g *stream.Graph) {
			stream.Discard(stream.JoinTable(scattered(g, "timed"), together(stream.Map(bare(g), "table", stream.Inserted)), "op", found), "out")
		},
		func(g *stream.Graph) {
			stream.Discard(stream.Aggregate(together(bare(g)), "op", stream.Tumbling(time.Hour), func(n *int, _ order) { *n++ }, subtotalOf), "out")
		},
		func(g *stream.Graph) {
			best := stream.Best(1, func(a, b order) int { return a.ID - b.ID }).In(stream.Days(time.UTC))
			stream.Discard(stream.Top(together(bare(g)), "op", best, func(_ stream.Place[int], o order) order { return o }), "out")
		},
	} {
		refuses(t, "op", `which source "bare" does not have`, build)
	}
	builds(t, "two bounded inputs", func(g *stream.Graph) {
		rows := together(bare(g))
		stream.Discard(stream.JoinAsOf(rows, rows, "op", found), "out")
	})
}

func TestSecondLateTagIsRefused(t *testing.T) {
	refuses(t, "op", "two tags for late rows", func(g *stream.Graph) {
		a, b := stream.NewTag[order]("a"), stream.NewTag[order]("b")
		out := stream.Aggregate(scattered(g, "orders"), "op", stream.Tumbling(time.Hour), func(*int, order) {}, subtotalOf, stream.LateTo(a), stream.LateTo(b))
		stream.Discard(out, "out")
		stream.Discard(stream.Union(stream.Side(out, a), stream.Side(out, b)), "late")
	})
}
