package stream_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func totals(g *stream.Graph, w stream.Window, uses ...stream.Use) {
	stream.Write(stream.Windowed(scattered(g, "orders"), "totals", w, func(n *int, o order) { *n += o.ID }, func(n *int, m int) { *n += m },
		func(p stream.Pane[int], n int) string { return fmt.Sprint(p.Key, n, p.Early, p.Start.IsZero()) }, uses...), "out", stream.Sink{Kind: "mine"})
}

// A global window tells all that a key has had after so many rows, when event time has passed the full
// interval of a row that was not told, and at the end. No row is late.
func TestGlobalWindowIsItsDefinition(t *testing.T) {
	const every = 7 * time.Minute
	for seed := range testenv.Seeds(36) {
		w, rows, timed := stream.AllTime(), 0, seed/2%3 > 0
		if seed/2%3 < 2 {
			rows = 1 + int(seed%5)
			w = w.EarlyRows(rows)
		}
		if timed {
			w = w.Early(every)
		}
		h := streamtest.New(t, func(g *stream.Graph) error { totals(g, w); return nil }, nil, harsh(seed)...)
		s := newScatter(seed, false)
		var want []string
		var wm time.Time
		sums, untold := map[int]int{}, map[int][]time.Time{}
		tell := func(user int) {
			want = append(want, fmt.Sprint(user, sums[user], true, true))
			delete(untold, user)
		}
		for id := 1; id <= 60; id++ {
			s.now = s.now.Add(time.Duration(s.IntN(3)) * time.Minute)
			o := order{id, s.IntN(s.users), s.now.Add(-time.Duration(s.IntN(30)) * time.Minute)}
			h.Push("orders", o)
			counts := o.At
			if counts.Before(wm) {
				counts = wm
			}
			sums[o.User] += id
			if untold[o.User] = append(untold[o.User], aligned(every, every, 0)(counts)[0][1]); len(untold[o.User]) == rows {
				tell(o.User)
			}
			if passed := o.At.Add(-scatterLag - time.Microsecond); passed.After(wm) {
				wm = passed
			}
			for user, dues := range untold {
				for _, due := range dues {
					if timed && !due.After(wm) {
						tell(user)
						break
					}
				}
			}
		}
		sameRows(t, fmt.Sprint("seed ", seed), streamtest.Rows[string](h, "out"), want)
		h.Drain()
		for user, sum := range sums {
			want = append(want, fmt.Sprint(user, sum, false, true))
		}
		sameRows(t, fmt.Sprint("seed ", seed, ", at the end"), streamtest.Rows[string](h, "out"), want)
		if n := h.State("totals"); n != 0 {
			t.Errorf("seed %d: %d rows of state are left", seed, n)
		}
	}
	streamtest.Stress(t, 12, func(g *stream.Graph) error { totals(g, stream.AllTime().Early(every).EarlyRows(9)); return nil }, nil, func(h *streamtest.Harness) {
		for i := range 40 {
			h.Push("orders", order{i, i % 3, time.Date(2026, 3, 1, 0, 3*i, 0, 0, time.UTC)})
		}
		h.Drain()
	})
}

func TestGlobalWindowFaults(t *testing.T) {
	refuses(t, "totals", "give it Early or EarlyRows", func(g *stream.Graph) { totals(g, stream.AllTime()) })
	refuses(t, "totals", "no lateness or offset", func(g *stream.Graph) { totals(g, stream.AllTime().EarlyRows(2).Lateness(time.Hour)) })
	refuses(t, "totals", "drop CombineFirst", func(g *stream.Graph) { totals(g, stream.AllTime().Early(time.Hour), stream.CombineFirst()) })
}
