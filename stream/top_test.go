package stream_test

import (
	"cmp"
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

// sales are what a product has sold in a region; none say that it is sold there no more.
type sales struct {
	Region, Product, Sold int
	At                    time.Time
}

// A rank is a place of the best sellers.
type rank struct {
	Region int
	Start  time.Time
	Rank   int
}

type seller struct {
	rank
	Change  int64
	Vacant  bool
	Product int
	Sold    int
}

func bestFirst(a, b sales) int {
	return cmp.Or(b.Sold-a.Sold, a.Product-b.Product, a.At.Compare(b.At))
}

// ranks are the best rows by their definition: rows has all that came, in that order.
func ranks(n int, replaces bool, of cuts, rows []sales) map[rank]sales {
	type group struct {
		region int
		start  time.Time
	}
	groups := map[group][]sales{}
	for _, r := range rows {
		for _, w := range of(r.At) {
			g := group{r.Region, w[0].UTC()}
			if replaces {
				groups[g] = slices.DeleteFunc(groups[g], func(o sales) bool { return o.Product == r.Product })
			}
			if !replaces || r.Sold > 0 {
				groups[g] = append(groups[g], r)
			}
		}
	}
	out := map[rank]sales{}
	for g, rows := range groups {
		slices.SortStableFunc(rows, bestFirst)
		for i, r := range rows[:min(n, len(rows))] {
			out[rank{g.region, g.start, i + 1}] = r
		}
	}
	return out
}

// Whoever takes the newest of each rank has the best rows of now, whatever came, at any
// parallelism and over restarts; and each row that comes changes the ranks that have another
// row by it, and no others.
func TestTop(t *testing.T) {
	always := func(time.Time) [][2]time.Time { return make([][2]time.Time, 1) }
	for seed := range testenv.Seeds(60) {
		r := rand.New(rand.NewPCG(seed, 17))
		n, replaces, of := 1+r.IntN(4), r.IntN(2) == 0, cuts(always)
		best := stream.Best(n, bestFirst)
		if replaces {
			best = best.Replace(func(a, b sales) bool { return a.Product == b.Product }).Gone(func(s sales) bool { return s.Sold == 0 })
		}
		windows := r.IntN(2) == 0
		if windows {
			size := time.Duration(1+r.IntN(3)) * time.Hour
			best, of = best.In(stream.Sliding(size, time.Hour)), aligned(size, time.Hour, 0)
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			rows := stream.Read(g, "sales", gen.Sequence(0, func(int64) sales { return sales{} }), stream.EventTime(func(s sales) time.Time { return s.At }, time.Hour))
			top := stream.Top(stream.KeyBy(rows, func(s sales) int { return s.Region }), "top", best, func(p stream.Place[int], s sales) seller {
				return seller{rank{p.Key, p.Start, p.Rank}, p.Change, p.Vacant, s.Product, s.Sold}
			})
			stream.Discard(top, "out")
			// The best of all regions, which learn by the rows' changes that a rank is vacant.
			all := stream.Top(stream.KeyBy(stream.Filter(top, "all", func(seller) bool { return true }), func(s seller) int64 { return s.Start.UnixMicro() }), "top of all",
				stream.Best(2, func(a, b seller) int {
					return cmp.Or(b.Sold-a.Sold, a.Product-b.Product, a.Region-b.Region, a.Rank-b.Rank)
				}).
					Replace(func(a, b seller) bool { return a.rank == b.rank }),
				func(p stream.Place[int64], s seller) seller {
					s.Rank, s.Change, s.Vacant = p.Rank, p.Change, p.Vacant
					return s
				})
			stream.Discard(all, "out of all")
			return nil
		}, nil, streamtest.Hard(seed))
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		var rows []sales
		want, changes := map[rank]sales{}, 0
		for range 10 {
			now = now.Add(time.Duration(r.IntN(90)) * time.Minute)
			var some []any
			for range r.IntN(15) {
				s := sales{r.IntN(3), r.IntN(6), r.IntN(5), now.Add(-time.Duration(r.IntN(59))*time.Minute + time.Duration(len(rows))*time.Microsecond)}
				rows, some = append(rows, s), append(some, s)
				next := ranks(n, replaces, of, rows)
				for k, v := range next {
					if was, ok := want[k]; !ok || was != v {
						changes++
					}
				}
				for k := range want {
					if _, ok := next[k]; !ok {
						changes++
					}
				}
				want = next
			}
			h.Push("sales", some...)
		}
		h.Drain()
		told := streamtest.Rows[seller](h, "top")
		got := map[rank]seller{}
		for _, s := range told {
			if s.Change <= got[s.rank].Change {
				t.Fatalf("seed %d: %+v comes after %+v", seed, s, got[s.rank])
			}
			got[s.rank] = s
		}
		maps.DeleteFunc(got, func(_ rank, s seller) bool { return s.Vacant })
		all := map[time.Time][]seller{}
		for k, s := range got {
			if w, ok := want[k]; !ok || w.Product != s.Product || w.Sold != s.Sold {
				t.Fatalf("seed %d: %+v has %+v, want %+v", seed, k, s, w)
			}
			all[k.Start] = append(all[k.Start], s)
		}
		if len(got) != len(want) || len(told) != changes {
			t.Fatalf("seed %d: %d ranks after %d changes, want %d after %d", seed, len(got), len(told), len(want), changes)
		}
		newest := map[rank]seller{}
		for _, s := range streamtest.Rows[seller](h, "top of all") {
			newest[rank{Start: s.Start, Rank: s.Rank}] = s
		}
		for k, s := range newest {
			rows := all[k.Start]
			slices.SortFunc(rows, func(a, b seller) int {
				return cmp.Or(b.Sold-a.Sold, a.Product-b.Product, a.Region-b.Region, a.Rank-b.Rank)
			})
			if s.Vacant != (len(rows) < k.Rank) || !s.Vacant && (s.Product != rows[k.Rank-1].Product || s.Sold != rows[k.Rank-1].Sold) {
				t.Fatalf("seed %d: rank %d of all is %+v, of %+v", seed, k.Rank, s, rows)
			}
		}
		if windows && h.State("top") != 0 {
			t.Errorf("seed %d: %d rows of state are left", seed, h.State("top"))
		}
	}
}

// Rows that come when their window is over are told apart, and what a ranking cannot be is
// said when the job is built.
func TestTopIsLate(t *testing.T) {
	late := stream.NewTag[sales]("late")
	build := func(best stream.Ranking[sales], uses ...stream.Use) func(*stream.Graph) error {
		return func(g *stream.Graph) error {
			rows := stream.Read(g, "sales", gen.Sequence(0, func(int64) sales { return sales{} }), stream.EventTime(func(s sales) time.Time { return s.At }, 0))
			top := stream.Top(stream.KeyBy(rows, func(s sales) int { return s.Region }), "top", best, func(p stream.Place[int], s sales) sales { return s }, uses...)
			stream.Discard(top, "out")
			if len(uses) > 0 {
				stream.Discard(stream.Filter(stream.Side(top, late), "apart", func(sales) bool { return true }), "none")
			}
			return nil
		}
	}
	best := stream.Best(1, bestFirst)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, uses := range [][]stream.Use{nil, {stream.LateTo(late)}} {
		h := streamtest.New(t, build(best.In(stream.Tumbling(time.Hour).Lateness(time.Hour)), uses...), nil)
		h.Push("sales", sales{1, 1, 1, now.Add(90 * time.Minute)})
		h.Push("sales", sales{1, 1, 2, now})
		h.Push("sales", sales{1, 1, 1, now.Add(2*time.Hour + time.Second)})
		h.Push("sales", sales{1, 1, 3, now})
		if n := len(streamtest.Rows[sales](h, "top")); n != 3 {
			t.Errorf("%d ranks are told, want 3", n)
		}
		if dropped := h.Counter("top", "late_records_dropped_total"); dropped != int64(1-len(uses)) {
			t.Errorf("%d rows count as dropped", dropped)
		}
		if len(uses) > 0 && len(streamtest.Rows[sales](h, "apart")) != 1 {
			t.Errorf("the late row is not told apart")
		}
	}
	for want, bad := range map[string]stream.Ranking[sales]{
		"give Best 1 or more":                           stream.Best(0, bestFirst),
		"give Best a function":                          stream.Best[sales](1, nil),
		"say with Replace which rows are the same":      best.Gone(func(sales) bool { return true }),
		"which those of session of gap 1h0m0s have not": best.In(stream.Session(time.Hour)),
		"a length that is not positive":                 best.In(stream.Tumbling(0)),
	} {
		if _, err := stream.Build(nil, build(bad)); err == nil || !strings.Contains(err.Error(), `operator "top": `) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := stream.Build(nil, build(best, stream.LateTo(late), stream.LateTo(stream.NewTag[int]("wrong")))); err == nil || !strings.Contains(err.Error(), "which Top has no use for: list LateTo of a tag of stream_test.sales") {
		t.Errorf("got %v", err)
	}
}
