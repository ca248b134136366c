package stream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// scatterLag is how far out of order the rows of a scatter are, unless they are meant to be late.
const scatterLag = 10 * time.Minute

// A scatter makes up orders and pushes them to sources: out of order, many of equal time, over
// several splits that fall silent.
type scatter struct {
	*rand.Rand
	now   time.Time
	users int
	ids   int
	// unruly lets splits become idle and some rows come far behind their time.
	unruly bool
}

func newScatter(seed uint64, unruly bool) *scatter {
	r := rand.New(rand.NewPCG(seed, 41))
	return &scatter{Rand: r, now: time.Date(2026, 3, 28, 22, 0, 0, 0, time.UTC), users: 1 + r.IntN(4), unruly: unruly}
}

// scattered reads what a scatter pushes to a source, by user.
func scattered(g *stream.Graph, source string) stream.Keyed[int, order] {
	rule := stream.EventTime(func(o order) time.Time { return o.At }, scatterLag).Idle(time.Minute)
	return stream.KeyBy(stream.Read(g, source, gen.Sequence(0, func(int64) order { return order{} }), rule), func(o order) int { return o.User })
}

// push lets time go on and pushes up to most rows to a source.
func (s *scatter) push(h *streamtest.Harness, source string, most int) (rows []order) {
	s.now = s.now.Add(time.Duration(s.IntN(12)) * time.Minute)
	var boxed []any
	for range s.IntN(most + 1) {
		at := s.now.Add(-time.Duration(s.IntN(20)) * scatterLag / 20)
		if s.unruly && s.IntN(8) == 0 {
			at = at.Add(-time.Duration(s.IntN(120)) * time.Minute)
		}
		s.ids++
		rows = append(rows, order{s.ids, s.IntN(s.users), at})
		boxed = append(boxed, rows[len(rows)-1])
	}
	h.PushSplit(source, fmt.Sprint(s.IntN(3)), boxed...)
	if s.unruly && s.IntN(3) == 0 {
		h.Wait(time.Minute)
	}
	return rows
}

// harsh runs a job at parallelism 1 or 4, with checkpoints, restores and little room, and at times
// with all state on disk.
func harsh(seed uint64) []streamtest.Option {
	how := []streamtest.Option{streamtest.Faults(seed), streamtest.Parallelism(1 + 3*int(seed%2)), streamtest.Room(1 + int(seed%7))}
	if seed%3 == 0 {
		how = append(how, streamtest.EvictAlways())
	}
	return how
}

// sameRows ends the test unless both have the same rows, in any order.
func sameRows(t *testing.T, of any, got, want []string) {
	t.Helper()
	if got, want := slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Fatalf("%v:\n got %q\nwant %q", of, got, want)
	}
}

// refuses fails the test unless Build refuses a job in one sentence that names the operator and says want.
func refuses(t *testing.T, operator, want string, build func(g *stream.Graph)) {
	t.Helper()
	_, err := stream.Build(nil, func(g *stream.Graph) error { build(g); return nil })
	if said := fmt.Sprint(err); !strings.Contains(said, fmt.Sprintf("%q", operator)) || !strings.Contains(said, want) || strings.Contains(said, "\n") {
		t.Errorf("got %v, want one sentence about %q with %q", err, operator, want)
	}
}
