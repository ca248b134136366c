package actors_test

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

type hashedRow struct {
	hash uint32
	fake.Row
}

// A memorySorter is a stream.RowSorter that can be used again.
type memorySorter struct {
	rows   []hashedRow
	sorted bool
	added  atomic.Int64
}

func (s *memorySorter) Add(_ int, hashes []uint32, rows []fake.Row) (bool, error) {
	for i, r := range rows {
		s.rows = append(s.rows, hashedRow{hashes[i], r})
	}
	s.added.Add(int64(len(rows)))
	return false, nil
}

func (s *memorySorter) Next() (_ int, rows []fake.Row, _ error) {
	if !s.sorted {
		slices.SortStableFunc(s.rows, func(a, b hashedRow) int { return cmp.Compare(a.hash, b.hash) })
	}
	for _, r := range s.rows[:min(len(s.rows), 1000)] {
		rows = append(rows, r.Row)
	}
	s.rows, s.sorted = s.rows[len(rows):], true
	return 0, rows, nil
}

func (*memorySorter) Bytes() int64 { return 0 }
func (s *memorySorter) Close()     { s.rows, s.sorted = nil, false }

type rowCount struct{ Rows int64 }

type countKeys = stream.Keys[rowCount, fake.Row]

// A sequencer emits the rows whose value is the number of earlier rows of their key.
type sequencer struct {
	t      *testing.T
	sorter *memorySorter
}

func (sequencer) Process(keys countKeys, _ int, rows []fake.Row) error {
	for i, r := range rows {
		if s := keys.Change(i); s.Rows == r.Val {
			s.Rows++
			keys.Emit(r)
		}
	}
	return nil
}

func (sequencer) Full() bool              { return false }
func (sequencer) Release(countKeys) error { return nil }
func (sequencer) Expire(countKeys)        {}

func (s sequencer) Barrier() {
	if n := len(s.sorter.rows); n > 0 {
		s.t.Errorf("a barrier has overtaken %d deferred rows", n)
	}
}

type loadCounter struct {
	actors.Store
	keys *atomic.Int64
}

func (s loadCounter) Load(probes []uint64, keys [][]byte, got func(int, []byte) error) error {
	s.keys.Add(int64(len(keys)))
	return s.Store.Load(probes, keys, got)
}

// The keys take turns, so that each row would have to load its state if it were not deferred.
func TestRowsAreDeferredOnlyWhileStateSpills(t *testing.T) {
	const rows, keys, small = 60_000, 2000, 16 << 10
	for _, budget := range []int64{small, 1 << 30} {
		sorter := new(memorySorter)
		job, err := stream.Build(nil, func(g *stream.Graph) error {
			row := func(i int64) fake.Row { return fake.Row{Key: uint64(i % keys), Val: i / keys} }
			in := stream.Read(g, "rows", gen.Sequence(rows, row, gen.Splits(1)))
			out := stream.ProcessKeyed("count", stream.KeyedSpec[rowCount, fake.Row, fake.Row]{
				New:       func() stream.KeyedProcessor[rowCount, fake.Row, fake.Row] { return sequencer{t, sorter} },
				NewSorter: func(string) stream.RowSorter[fake.Row] { return sorter },
			}, stream.KeyBy(in, func(r fake.Row) uint64 { return r.Key }))
			stream.Write(stream.Rebalance(out), "out", stream.Sink{Kind: "out"})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		c, table := clock.NewFake(time.Time{}), &fake.Table{}
		rt := actors.New(actors.RuntimeOptions{Clock: c})
		defer rt.Close()
		var loads atomic.Int64
		s := setupOf(t, job, 1, c, table, &fake.World{})
		tune := s.tune
		s.tune = func(o *actors.Options) {
			tune(o)
			open := o.OpenStore
			o.MemoryBudget = func() int64 { return budget }
			o.OpenStore = func(ctx context.Context, id dataflow.SubtaskID, parts []dataflow.Part) (actors.Store, error) {
				store, err := open(ctx, id, parts)
				return loadCounter{store, &loads}, err
			}
		}
		b := s.start(t, rt, 1, 0, nil)
		testenv.Eventually(t, "a deferred row", func() bool { return budget > small || sorter.added.Load() > 0 })
		b.a.Trigger(1)
		b.wait("the first epoch", func() bool { return b.finished == 1 })
		b.wait("the end of the source", func() bool { return b.ended[dataflow.SubtaskID{Chain: "rows"}] })
		b.a.Trigger(2)
		b.wait("the second epoch", func() bool { return b.finished == 2 })
		if err := b.a.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if table.Len() != rows || loads.Load() > rows/3 || budget > small && sorter.added.Load() > 0 {
			t.Errorf("budget %d: %d of %d rows came in order, %d were deferred, and %d keys were loaded",
				budget, table.Len(), rows, sorter.added.Load(), loads.Load())
		}
	}
}
