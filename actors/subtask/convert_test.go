package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
)

// A storedCount has the count of a key in Old, or since layout 1 in Now.
type (
	storedCount struct {
		Now presentCount
		Old int
	}
	presentCount struct{ N int }
)

type keyCounter[S any] struct {
	w     *moveWorld
	count func(*S) *int
}

func (c keyCounter[S]) Process(keys stream.Keys[S, int64], _ int, rows []int64) error {
	for i, key := range rows {
		n := c.count(keys.Change(i))
		*n++
		c.w.counts[key] = *n
	}
	return nil
}

func (keyCounter[S]) Full() bool                          { return false }
func (keyCounter[S]) Release(stream.Keys[S, int64]) error { return nil }
func (keyCounter[S]) Expire(stream.Keys[S, int64])        {}

// countIn makes the next subtasks of w count in a field of their state.
func countIn[S any](w *moveWorld, count func(*S) *int, c stream.Conversion) {
	w.operator = func(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
		spec := stream.KeyedSpec[S, int64, int64]{Conversion: c}
		spec.New = func() stream.KeyedProcessor[S, int64, int64] { return keyCounter[S]{w, count} }
		return stream.ProcessKeyed("op", spec, rows)
	}
}

func (w *moveWorld) useOldLayout() {
	countIn(w, func(s *storedCount) *int { return &s.Old }, stream.Conversion{})
}

// useNewLayout returns the number of keys that conversions look at.
func (w *moveWorld) useNewLayout() (scanned *int) {
	scanned = new(int)
	isOld := func(s *storedCount) bool { *scanned++; return s.Old > 0 }
	convert := func(_ stream.Scope, s *storedCount) error {
		s.Now.N, s.Old = s.Old, 0
		return nil
	}
	countIn(w, func(s *presentCount) *int { return &s.N }, stream.ConvertKeys(1, isOld, convert))
	return scanned
}

// Restored keys are converted before the first row and within the memory budget, and a later restore scans none.
func TestStateIsConvertedOnce(t *testing.T) {
	w := &moveWorld{t: t, counts: map[int64]int{}}
	var parts []dataflow.Part
	// attempt counts a row of each key, and takes a checkpoint. It returns the number of spills before the first row.
	attempt := func(e dataflow.Epoch) (spills int) {
		store := w.files.Open(dataflow.KeyGroups{To: 8}, parts)
		restored, err := subtask.Restore(restorePlan(t, 1), dataflow.SubtaskID{Chain: "op"}, parts)
		if err != nil {
			t.Fatal(err)
		}
		b := newBench(t, 1, runnerOf(t, w.build), func(c *subtask.Config) {
			c.Ops[0].State, c.Ops[0].Layout = statesOf(t, w.build), restored.Ops[0].Layout
			c.Store, c.LastEpoch, c.MemoryBudget = store, e-1, 1<<10
		})
		b.store = store
		clear(w.counts)
		w.give(b, 0, 0, 8)
		b.give(0, barrier(e))
		for turns := 0; len(b.acks) == 0; turns++ {
			b.m.Turn(b.now, func() bool { return false })
			if _, err := b.m.Err(); err != nil || turns > 1000 {
				t.Fatalf("no checkpoint after %d turns: %v", turns, err)
			}
			if write := b.write; write != nil {
				b.write = nil
				write()
				if len(w.counts) == 0 {
					spills++
				}
			}
		}
		w.want(0, 8, int(e))
		parts = b.acks
		return spills
	}
	w.useOldLayout()
	attempt(1)
	scanned := w.useNewLayout()
	if spills := attempt(2); *scanned != moveKeys || spills == 0 {
		t.Errorf("the first restore scanned %d of %d keys, with %d spills", *scanned, moveKeys, spills)
	}
	if attempt(3); *scanned != moveKeys {
		t.Errorf("the second restore scanned %d keys", *scanned-moveKeys)
	}
}

// During a rolling upgrade, some subtasks run on nodes that convert nothing and record no layout.
func TestTheLowestLayoutIsRestored(t *testing.T) {
	for _, tt := range []struct{ first, second, want int }{{1, 1, 1}, {1, 0, 0}, {0, 1, 0}} {
		parts := partsOf("op", map[dataflow.OperatorID]dataflow.OpState{"op": {Layout: tt.first}},
			map[dataflow.OperatorID]dataflow.OpState{"op": {Layout: tt.second}})
		c, err := subtask.Restore(restorePlan(t, 3), dataflow.SubtaskID{Chain: "op"}, parts)
		if err != nil || c.Ops[0].Layout != tt.want {
			t.Errorf("%+v: got %d, %v", tt, c.Ops[0].Layout, err)
		}
	}
}

// An operator that is handed over converts the key groups that arrive from such a node.
func TestArrivingKeysAreConverted(t *testing.T) {
	w := &moveWorld{t: t, counts: map[int64]int{}}
	var old [2]*bench
	for i, use := range []func(){func() { w.useNewLayout() }, w.useOldLayout} {
		use()
		old[i] = w.subtask(4*i, 4*i+4, 1, nil)
		w.give(old[i], 0, 4*i, 4*i+4)
		old[i].give(0, channel.Item{Kind: channel.Barrier, Epoch: 1, Moves: true})
		old[i].run(0)
	}
	w.useNewLayout()
	next := w.subtask(2, 6, 1, &subtask.Awaited{HandedOver: old[0].passage.HandedOver})
	w.give(next, 0, 2, 6)
	next.run(0)
	w.want(2, 4, 2)
	w.arrive(next, 2, 6, old)
	w.give(next, 0, 2, 6)
	next.run(0)
	w.want(2, 6, 3)
}
