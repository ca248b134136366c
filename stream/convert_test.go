package stream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

type loadedCount struct{ Old, Now int }

func moveCount(c *loadedCount) { c.Old, c.Now = 0, c.Now+c.Old }

func loadedRows(g *stream.Graph) stream.Keyed[int, int] {
	at := stream.EventTime(func(int) time.Time { return time.Unix(100, 0) }, 0)
	return stream.KeyBy(stream.Read(g, "rows", gen.Sequence(0, func(int64) int { return 0 }), at), func(n int) int { return n })
}

func TestOnLoadConvertsEveryKindOfWindow(t *testing.T) {
	for _, w := range []stream.Window{
		stream.Tumbling(time.Minute), stream.Sliding(time.Minute, 20*time.Second), stream.Session(time.Minute),
		stream.Cumulative(time.Minute, 20*time.Second), stream.AllTime().EarlyRows(9),
	} {
		h := streamtest.New(t, func(g *stream.Graph) error {
			stream.Discard(stream.Windowed(loadedRows(g), "counts", w, func(c *loadedCount, _ int) { c.Old++ },
				func(c *loadedCount, other loadedCount) { c.Old, c.Now = c.Old+other.Old, c.Now+other.Now },
				func(_ stream.Pane[int], c loadedCount) loadedCount { return c }, stream.OnLoad(moveCount)), "none")
			return nil
		}, nil, streamtest.EvictAlways())
		h.Push("rows", 7, 7)
		h.Drain()
		results := streamtest.Rows[loadedCount](h, "counts")
		if len(results) == 0 {
			t.Errorf("%v: no result", w)
		}
		for _, got := range results {
			if got != (loadedCount{Now: 2}) {
				t.Errorf("%v: got %+v", w, got)
			}
		}
	}
}

func TestConversionsOfAnotherTypeAreRefused(t *testing.T) {
	type spec = stream.KeyedSpec[heldCount, int, stream.Change[heldCount]]
	type stored struct{ Now heldCount }
	for want, s := range map[string]spec{
		"whose first field is a stream_test.heldCount": {Conversion: stream.ConvertKeys[loadedCount](1, nil, nil)},
		"number layouts from 1":                        {Conversion: stream.ConvertKeys[stored](0, nil, nil)},
		"only one, for a stream_test.heldCount":        {Uses: []stream.Use{stream.OnLoad(moveCount)}},
	} {
		s.New = func() stream.KeyedProcessor[heldCount, int, stream.Change[heldCount]] { return new(heldCounter) }
		_, err := stream.Build(nil, func(g *stream.Graph) error {
			stream.Discard(stream.ProcessKeyed("counts", s, loadedRows(g)), "none")
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
