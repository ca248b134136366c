package stream_test

import (
	"context"
	"errors"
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

type asked struct {
	N  int
	At time.Time
}

type answered struct{ N, Square int }

func square(_ context.Context, r asked) (answered, error) { return answered{r.N, r.N * r.N}, nil }

// callJob squares rows by calls and counts the answers of each minute.
func callJob(call func(context.Context, asked) (answered, error), options ...stream.CallOption) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(int64) asked { return asked{} }), stream.EventTime(func(r asked) time.Time { return r.At }, 0))
		answers := stream.Call(rows, "square", call, options...)
		stream.Discard(answers, "answers")
		all := stream.KeyBy(answers, func(answered) int { return 0 })
		counts := stream.Windowed(all, "minutes", stream.Tumbling(time.Minute), func(n *int, _ answered) { *n++ }, func(n *int, m int) { *n += m },
			func(p stream.Pane[int], n int) string { return fmt.Sprint(p.Start.Minute(), " ", n) })
		stream.Discard(counts, "counts")
		return nil
	}
}

// Each row has one answer, none of which event time overtakes, though calls come back in
// any order and the job is restored with some of them under way.
func TestCallsAnswerOnce(t *testing.T) {
	for seed := range testenv.Seeds(60) {
		r := rand.New(rand.NewPCG(seed, 7))
		options := []stream.CallOption{stream.Capacity(1 + r.IntN(20))}
		ordered := seed%2 == 0
		if ordered {
			options = append(options, stream.InOrder())
		}
		h := streamtest.New(t, callJob(square, options...), nil, streamtest.Faults(seed), streamtest.Parallelism(1+r.IntN(3)), streamtest.Room(1+r.IntN(9)))
		at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		var want []answered
		minutes := map[int]int{}
		for range 30 {
			var rows []any
			for range r.IntN(12) {
				at = at.Add(time.Duration(r.IntN(9)) * time.Second)
				minutes[at.Minute()]++
				want = append(want, answered{len(want), len(want) * len(want)})
				rows = append(rows, asked{len(want) - 1, at})
			}
			h.Push("rows", rows...)
		}
		h.Drain()
		got := streamtest.Rows[answered](h, "square")
		if !ordered {
			slices.SortFunc(got, func(a, b answered) int { return a.N - b.N })
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
		var counts []string
		for m, n := range minutes {
			counts = append(counts, fmt.Sprint(m, " ", n))
		}
		if got := streamtest.Rows[string](h, "minutes"); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(counts))) {
			t.Fatalf("seed %d: the minutes have %v, want %v", seed, got, counts)
		}
	}
}

// A call is tried again until it succeeds or no try is left.
func TestCallTriesAgain(t *testing.T) {
	tries := 0
	flaky := func(ctx context.Context, r asked) (answered, error) {
		if tries++; tries < 3 {
			return answered{}, errors.New("busy")
		}
		return square(ctx, r)
	}
	h := streamtest.New(t, callJob(flaky), nil)
	h.Push("rows", asked{N: 3})
	if got := streamtest.Rows[answered](h, "square"); !slices.Equal(got, []answered{{3, 9}}) || tries != 3 {
		t.Errorf("got %v after %d tries, want {3 9} after 3", got, tries)
	}
}

func TestCallOptionsAreChecked(t *testing.T) {
	_, err := stream.Build(nil, callJob(square, stream.Capacity(0)))
	if err == nil || !strings.Contains(err.Error(), `"square" calls with capacity 0`) {
		t.Errorf("got %v", err)
	}
}

// Sales are counted by the days of the shop, of which one has 25 hours, over restarts and
// with state on disk.
func TestDaysOfAShop(t *testing.T) {
	berlin := time.FixedZone("", 0)
	if z, err := time.LoadLocation("Europe/Berlin"); err == nil {
		berlin = z
	}
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(int64) asked { return asked{} }), stream.EventTime(func(r asked) time.Time { return r.At }, time.Hour))
		shops := stream.KeyBy(rows, func(r asked) int { return r.N })
		stream.Discard(stream.Windowed(shops, "days", stream.Days(berlin), func(n *int, _ asked) { *n++ }, func(n *int, m int) { *n += m },
			func(p stream.Pane[int], n int) string {
				return fmt.Sprint(p.Key, " ", p.Start.In(berlin).Format("01-02"), " ", p.End.Sub(p.Start).Hours(), "h ", n)
			}), "out")
		return nil
	}, nil, streamtest.Faults(8), streamtest.EvictAlways(), streamtest.Parallelism(2))
	r, want, sold := rand.New(rand.NewPCG(8, 8)), []string{}, map[string]int{}
	for at := time.Date(2026, 10, 24, 0, 0, 0, 0, berlin); at.Month() == time.October; at = at.Add(time.Duration(r.IntN(3600)) * time.Second) {
		row := asked{r.IntN(3), at}
		y, m, d := at.Date()
		day := time.Date(y, m, d, 0, 0, 0, 0, berlin)
		sold[fmt.Sprint(row.N, " ", at.Format("01-02"), " ", day.AddDate(0, 0, 1).Sub(day).Hours(), "h ")]++
		h.Push("rows", row)
	}
	h.Drain()
	for day, n := range sold {
		want = append(want, fmt.Sprint(day, n))
	}
	got := streamtest.Rows[string](h, "days")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
