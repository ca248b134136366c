package btree

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A treeOwner lets a test work on a tree in keyed state.
type treeOwner struct {
	Tree Tree

	step func(stream.Scope, *Tree) `state:"-"`
}

func (o *treeOwner) Receive(ctx stream.Context[int], _ int) { o.step(ctx, &o.Tree) }

// treeHarness returns a function that runs a step on the same tree each time. All state is evicted in between.
func treeHarness(t *testing.T) (run func(step func(stream.Scope, *Tree)), h *streamtest.Harness) {
	var current func(stream.Scope, *Tree)
	h = streamtest.New(t, func(g *stream.Graph) error {
		steps := stream.KeyBy(stream.Read(g, "steps", gen.Sequence(0, func(int64) int { return 0 })), func(int) string { return "key" })
		stream.Discard(stream.Actors(steps, "tree", func() *treeOwner {
			return &treeOwner{step: func(s stream.Scope,
				t *Tree) {
				current(s, t)
			}}
		}, Pages), "end")
		return nil
	}, nil, streamtest.EvictAlways())
	return func(step func(stream.Scope, *Tree)) {
		current = step
		h.Push("steps", 0)
	}, h
}

func keysOfTree(f *Forest, t *Tree, reverse bool) (keys []string) {
	for _, leaf := range f.Leaves(t, reverse) {
		from := len(keys)
		for i := range leaf.Len() {
			keys = append(keys, string(leaf.Entry(i)[f.Width:]))
		}
		if reverse {
			slices.Reverse(keys[from:])
		}
	}
	return keys
}

// Keys share a long beginning, so that inner pages have few children and trees grow high.
func TestTreeAgainstASortedList(t *testing.T) {
	for seed := range testenv.Seeds(12) {
		rng := rand.New(rand.NewPCG(seed, 9))
		run, h := treeHarness(t)
		f := &Forest{Index: 1, Trees: 2, Width: CounterBytes, LeafBytes: LeafBytes(seed%2 == 0), Unordered: seed%4 == 3}
		prefix, rising := strings.Repeat("k", []int{0, 700, 5000}[seed%3]), seed%4 == 2
		var want []string
		var highest int32
		change := func(tr *Tree, grow bool, serial int) {
			key := fmt.Sprintf("%s%06d%s", prefix, rng.IntN(5000), strings.Repeat("x", rng.IntN(200)))
			if rising {
				key = fmt.Sprintf("%s%06d", prefix, serial)
			}
			i, found := slices.BinarySearch(want, key)
			if f.Unordered {
				i, found = len(want), false
			}
			switch {
			case grow || f.Unordered:
				if entry := f.Put(tr, []byte(key)); (Counter(entry, 0) != 0) != found {
					t.Fatalf("seed %d: a key that is there (%v) has the payload %d", seed, found, Counter(entry, 0))
				} else if !found {
					SetCounter(entry, 0, int64(len(key)))
					want = slices.Insert(want, i, key)
				}
			case len(want) > 0:
				i = rng.IntN(len(want))
				f.Remove(tr, f.Find(tr, []byte(want[i]))[f.Width:])
				if f.Find(tr, []byte(want[i])) != nil {
					t.Fatalf("seed %d: a key is found after its removal", seed)
				}
				want = slices.Delete(want, i, i+1)
			}
		}
		for round := range 12 {
			run(func(scope stream.Scope, tr *Tree) {
				f.Begin(scope)
				f.reads = maxCachedReads * (round % 2)
				for i := range 60 / (1 + len(prefix)/700) {
					change(tr, rng.IntN(8) > 0 == (round < 7), round*60+i)
				}
				if round%5 == 4 {
					f.RemoveIf(tr, func(entry []byte) bool { return Counter(entry, 0)%3 == 0 })
					want = slices.DeleteFunc(want, func(key string) bool { return len(key)%3 == 0 })
				}
				highest = max(highest, tr.Height)
				backward := keysOfTree(f, tr, true)
				slices.Reverse(backward)
				if got := keysOfTree(f, tr, false); !slices.Equal(got, want) || !slices.Equal(backward, want) {
					t.Fatalf("seed %d, round %d: the tree has %d keys, want %d", seed, round, len(got), len(want))
				}
				if len(want) > 0 && !bytes.Equal(f.Last(tr)[f.Width:], []byte(want[len(want)-1])) {
					t.Fatalf("seed %d, round %d: the last entry is wrong", seed, round)
				}
			})
		}
		if len(prefix) > PageBytes && !f.Unordered && highest < 2 {
			t.Errorf("seed %d: the tree reached only the height %d", seed, highest)
		}
		run(func(scope stream.Scope, tr *Tree) {
			f.Begin(scope)
			f.RemoveIf(tr, nil)
		})
		if n := h.State("tree"); n != 1 {
			t.Errorf("seed %d: %d pages of an empty tree are left", seed, n-1)
		}
	}
}
