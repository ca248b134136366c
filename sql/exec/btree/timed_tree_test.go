package btree

import (
	"cmp"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

func timedRowsOf(entries iter.Seq[TimedEntry]) (rows []TimedRow) {
	for e := range entries {
		rows = append(rows, TimedRow{e.Row().Clone(), e.at(), e.Until(), e.Marked()})
	}
	return rows
}

// Leaves have two rows, so that the tree grows high.
func TestTimedTreeAgainstAList(t *testing.T) {
	for seed := range testenv.Seeds(4) {
		rng := rand.New(rand.NewPCG(seed, 11))
		run, h := treeHarness(t)
		f := &TimedForest{Forest: Forest{Trees: 1, Width: markBytes, LeafBytes: 1}}
		var rows TimedTree
		var want []TimedRow
		for _, now := range []int64{-200, -90, -89, 0, 60, operator.Never} {
			run(func(scope stream.Scope, stored *Tree) {
				f.Begin(scope)
				rows.Tree = *stored
				for i := range 200 {
					r := TimedRow{Row: column.Packed(fmt.Sprint(now, i)), At: rng.Int64N(200) - 100}
					r.Until = r.At + rng.Int64N(12) - 2
					f.Insert(&rows, r)
					want = append(want, r)
				}
				slices.SortStableFunc(want, func(a, b TimedRow) int {
					return cmp.Or(cmp.Compare(a.Until, b.Until), cmp.Compare(a.At, b.At))
				})
				at, last := rng.Int64N(200)-100, column.Packed("")
				for e := range f.Near(&rows, at, at+5, true) {
					*e.Mark() = 1
				}
				for i, r := range want {
					want[i].Matched = r.Matched || r.At <= at+5 && at <= r.Until
					if r.Until <= at {
						last = r.Row
					}
				}
				if e := f.LastThrough(&rows, at); (e == nil) != (last == "") || e != nil && e.Row() != last {
					t.Fatalf("seed %d: the last row through %d is %q, want %q", seed, at, e, last)
				}
				f.Expire(&rows, now)
				want = slices.DeleteFunc(want, func(r TimedRow) bool { return r.Until <= now })
				if got := timedRowsOf(f.Through(&rows, operator.Never)); !slices.Equal(got, want) {
					t.Fatalf("seed %d, at %d:\n got %v\nwant %v", seed, now, got, want)
				}
				*stored = rows.Tree
			})
		}
		if n := h.State("tree"); n != 1 {
			t.Errorf("seed %d: %d pages of an empty tree are left", seed, n-1)
		}
	}
}
