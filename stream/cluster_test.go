package stream_test

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/pattern"
	"github.com/weirstream/weir/stream/streamtest"
)

// everyOperator is a job with a sink behind each kind of operator that has state.
func everyOperator(g *stream.Graph) error {
	l, r := scattered(g, "left"), scattered(g, "right")
	both := stream.KeyBy(stream.Union(l.Stream(), r.Stream()), func(o order) int { return o.User })
	sink, changes := stream.Sink{Kind: "mine"}, stream.Sink{Kind: "mine", Takes: stream.TakesChanges}
	add, merge := func(n *int, o order) { *n += o.ID }, func(n *int, m int) { *n += m }
	sum := func(p stream.Pane[int], n int) string { return fmt.Sprint(p, n) }
	for i, w := range []stream.Window{
		stream.Tumbling(7 * time.Minute), stream.Tumbling(7 * time.Minute).Lateness(time.Hour), stream.Tumbling(time.Hour).EarlyRows(2),
		stream.Sliding(20*time.Minute, 3*time.Minute), stream.Sliding(20*time.Minute, 3*time.Minute).Lateness(30 * time.Minute),
		stream.Session(2 * time.Minute).Lateness(20 * time.Minute), stream.Cumulative(time.Hour, 10*time.Minute), stream.Rows(3),
	} {
		name := fmt.Sprint("windows ", i)
		stream.Write(stream.Windowed(both, name, w, add, merge, sum), name+" out", sink)
	}
	paired := func(l, r *order) string { return pair(l, (*payment)(r)) }
	stream.Write(stream.Join(l, r, "near", stream.Between(-3*time.Minute, 4*time.Minute).Full(), paired), "near out", sink)
	stream.Write(stream.JoinWindows(l, r, "within", stream.Tumbling(9*time.Minute), stream.LeftJoin, func(_ stream.Pane[int], l, r *order) string { return paired(l, r) }), "within out", sink)
	stream.Write(stream.JoinAsOf(l, r, "as of", func(l order, r *order) string { return paired(&l, r) }), "as of out", sink)
	stream.Write(stream.First(both, "first", 5*time.Minute), "first out", sink)
	stream.Write(stream.Aggregate(both, "sums", stream.Tumbling(20*time.Minute), add, sum), "sums out", changes)
	stream.Write(stream.TopChanges(both, "best", stream.Best(2, func(a, b order) int { return a.ID*7%11*1000 + a.ID - b.ID*7%11*1000 - b.ID }), func(_ stream.Place[int], o order) int { return o.ID }), "best out", changes)
	stream.Write(stream.Call(both.Stream(), "called", func(_ context.Context, o order) (int, error) { return o.ID, nil }), "called out", sink)
	even, odd := func(o order) bool { return o.ID%2 == 0 }, func(o order) bool { return o.ID%2 == 1 }
	stream.Write(pattern.Find(both, "found", pattern.Begin("a", even).FollowedBy("b", odd).Within(6*time.Minute), func(m pattern.Match[order]) string {
		return fmt.Sprint(m.Rows("a"), m.Rows("b"))
	}), "found out", sink)
	return nil
}

// Operators write the same on the engine's subtasks, with kills anywhere, as in a harness without any:
// also where rows are late and splits idle. WEIR_STRESS_SEEDS says how often that is tried.
func TestOperatorsInSimulatedCluster(t *testing.T) {
	seeds, err := strconv.ParseUint(os.Getenv("WEIR_STRESS_SEEDS"), 10, 32)
	if err != nil {
		seeds = testenv.Size[uint64](1, 6)
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h, s := streamtest.New(t, everyOperator, nil), newScatter(seed, true)
			for range 10 {
				s.push(h, "left", 8)
				s.push(h, "right", 8)
			}
			h.Drain()
			h.Stress(seed, 10)
		})
	}
}
