package stream_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// One row, one timer and one bundle may change any number of results: they go on as there is room,
// and all of them once, whatever happens meanwhile.
func TestPortions(t *testing.T) {
	const many = 300
	noon := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	first := func(o order, p *payment) string { return pair(&o, p) }
	dearest := stream.Best(many, func(a, b order) int { return cmp.Compare(a.ID, b.ID) })
	build := func(g *stream.Graph) error {
		orders := stream.KeyBy(stream.Read(g, "orders", gen.Sequence(0, func(int64) order { return order{} }), stream.EventTime(func(o order) time.Time { return o.At }, time.Minute)), func(o order) int { return o.User })
		payments := stream.KeyBy(stream.Read(g, "payments", gen.Sequence(0, func(int64) payment { return payment{} }), stream.EventTime(func(p payment) time.Time { return p.At }, time.Minute)), func(p payment) int { return p.User })
		sink := stream.Sink{Kind: "out"}
		stream.Write(stream.Join(orders, payments, "near", stream.Between(-time.Hour, time.Hour).Full(), pair), "pairs", sink)
		stream.Write(stream.JoinAsOf(orders, payments, "as of", first), "valid", sink)
		stream.Write(stream.Top(orders, "top", dearest, func(p stream.Place[int], o order) int { return p.Rank*1000 + o.ID }), "ranks", sink)

		lasting := stream.KeyBy(stream.Map(stream.Filter(orders.Stream(), "some", func(o order) bool { return o.User == 1 }), "orders that stay", stream.Inserted), func(c stream.Change[order]) int { return c.Row.User })
		paid := stream.KeyBy(stream.Map(payments.Stream(), "payments that stay", stream.Inserted), func(c stream.Change[payment]) int { return c.Row.User })
		changes := stream.Sink{Kind: "out", Takes: stream.TakesChanges}
		stream.Write(stream.JoinAll(lasting, paid, "all", stream.FullJoin, pair), "all pairs", changes)
		stream.Write(stream.TopChanges(orders, "changes of ranks", dearest, func(p stream.Place[int], o order) int { return p.Rank*1000 + o.ID }), "ranks that remain", changes)
		stream.Write(stream.Aggregate(payments, "sliding", stream.Sliding(many*time.Second, time.Second), func(n *int, _ payment) { *n++ },
			func(p stream.Pane[int], n int) string { return p.Start.Format(time.TimeOnly) }), "windows", changes)
		return nil
	}
	feed := func(h *streamtest.Harness) {
		var orders []order
		for id := range many {
			id = (id + 1) % many // the last one is the best, and moves all others
			orders = append(orders, order{ID: id, User: 1, At: noon}, order{ID: many + id, User: 2, At: noon})
		}
		streamtest.PushAll(h, "orders", orders)
		streamtest.PushAll(h, "payments", []payment{{ID: 1, User: 1, At: noon}, {ID: 2, User: 1, At: noon}})
		h.Drain()
	}
	streamtest.Stress(t, testenv.Size(1, 4), build, nil, feed)
	plain := streamtest.New(t, build, nil)
	feed(plain)
	for name, want := range map[string]int{"pairs": 3 * many, "valid": 2 * many, "windows": many} {
		if got := len(slices.Compact(slices.Sorted(slices.Values(streamtest.Rows[string](plain, name))))); got != want {
			t.Errorf("sink %q got %d different rows, want %d", name, got, want)
		}
	}
	left := 0
	for _, c := range streamtest.Changes[string](plain, "all pairs") {
		left += int(c.Sign())
	}
	if left != 2*many {
		t.Errorf("%d pairs remain, want %d", left, 2*many)
	}
}
