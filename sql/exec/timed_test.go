package exec

import (
	"cmp"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// timedInput is input for facts that are only added, and whose column at is their event time.
func (p *testPlan) timedInput(name string) *plan.Node {
	return p.add(name, plan.Input{Schema: factSchema(name), Time: name + "at"})
}

// within joins the rows of b that are at most so many seconds before or after those of a.
func within(on plan.Join, before, after int64) plan.IntervalJoin {
	return plan.IntervalJoin{
		Join:  on,
		Left:  &plan.Expiry{Time: "bat", Column: "aat", Offset: time.Duration(after) * time.Second},
		Right: &plan.Expiry{Time: "aat", Column: "bat", Offset: time.Duration(before) * time.Second},
	}
}

func TestTimedJoinsAgainstNestedLoops(t *testing.T) {
	for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
		for seed := range testenv.Seeds(16) {
			rng := rand.New(rand.NewPCG(seed, uint64(kind)))
			p, on := &testPlan{t: t}, plan.Join{Kind: kind, LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
			if rng.IntN(2) == 0 {
				on.Residual = p.expr("av < bv")
			}
			holds := func(l, r fact) bool { return on.Residual == nil || l.V >= 0 && l.V < r.V }
			left, _ := history(rng, 40, false)
			right, _ := history(rng, 40, false)
			before, after := rng.Int64N(4)-1, 1+rng.Int64N(3)
			p.add("joined", within(on, before, after), p.timedInput("a"), p.timedInput("b"))
			p.check(seed, map[string][]fact{"a": left, "b": right}, nestedLoops(kind, left, right, func(l, r fact) bool {
				return l.At-before <= r.At && r.At <= l.At+after && holds(l, r)
			}))
			if kind > plan.LeftJoin {
				continue
			}
			changes, table := history(rng, 30, true)
			p = &testPlan{t: t}
			p.add("joined", plan.LookupJoin{Join: on}, p.timedInput("a"), p.input("b", true))
			p.check(seed, map[string][]fact{"a": left, "b": changes}, nestedLoops(kind, left, table, holds))
		}
	}
}

func timedRowsOf(entries iter.Seq[timedEntry]) (rows []timedRow) {
	for e := range entries {
		rows = append(rows, timedRow{e.row().Clone(), e.at(), e.until(), e.marked()})
	}
	return rows
}

// Leaves have two rows, so that the tree grows high.
func TestTimedTreeAgainstAList(t *testing.T) {
	for seed := range testenv.Seeds(4) {
		rng := rand.New(rand.NewPCG(seed, 11))
		run, h := treeHarness(t)
		f := &timedForest{forest: forest{of: 1, width: markBytes, leafBytes: 1}}
		var rows timedTree
		var want []timedRow
		for _, now := range []int64{-200, -90, -89, 0, 60, never} {
			run(func(scope stream.Scope, stored *tree) {
				f.begin(scope)
				rows.tree = *stored
				for i := range 200 {
					r := timedRow{Row: column.Packed(fmt.Sprint(now, i)), At: rng.Int64N(200) - 100}
					r.Until = r.At + rng.Int64N(12) - 2
					f.keep(&rows, r)
					want = append(want, r)
				}
				slices.SortStableFunc(want, func(a, b timedRow) int {
					return cmp.Or(cmp.Compare(a.Until, b.Until), cmp.Compare(a.At, b.At))
				})
				at, last := rng.Int64N(200)-100, column.Packed("")
				for e := range f.near(&rows, at, at+5, true) {
					*e.mark() = 1
				}
				for i, r := range want {
					want[i].Matched = r.Matched || r.At <= at+5 && at <= r.Until
					if r.Until <= at {
						last = r.Row
					}
				}
				if e := f.lastThrough(&rows, at); (e == nil) != (last == "") || e != nil && e.row() != last {
					t.Fatalf("seed %d: the last row through %d is %q, want %q", seed, at, e, last)
				}
				f.expire(&rows, now)
				want = slices.DeleteFunc(want, func(r timedRow) bool { return r.Until <= now })
				if got := timedRowsOf(f.through(&rows, never)); !slices.Equal(got, want) {
					t.Fatalf("seed %d, at %d:\n got %v\nwant %v", seed, now, got, want)
				}
				*stored = rows.tree
			})
		}
		if n := h.State("tree"); n != 1 {
			t.Errorf("seed %d: %d pages of an empty tree are left", seed, n-1)
		}
	}
}
