package stream_test

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A presence emits its key when a positive row adds it, and the negated key when a negative row removes it.
type presence struct{ There bool }

func (p *presence) Receive(ctx stream.Context[int], row int) {
	if p.There != (row > 0) {
		ctx.Emit(row)
	}
	if p.There = row > 0; !p.There {
		ctx.Clear()
	}
}

// A wildcard reaches each key that is in memory or stored, and no key that comes after it.
func TestWildcardReachesAllKeys(t *testing.T) {
	build := func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(int64) int { return 0 }))
		keyed := stream.WithWildcard(stream.KeyBy(rows, func(row int) int { return max(row, -row) }),
			func(row *int) bool { return *row == 0 }, func(key int) int { return -key })
		stream.Write(stream.Actors(keyed, "keys", func() *presence { return new(presence) }), "out", stream.Sink{Kind: "out"})
		return nil
	}
	for seed, options := range [][]streamtest.Option{
		nil, {streamtest.EvictAlways()}, {streamtest.Parallelism(3), streamtest.Room(2)},
		{streamtest.KeyGroups(4), streamtest.EvictAlways()}, {streamtest.Hard(1)},
	} {
		rng, h := rand.New(rand.NewPCG(uint64(seed), 1)), streamtest.New(t, build, nil, options...)
		want := map[int]int{}
		for round := range 8 {
			var rows []int
			for range []int{5, 3000}[round%2] {
				key := 1 + rng.IntN(5000)
				rows, want[key] = append(rows, key), 1
			}
			if round%3 == 2 {
				rows, want = append(rows, 0, 7), map[int]int{7: 1}
			}
			streamtest.PushAll(h, "rows", rows)
			if round%4 == 1 {
				h.Rescale(1 + rng.IntN(4))
			}
		}
		h.Drain()
		got := map[int]int{}
		for _, row := range streamtest.Rows[int](h, "out") {
			got[max(row, -row)] += row / max(row, -row)
		}
		maps.DeleteFunc(got, func(_, n int) bool { return n == 0 })
		if !maps.Equal(got, want) {
			t.Errorf("seed %d: %d keys remain, want %d", seed, len(got), len(want))
		}
	}
}
