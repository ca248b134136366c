package stream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
)

// Each wrong graph is refused in one sentence that names the thing and the cure.
func TestWrongGraphs(t *testing.T) {
	untimed := func(g *stream.Graph) stream.Stream[order] {
		return stream.Read(g, "bare", gen.Sequence(0, func(int64) order { return order{} }))
	}
	byUser := func(s stream.Stream[order]) stream.Keyed[int, order] {
		return stream.KeyBy(stream.Filter(s, "all", func(order) bool { return true }), func(o order) int { return o.User })
	}
	count := func(s stream.Stream[order], w stream.Window) {
		stream.Discard(stream.Windowed(byUser(s), "sums", w, func(n *int, _ order) { *n++ }, func(n *int, m int) { *n += m }, func(_ stream.Pane[int], n int) int { return n }), "out")
	}
	const noTime = `which source "bare" does not have: give its Read a rule`
	for _, w := range []stream.Window{stream.Tumbling(time.Minute), stream.Session(time.Minute), stream.Days(time.UTC), stream.AllTime().Early(time.Hour)} {
		refuses(t, "sums", noTime, func(g *stream.Graph) { count(untimed(g), w) })
	}
	refuses(t, "both", noTime, func(g *stream.Graph) {
		stream.Discard(stream.CoGroup(stream.KeyBy(scattered(g, "timed").Stream(), func(o order) int { return o.User }), byUser(untimed(g)), "both", stream.Tumbling(time.Minute), func(stream.Pane[int], []order, []order) int { return 0 }), "out")
	})
	refuses(t, "bare", "give each its own", func(g *stream.Graph) { stream.Discard(untimed(g), "bare") })
	for want, build := range map[string]func(g *stream.Graph){
		"stream: discard operator number 2 has no name: its name is its identity across restarts, give it one": func(g *stream.Graph) { stream.Discard(untimed(g), "") },
		"cannot be part of a key, floats have no exact equality: use an integer": func(g *stream.Graph) {
			stream.Discard(stream.Last(stream.KeyBy(untimed(g), func(order) float64 { return 0 }), "last", nil), "out")
		},
	} {
		if _, err := stream.Build(nil, func(g *stream.Graph) error { build(g); return nil }); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	for name, build := range map[string]func(g *stream.Graph){
		"windows of rows":   func(g *stream.Graph) { count(untimed(g), stream.Rows(3)) },
		"a trigger by rows": func(g *stream.Graph) { count(untimed(g), stream.AllTime().EarlyRows(3)) },
		"one source has a rule": func(g *stream.Graph) {
			count(stream.Union(untimed(g), scattered(g, "timed").Stream()), stream.Tumbling(time.Minute))
		},
	} {
		if _, err := stream.Build(nil, func(g *stream.Graph) error { build(g); return nil }); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
