package stream_test

import (
	"cmp"
	"fmt"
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

type order struct {
	ID, User int
	At       time.Time
}

type payment struct {
	ID, User int
	At       time.Time
}

func pair(o *order, p *payment) string {
	switch {
	case o == nil:
		return fmt.Sprint("- ", p.ID)
	case p == nil:
		return fmt.Sprint(o.ID, " -")
	}
	return fmt.Sprint(o.ID, " ", p.ID)
}

func joinJob(near stream.Near) func(*stream.Graph) error { return joinJobOn(near, nil) }

func joinJobOn(near stream.Near, on func(*order, *payment) bool) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		orders := stream.Read(g, "orders", gen.Sequence(0, func(int64) order { return order{} }), stream.EventTime(func(o order) time.Time { return o.At }, time.Minute))
		payments := stream.Read(g, "payments", gen.Sequence(0, func(int64) payment { return payment{} }), stream.EventTime(func(p payment) time.Time { return p.At }, time.Minute))
		stream.Discard(stream.JoinOn(stream.KeyBy(orders, func(o order) int { return o.User }), stream.KeyBy(payments, func(p payment) int { return p.User }), "paid", near, on, pair), "out")
		return nil
	}
}

// near is Between and its kin by nested loops.
func nearby(kind string, from, to time.Duration, on func(*order, *payment) bool, orders []order, payments []payment) (out []string) {
	paid := map[int]bool{}
	for _, o := range orders {
		joined := false
		for _, p := range payments {
			if d := p.At.Sub(o.At); p.User != o.User || d < from || d > to || on != nil && !on(&o, &p) {
				continue
			}
			if kind != "semi" && kind != "anti" {
				out = append(out, pair(&o, &p))
			}
			joined, paid[p.ID] = true, true
		}
		if joined && kind == "semi" || !joined && (kind == "left" || kind == "full" || kind == "anti") {
			out = append(out, pair(&o, nil))
		}
	}
	for _, p := range payments {
		if !paid[p.ID] && (kind == "right" || kind == "full") {
			out = append(out, pair(nil, &p))
		}
	}
	return out
}

// Joins return what nested loops do, whatever the order in which rows come, at any
// parallelism, over restarts and with all state on disk.
func TestJoinIsNestedLoops(t *testing.T) {
	kinds := map[string]func(stream.Near) stream.Near{
		"inner": func(n stream.Near) stream.Near { return n }, "left": stream.Near.Left, "right": stream.Near.Right,
		"full": stream.Near.Full, "semi": stream.Near.Semi, "anti": stream.Near.Anti,
	}
	for kind, of := range kinds {
		for seed := range testenv.Seeds(12) {
			r := rand.New(rand.NewPCG(seed, 11))
			from := time.Duration(r.IntN(40)-30) * time.Second
			to := from + time.Duration(r.IntN(50))*time.Second
			options := []streamtest.Option{streamtest.Faults(seed), streamtest.Parallelism(1 + r.IntN(3)), streamtest.Room(1 + r.IntN(9))}
			if seed%3 == 0 {
				options = append(options, streamtest.EvictAlways())
			}
			var on func(*order, *payment) bool
			if r.IntN(2) == 0 {
				on = func(o *order, p *payment) bool { return (o.ID+2*p.ID)%3 == 0 }
			}
			h := streamtest.New(t, joinJobOn(of(stream.Between(from, to)), on), nil, options...)
			var orders []order
			var payments []payment
			now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
			users := 1 + r.IntN(4)
			for range 12 {
				now = now.Add(time.Duration(r.IntN(20)) * time.Second)
				var o, p []any
				for range r.IntN(12) {
					at := now.Add(-time.Duration(r.IntN(50_000)) * time.Millisecond)
					if r.IntN(2) == 0 {
						orders = append(orders, order{len(orders), r.IntN(users), at})
						o = append(o, orders[len(orders)-1])
					} else {
						payments = append(payments, payment{len(payments), r.IntN(users), at})
						p = append(p, payments[len(payments)-1])
					}
				}
				h.Push("orders", o...)
				h.Push("payments", p...)
			}
			h.Drain()
			got, want := streamtest.Rows[string](h, "paid"), nearby(kind, from, to, on, orders, payments)
			slices.SortFunc(got, cmp.Compare)
			slices.SortFunc(want, cmp.Compare)
			if !slices.Equal(got, want) {
				t.Fatalf("%s, seed %d, between %v and %v:\n got %q\nwant %q", kind, seed, from, to, got, want)
			}
			if n := h.State("paid"); n != 0 {
				t.Fatalf("%s, seed %d: %d rows of state are left at the end", kind, seed, n)
			}
		}
	}
}

// A result has the later of both event times, whichever row came first.
func TestJoinedTime(t *testing.T) {
	at := time.Date(2026, 3, 1, 23, 55, 0, 0, time.UTC)
	for _, paymentFirst := range []bool{false, true} {
		h := streamtest.New(t, joinJob(stream.Between(0, time.Hour)), nil)
		push := []func(){func() { h.Push("orders", order{1, 1, at}) }, func() { h.Push("payments", payment{1, 1, at.Add(8 * time.Minute)}) }}
		if paymentFirst {
			slices.Reverse(push)
		}
		push[0]()
		push[1]()
		if got := streamtest.Times(h, "paid"); len(got) != 1 || !got[0].Equal(at.Add(8*time.Minute)) {
			t.Errorf("payment first: %v; the results have times %v", paymentFirst, got)
		}
		h.Watermark("orders", at.Add(3*time.Hour))
		h.Watermark("payments", at.Add(3*time.Hour))
		h.Push("payments", payment{2, 1, at.Add(30 * time.Minute)})
		if n := h.Counter("paid", "late_records_joined_total"); n != 1 {
			t.Errorf("%d rows are late, want 1", n)
		}
	}
}

// A row without a match comes when the watermark is at its bound, no sooner and no later, and has that time: also
// among many of one key, and after restarts.
func TestUnmatchedComeOnTime(t *testing.T) {
	for seed := range testenv.Seeds(testenv.Size(8, 24)) {
		r := rand.New(rand.NewPCG(seed, 13))
		from := time.Duration(r.IntN(900)-600) * time.Second
		to := from + time.Duration(r.IntN(900))*time.Second
		options := []streamtest.Option{streamtest.Room(1 + r.IntN(90))}
		if seed%3 == 0 {
			options = append(options, streamtest.Faults(seed), streamtest.EvictAlways())
		}
		h := streamtest.New(t, joinJob(stream.Between(from, to).Full()), nil, options...)
		var orders []order
		var payments []payment
		now, due := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC), map[string]time.Time{}
		for range 30 {
			for range r.IntN(60) { // users 0 and 1 have one side alone
				if at, user := now.Add(time.Duration(1+r.IntN(50_000))*time.Millisecond), r.IntN(20)/19*2; r.IntN(2) == 0 {
					orders = append(orders, order{len(orders), user, at})
					due[pair(&orders[len(orders)-1], nil)] = at.Add(max(to, 0))
					h.Push("orders", orders[len(orders)-1])
				} else {
					payments = append(payments, payment{len(payments), max(user, 1), at})
					due[pair(nil, &payments[len(payments)-1])] = at.Add(max(-from, 0))
					h.Push("payments", payments[len(payments)-1])
				}
			}
			now = now.Add(time.Duration(r.IntN(80)) * time.Second)
			h.Watermark("orders", now)
			h.Watermark("payments", now)
			got, times := streamtest.Rows[string](h, "paid"), streamtest.Times(h, "paid")
			for i, row := range got {
				if at, alone := due[row]; alone && !times[i].Equal(at) {
					t.Fatalf("seed %d: %q has the time %v, want %v", seed, row, times[i], at)
				}
			}
			want := nearby("full", from, to, nil, orders, payments)
			for _, row := range want {
				if at, alone := due[row]; alone && !at.After(now) && !slices.Contains(got, row) {
					t.Fatalf("seed %d: at %v %q is missing, which was due at %v", seed, now, row, at)
				}
			}
		}
		h.Drain()
		got, want := streamtest.Rows[string](h, "paid"), nearby("full", from, to, nil, orders, payments)
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) || h.State("paid") != 0 {
			t.Fatalf("seed %d: %d results, want %d others; %d rows of state are left", seed, len(got), len(want), h.State("paid"))
		}
	}
}

func TestJoinChecksItsBounds(t *testing.T) {
	if _, err := stream.Build(nil, joinJob(stream.Between(time.Second, 0))); err == nil || !strings.Contains(err.Error(), `"paid" joins rows between 1s and 0s`) {
		t.Errorf("got %v", err)
	}
}

// Each left row meets the newest right row that is not younger, in whatever order they
// come, and right rows that were replaced are forgotten.
func TestJoinAsOfIsNestedLoops(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 12))
		options := []streamtest.Option{streamtest.Faults(seed), streamtest.Parallelism(1 + r.IntN(3)), streamtest.Room(1 + r.IntN(9))}
		if seed%3 == 0 {
			options = append(options, streamtest.EvictAlways())
		}
		h := streamtest.New(t, func(g *stream.Graph) error {
			lag := stream.EventTime(func(o order) time.Time { return o.At }, time.Minute)
			orders := stream.Read(g, "orders", gen.Sequence(0, func(int64) order { return order{} }), lag)
			prices := stream.Read(g, "prices", gen.Sequence(0, func(int64) payment { return payment{} }), stream.EventTime(func(p payment) time.Time { return p.At }, time.Minute))
			stream.Discard(stream.JoinAsOf(stream.KeyBy(orders, func(o order) int { return o.User }), stream.KeyBy(prices, func(p payment) int { return p.User }), "priced",
				func(o order, p *payment) string { return pair(&o, p) }), "out")
			return nil
		}, nil, options...)
		var orders []order
		var prices []payment
		now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
		users := 1 + r.IntN(4)
		for range 12 {
			now = now.Add(time.Duration(r.IntN(40)) * time.Second)
			var o, p []any
			for range r.IntN(12) {
				at := now.Add(-time.Duration(r.IntN(50_000_000)) * time.Microsecond)
				if r.IntN(2) == 0 {
					orders = append(orders, order{len(orders), r.IntN(users), at})
					o = append(o, orders[len(orders)-1])
				} else {
					prices = append(prices, payment{len(prices), r.IntN(users), at})
					p = append(p, prices[len(prices)-1])
				}
			}
			h.Push("orders", o...)
			h.Push("prices", p...)
		}
		if n := h.State("priced"); n > 200 {
			t.Errorf("seed %d: %d rows of state", seed, n)
		}
		h.Drain()
		var want []string
		for _, o := range orders {
			var best *payment
			for _, p := range prices {
				if p.User == o.User && !p.At.After(o.At) && (best == nil || p.At.After(best.At)) {
					best = &p
				}
			}
			want = append(want, pair(&o, best))
		}
		got := streamtest.Rows[string](h, "priced")
		for i, at := range streamtest.Times(h, "priced") {
			if o := orders[slices.Index(want, got[i])]; !at.Equal(o.At) {
				t.Fatalf("seed %d: %q has the time %v, its order %v", seed, got[i], at, o.At)
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d:\n got %q\nwant %q", seed, got, want)
		}
	}
}

// Of rows that come twice the first one arrives, as long as its key is remembered.
func TestFirstDropsRepeats(t *testing.T) {
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(int64) order { return order{} }), stream.EventTime(func(o order) time.Time { return o.At }, 0))
		stream.Discard(stream.First(stream.KeyBy(rows, func(o order) int { return o.ID }), "once", time.Minute), "out")
		return nil
	}, nil, streamtest.Faults(3), streamtest.EvictAlways())
	at := func(s int) time.Time { return time.Date(2026, 3, 1, 0, 0, s, 0, time.UTC) }
	h.Push("rows", order{1, 1, at(0)}, order{1, 2, at(0)}, order{2, 3, at(10)})
	h.Push("rows", order{1, 4, at(59)}, order{2, 5, at(60)})
	h.Push("rows", order{1, 6, at(61)}, order{2, 7, at(61)})
	h.Push("rows", order{2, 8, at(80)})
	var got []int
	for _, o := range streamtest.Rows[order](h, "once") {
		got = append(got, o.User)
	}
	if want := []int{1, 3, 6, 8}; !slices.Equal(got, want) {
		t.Errorf("got rows %v, want %v", got, want)
	}
	h.Drain()
	if n := h.State("once"); n != 0 {
		t.Errorf("%d keys are remembered at the end", n)
	}
}
