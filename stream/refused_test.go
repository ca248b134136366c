package stream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
)

// What would give results of chance, or others than it says, is refused.
func TestMisleadingGraphs(t *testing.T) {
	type changed = stream.Change[order]
	at := func(o order) time.Time { return o.At }
	read := func(g *stream.Graph, name string, rules ...stream.TimeRule[order]) stream.Keyed[int, order] {
		return stream.KeyBy(stream.Read(g, name, gen.Sequence(0, func(int64) order { return order{} }), rules...), func(o order) int { return o.ID })
	}
	timed := func(g *stream.Graph, name string) stream.Keyed[int, order] {
		return read(g, name, stream.EventTime(at, 0))
	}
	byUser := func(s stream.Stream[changed]) stream.Keyed[int, changed] {
		return stream.KeyBy(stream.Filter(s, "some", func(changed) bool { return true }), func(c changed) int { return c.Row.User })
	}
	per := func(s stream.Keyed[int, order], w stream.Window, uses ...stream.Use) stream.Stream[changed] {
		return stream.Aggregate(s, "per", w, func(n *int, _ order) { *n++ }, func(_ stream.Pane[int], n int) order { return order{ID: n} }, uses...)
	}
	daily := func(s stream.Stream[changed]) {
		stream.Discard(stream.Aggregate(byUser(s), "daily", stream.Days(time.UTC), func(n *int64, c changed) { *n += c.Sign() }, func(_ stream.Pane[int], n int64) int64 { return n }), "out")
	}
	join := func(l, r stream.Keyed[int, order], near stream.Near) {
		stream.Discard(stream.Join(l, r, "join", near, func(_, _ *order) int { return 0 }), "out")
	}
	hour := stream.Between(0, time.Hour)
	for want, job := range map[string]func(*stream.Graph){
		"":                      func(g *stream.Graph) { daily(per(timed(g, "in"), stream.Tumbling(time.Hour))) },
		`the changes of "per"`:  func(g *stream.Graph) { daily(per(timed(g, "in"), stream.AllTime())) },
		`the changes of "last"`: func(g *stream.Graph) { daily(stream.Last(timed(g, "in"), "last", nil)) },
		"with JoinAsOf": func(g *stream.Graph) {
			stream.Discard(stream.JoinTable(timed(g, "l"), byUser(stream.Last(timed(g, "r"), "last", nil)), "join", func(order, *order) int { return 0 }), "out")
		},
		`which source "r" does not have`: func(g *stream.Graph) { join(timed(g, "l"), read(g, "r"), hour) },
		"two kinds of join":              func(g *stream.Graph) { join(timed(g, "l"), timed(g, "r"), hour.Left().Right()) },
		"punctuated by no function":      func(g *stream.Graph) { daily(per(read(g, "in", stream.Punctuated(at, nil)), stream.Days(time.UTC))) },
		"give a longer slide":            func(g *stream.Graph) { daily(per(timed(g, "in"), stream.Sliding(1000*time.Hour, time.Millisecond))) },
		"less than a day":                func(g *stream.Graph) { daily(per(timed(g, "in"), stream.Days(time.UTC).Offset(24*time.Hour))) },
		"it is given CombineFirst":       func(g *stream.Graph) { daily(per(timed(g, "in"), stream.Days(time.UTC), stream.CombineFirst())) },
	} {
		_, err := stream.Build(nil, func(g *stream.Graph) error { job(g); return nil })
		if (err == nil) != (want == "") || err != nil && strings.Count(err.Error(), want) != 1 {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
