package stream_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

func priced(a, b *ware) string { return strings.ReplaceAll(fmt.Sprint(a, b), "&", "") }

// nested is what a join of the rows that remain returns.
func nested(kind stream.JoinKind, on func(l, r *ware) bool, left, right []ware) (out []string) {
	matched := map[int]bool{}
	for _, l := range left {
		found := false
		for i, r := range right {
			if l.Shop != r.Shop || on != nil && !on(&l, &r) {
				continue
			}
			found, matched[i] = true, true
			if kind <= stream.FullJoin {
				out = append(out, priced(&l, &r))
			}
		}
		alone := kind == stream.LeftJoin || kind == stream.FullJoin || kind == stream.AntiJoin
		if found && kind == stream.SemiJoin || !found && alone {
			out = append(out, priced(&l, nil))
		}
	}
	for i, r := range right {
		if !matched[i] && (kind == stream.RightJoin || kind == stream.FullJoin) {
			out = append(out, priced(nil, &r))
		}
	}
	return out
}

// What remains of a join's changes is a nested loop over what remains of both sides, though rows go
// before they come, at any parallelism and over restarts; and nothing is kept without rows.
func TestJoinAllIsNestedLoops(t *testing.T) {
	for kind := stream.InnerJoin; kind <= stream.AntiJoin; kind++ {
		for seed := range testenv.Seeds(16) {
			r := rand.New(rand.NewPCG(seed, 35))
			var on func(l, r *ware) bool
			if r.IntN(2) == 0 {
				on = func(l, r *ware) bool { return (l.ID+2*r.ID)%5 == 0 }
			}
			h := streamtest.New(t, func(g *stream.Graph) error {
				byShop := func(name string) stream.Keyed[int, stream.Change[ware]] {
					rows := readChanges(g, name, ware.time)
					if seed%2 == 0 { // rows that come and go take different ways
						rows = stream.Filter(stream.Rebalance(rows), name+" dealt", func(stream.Change[ware]) bool { return true })
					}
					return stream.KeyBy(rows, func(c stream.Change[ware]) int { return c.Row.Shop })
				}
				stream.Discard(stream.JoinAllOn(byShop("left"), byShop("right"), "joined", kind, on, priced), "out")
				return nil
			}, nil, streamtest.Hard(seed))
			tables, steps := map[string][]ware{}, map[string][]stream.Change[ware]{}
			for _, side := range []string{"left", "right"} {
				steps[side], tables[side] = wares(r, 10+r.IntN(60))
			}
			push := func(steps map[string][]stream.Change[ware]) {
				for len(steps["left"])+len(steps["right"]) > 0 {
					side := []string{"left", "right"}[r.IntN(2)]
					n := min(len(steps[side]), r.IntN(20))
					streamtest.PushAll(h, side, steps[side][:n])
					steps[side] = steps[side][n:]
				}
			}
			push(steps)
			remaining := func() map[string]int {
				left := map[string]int{}
				for _, c := range streamtest.Rows[stream.Change[string]](h, "joined") {
					left[c.Row] += int(c.Sign())
				}
				maps.DeleteFunc(left, func(_ string, n int) bool { return n == 0 })
				return left
			}
			if got, want := remaining(), count(nested(kind, on, tables["left"], tables["right"])); !maps.Equal(got, want) {
				t.Fatalf("%v, seed %d:\n got %v\nwant %v", kind, seed, got, want)
			}
			for side, rows := range tables {
				for _, w := range slices.Backward(rows) {
					steps[side] = append(steps[side], stream.Change[ware]{Kind: stream.Delete, Row: w})
				}
			}
			push(steps)
			if got := remaining(); len(got) > 0 || h.State("joined") > 0 {
				t.Fatalf("%v, seed %d: without rows %v remains, and %d rows of state", kind, seed, got, h.State("joined"))
			}
		}
	}
}

func TestJoinAllNamesItsKinds(t *testing.T) {
	_, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.KeyBy(readChanges(g, "wares", ware.time), func(c stream.Change[ware]) int { return c.Row.Shop })
		stream.Discard(stream.JoinAll(rows, rows, "joined", stream.JoinKind(9), priced), "out")
		return nil
	})
	if err == nil || !strings.Contains(err.Error(), `operator "joined": join kind 9 is none: take InnerJoin`) {
		t.Errorf("got %v", err)
	}
}
