package stream_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// Where rows that were added up before they are sent could not give the same answer, Build says so.
func TestCombineFirstIsRefused(t *testing.T) {
	late := stream.NewTag[int64]("late")
	first := stream.CombineFirst()
	for want, tt := range map[string]struct {
		w    stream.Window
		uses []stream.Use
	}{
		"only the owner of a key knows which rows its sessions have": {stream.Session(time.Minute), []stream.Use{first}},
		"windows of 9 rows are cut where all rows of a key meet":     {stream.Rows(9), []stream.Use{first}},
		"early results after so many rows need each row":             {stream.Days(time.UTC).EarlyRows(3), []stream.Use{first}},
		"late rows that were added up cannot be sent to a tag":       {stream.Tumbling(time.Minute), []stream.Use{first, stream.LateTo(late)}},
		"": {stream.Sliding(time.Hour, time.Minute).Early(time.Minute).Lateness(time.Minute), []stream.Use{first}},
	} {
		_, err := stream.Build(nil, func(g *stream.Graph) error {
			rows := stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }), stream.RecordTime[int64](0))
			sums := stream.Windowed(stream.KeyBy(rows, func(i int64) int64 { return i }), "sums", tt.w,
				func(a *int64, i int64) { *a += i }, func(a *int64, b int64) { *a += b }, func(_ stream.Pane[int64], a int64) int64 { return a }, tt.uses...)
			stream.Discard(sums, "out")
			if len(tt.uses) > 1 {
				stream.Discard(stream.Side(sums, late), "late rows")
			}
			return nil
		})
		if want == "" && err == nil {
			continue
		}
		if err == nil || !strings.Contains(err.Error(), `operator "sums": `+want) || !strings.Contains(err.Error(), "drop ") {
			t.Errorf("%v: got %v, want %s", tt.w, err, want)
		}
	}
	_, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }))
		stream.Discard(stream.Process(rows, "all", func(out stream.Emitter[int64], i int64) { out.Emit(i) }, first), "out")
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), `operator "all" is given CombineFirst, which is for Windowed: drop it`) {
		t.Errorf("Process: got %v", err)
	}
}

// Windows that overlap do not share the maps of rows that were added up before they were sent, and a merge
// that knows no empty accumulator is given none.
func TestCombineFirstWithMaps(t *testing.T) {
	type seen struct {
		Least int
		IDs   map[int]int
	}
	start := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for seed := range testenv.Seeds(40) {
		said := map[bool][]string{}
		for _, first := range []bool{false, true} {
			var uses []stream.Use
			if first {
				uses = append(uses, stream.CombineFirst())
			}
			w := []stream.Window{stream.Sliding(10*time.Minute, 3*time.Minute), stream.Tumbling(5 * time.Minute), stream.Cumulative(time.Hour, 6*time.Minute)}[seed%3]
			h := streamtest.New(t, func(g *stream.Graph) error {
				rows := stream.Read(g, "orders", gen.Sequence(0, func(int64) order { return order{} }), stream.EventTime(func(o order) time.Time { return o.At }, time.Hour))
				stream.Discard(stream.Windowed(stream.KeyBy(rows, func(o order) int { return o.User }), "ids", w,
					func(s *seen, o order) {
						if s.IDs == nil {
							s.Least, s.IDs = o.ID, map[int]int{}
						}
						s.Least = min(s.Least, o.ID)
						s.IDs[o.ID]++
					},
					func(s *seen, more seen) {
						if s.IDs == nil {
							panic("an empty accumulator is merged into")
						}
						s.Least = min(s.Least, more.Least)
						for id, n := range more.IDs {
							s.IDs[id] += n
						}
					},
					func(p stream.Pane[int], s seen) string {
						return fmt.Sprint(p.Key, p.Start, p.End, s.Least, slices.Sorted(maps.Keys(s.IDs)), slices.Max(slices.Collect(maps.Values(s.IDs))))
					}, uses...), "out")
				return nil
			}, nil, streamtest.Hard(seed))
			for i := range 60 {
				at := start.Add(time.Duration(i/6) * 2 * time.Minute)
				h.Push("orders", order{3*i + 1, i % 2, at}, order{3*i + 2, i % 2, at}, order{3*i + 3, i % 2, at.Add(time.Minute)})
			}
			h.Drain()
			said[first] = streamtest.Rows[string](h, "ids")
			slices.Sort(said[first])
		}
		if len(said[false]) < 8 || !slices.Equal(said[true], said[false]) {
			t.Fatalf("seed %d: added up first, windows say\n%s\nand else\n%s", seed, strings.Join(said[true], "\n"), strings.Join(said[false], "\n"))
		}
	}
}
