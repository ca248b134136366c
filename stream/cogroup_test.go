package stream_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A group is the rows that two streams have for a user and window, by their IDs.
type group struct {
	User        int
	Start, End  time.Time
	Left, Right []int
}

// grouped puts the rows of both sides into each of the windows that all of them make.
func grouped(windows []visitSum, left, right []order) (out []group) {
	for _, w := range windows {
		ids := func(rows []order) (in []int) {
			for _, o := range rows {
				if o.User == w.User && !o.At.Before(w.Start) && o.At.Before(w.End) {
					in = append(in, o.ID)
				}
			}
			return in
		}
		out = append(out, group{w.User, w.Start, w.End, ids(left), ids(right)})
	}
	return out
}

// someWindows draws windows, and what they are by their definition. Late rows are either in all
// windows that cover them or in none only where windows are apart: the others get no unruly rows.
func someWindows(t *testing.T, seed uint64) (stream.Window, func([]order) []visitSum, *scatter) {
	s := newScatter(seed, seed/2%4 == 0)
	size, slide := time.Duration(5+s.IntN(30))*time.Minute, time.Duration(1+s.IntN(5))*time.Minute
	switch seed / 2 % 4 {
	case 0:
		return stream.Tumbling(size).Offset(slide), func(rows []order) []visitSum { return summed(aligned(size, size, slide), rows) }, s
	case 1:
		return stream.Sliding(size, slide), func(rows []order) []visitSum { return summed(aligned(size, slide, 0), rows) }, s
	case 2:
		return stream.Session(slide), func(rows []order) []visitSum { return visits(slide, rows) }, s
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return stream.Days(berlin), func(rows []order) []visitSum { return summed(inDays(berlin), rows) }, s
}

// feedBoth pushes rows to the sources "left" and "right", lets time pass them all, and returns those that
// were not told to be late.
func feedBoth(h *streamtest.Harness, s *scatter, most int) (left, right []order, late int) {
	for range 8 {
		left, right = append(left, s.push(h, "left", most)...), append(right, s.push(h, "right", most)...)
	}
	h.Rescale(1 + s.IntN(4))
	left = append(left, s.push(h, "left", most)...)
	if s.IntN(2) == 0 {
		h.Drain()
	} else {
		h.Watermark("left", s.now.Add(72*time.Hour))
		h.Watermark("right", s.now.Add(72*time.Hour))
	}
	told := streamtest.Rows[order](h, "too late")
	isLate := func(o order) bool { return slices.Contains(told, o) }
	return slices.DeleteFunc(left, isLate), slices.DeleteFunc(right, isLate), len(told)
}

var lateOrders = stream.NewTag[order]("late")

func discardWithLate[T any](s stream.Stream[T]) error {
	stream.Discard(s, "out")
	stream.Discard(stream.Filter(stream.Side(s, lateOrders), "too late", func(order) bool { return true }), "none")
	return nil
}

// The newest result of a window has the rows that its definition says, in the order of their times, and
// nothing is kept when time has passed it.
func TestCoGroupIsItsDefinition(t *testing.T) {
	lates, again := 0, 0
	for seed := range testenv.Seeds(64) {
		w, windows, s := someWindows(t, seed)
		if seed%16 >= 8 {
			w = w.Lateness(40 * time.Minute)
		}
		ids := func(rows []order) (out []int) {
			if !slices.IsSortedFunc(rows, func(a, b order) int { return a.At.Compare(b.At) }) {
				t.Errorf("seed %d: rows are not in the order of their times: %v", seed, rows)
			}
			for _, o := range rows {
				out = append(out, o.ID)
			}
			slices.Sort(out)
			return out
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			return discardWithLate(stream.CoGroup(scattered(g, "left"), scattered(g, "right"), "both", w, func(p stream.Pane[int], l, r []order) group {
				return group{p.Key, p.Start, p.End, ids(l), ids(r)}
			}, stream.LateTo(lateOrders)))
		}, nil, harsh(seed)...)
		left, right, late := feedBoth(h, s, []int{6, 6, 40}[seed%3])
		newest, times := map[string]string{}, streamtest.Times(h, "both")
		for i, g := range streamtest.Rows[group](h, "both") {
			if newest[fmt.Sprint(g.User, g.Start)] = fmt.Sprint(g); !times[i].Equal(g.End.Add(-time.Microsecond)) {
				t.Fatalf("seed %d: %v has event time %v", seed, g, times[i])
			}
		}
		var want []string
		for _, g := range grouped(windows(slices.Concat(left, right)), left, right) {
			want = append(want, fmt.Sprint(g))
		}
		sameRows(t, fmt.Sprint("seed ", seed, ", ", w), slices.Collect(maps.Values(newest)), want)
		if lates, again = lates+late, again+len(times)-len(newest); seed%16 < 8 && len(times) != len(newest) {
			t.Errorf("seed %d: %d windows without Lateness have %d results", seed, len(newest), len(times))
		}
		if n := h.State("both"); n != 0 {
			t.Errorf("seed %d, %v: %d rows of state are left", seed, w, n)
		}
	}
	if lates < 20 || again < 10 {
		t.Errorf("only %d rows were too late, and %d results came anew", lates, again)
	}
}

// A late row joins two sessions whose results have come.
func TestCoGroupMergesToldSessions(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		stream.Discard(stream.CoGroup(scattered(g, "left"), scattered(g, "right"), "both", stream.Session(10*time.Minute).Lateness(time.Hour), func(p stream.Pane[int], l, r []order) string {
			return fmt.Sprint(p.Start.Minute(), "-", p.End.Minute(), ": ", len(l), len(r))
		}), "out")
		return nil
	}, nil)
	at := func(minute int) time.Time { return time.Date(2026, 3, 1, 0, minute, 0, 0, time.UTC) }
	h.Push("left", order{At: at(0)}, order{At: at(20)})
	h.Watermark("left", at(40))
	h.Watermark("right", at(40))
	h.Restart()
	h.Push("right", order{At: at(10)})
	if got, want := streamtest.Rows[string](h, "both"), []string{"0-10: 1 0", "20-30: 1 0", "0-30: 2 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A join by windows is the join of nested loops within each of them.
func TestJoinWindowsIsNestedLoops(t *testing.T) {
	for seed := range testenv.Seeds(96) {
		kind := stream.JoinKind(seed / 8 % 6)
		w, windows, s := someWindows(t, seed)
		h := streamtest.New(t, func(g *stream.Graph) error {
			return discardWithLate(stream.JoinWindows(scattered(g, "left"), scattered(g, "right"), "both", w, kind, func(p stream.Pane[int], l, r *order) string {
				return fmt.Sprint(p.Start, " ", pair(l, (*payment)(r)))
			}, stream.LateTo(lateOrders)))
		}, nil, harsh(seed)...)
		left, right, _ := feedBoth(h, s, []int{3, 12}[seed/48])
		var want []string
		for _, g := range grouped(windows(slices.Concat(left, right)), left, right) {
			var orders []order
			var payments []payment
			for _, id := range g.Left {
				orders = append(orders, order{ID: id})
			}
			for _, id := range g.Right {
				payments = append(payments, payment{ID: id})
			}
			for _, row := range nearby(kind.String(), 0, 0, nil, orders, payments) {
				want = append(want, fmt.Sprint(g.Start, " ", row))
			}
		}
		sameRows(t, fmt.Sprint("seed ", seed, ", ", kind, ", ", w), streamtest.Rows[string](h, "both"), want)
		if n := h.State("both"); n != 0 {
			t.Errorf("seed %d, %v: %d rows of state are left", seed, w, n)
		}
	}
}

// Windows in which two streams cannot meet are refused.
func TestMeetingFaults(t *testing.T) {
	minute := stream.Tumbling(time.Minute)
	join := func(w stream.Window, kind stream.JoinKind, uses ...stream.Use) func(*stream.Graph) {
		return func(g *stream.Graph) {
			stream.Discard(stream.JoinWindows(scattered(g, "left"), scattered(g, "right"), "both", w, kind, func(stream.Pane[int], *order, *order) int { return 0 }, uses...), "out")
		}
	}
	for want, build := range map[string]func(*stream.Graph){
		"use JoinAll":                      join(stream.AllTime(), stream.InnerJoin),
		"cannot meet in windows of 5 rows": join(stream.Rows(5), stream.InnerJoin),
		"drop Early and EarlyRows":         join(minute.Early(time.Second), stream.InnerJoin),
		"give lengths above 0":             join(stream.Tumbling(0), stream.InnerJoin),
		"a longer lag, or use CoGroup":     join(minute.Lateness(time.Second), stream.InnerJoin),
		"from InnerJoin to AntiJoin":       join(minute, 9),
		"list LateTo of a tag of":          join(minute, stream.InnerJoin, seenOnce),
		"no function that makes its rows": func(g *stream.Graph) {
			stream.Discard(stream.CoGroup[int, order, order, int](scattered(g, "left"), scattered(g, "right"), "both", minute, nil), "out")
		},
	} {
		refuses(t, "both", want, build)
	}
}

// Both operators give the same under all that Stress does.
func TestMeetingsUnderStress(t *testing.T) {
	streamtest.Stress(t, testenv.Size(2, 8), func(g *stream.Graph) error {
		l, r, sink := scattered(g, "left"), scattered(g, "right"), stream.Sink{Kind: "mine"}
		stream.Write(stream.CoGroup(l, r, "groups", stream.Session(3*time.Minute), func(_ stream.Pane[int], l, r []order) int { return 100*len(l) + len(r) }), "sizes", sink)
		stream.Write(stream.JoinWindows(l, r, "pairs", stream.Sliding(20*time.Minute, 10*time.Minute), stream.FullJoin, func(_ stream.Pane[int], l, r *order) string { return pair(l, (*payment)(r)) }), "out", sink)
		return nil
	}, nil, func(h *streamtest.Harness) {
		s := newScatter(1, false)
		for range 8 {
			s.push(h, "left", 9)
			s.push(h, "right", 9)
		}
		h.Drain()
	})
}
