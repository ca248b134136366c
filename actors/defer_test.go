package actors_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	"github.com/weirstream/weir/stream/spi"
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

// A sequencer passes rows on, and fails unless the value of each is the number of earlier rows of its key.
type sequencer struct {
	t      *testing.T
	sorter *memorySorter
}

func (sequencer) Process(keys countKeys, _ int, rows []fake.Row) error {
	for i, r := range rows {
		if s := keys.Change(i); s.Rows == r.Val {
			s.Rows++
			keys.Emit(r)
		} else {
			return fmt.Errorf("row %d of key %d comes after %d rows", r.Val, r.Key, s.Rows)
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

const sequencedKeys = 2000

// In a sequencingJob, the keys take turns, so that each row would have to load its state if it were not deferred.
func sequencingJob(t *testing.T, rows, keys int64, sorter *memorySorter,
	newSorter func(string) stream.RowSorter[fake.Row]) spi.Job {
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		row := func(i int64) fake.Row { return fake.Row{Key: uint64(i % keys), Val: i / keys} }
		in := stream.Read(g, "rows", gen.Sequence(rows, row, gen.Splits(1)))
		out := stream.ProcessKeyed("count", stream.KeyedSpec[rowCount, fake.Row, fake.Row]{
			New:       func() stream.KeyedProcessor[rowCount, fake.Row, fake.Row] { return sequencer{t, sorter} },
			NewSorter: newSorter,
		}, stream.KeyBy(in, func(r fake.Row) uint64 { return r.Key }))
		stream.Write(stream.Rebalance(out), "out", stream.Sink{Kind: "out"})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func TestRowsAreDeferredOnlyWhileStateSpillsOrGrows(t *testing.T) {
	for _, tt := range []struct {
		rows, keys, budget int64
		defers             bool
	}{
		{60_000, sequencedKeys, 16 << 10, true},
		{60_000, sequencedKeys, 1 << 30, false},
		{200_000, 100_000, 1 << 30, true},
	} {
		rows, budget, sorter := tt.rows, tt.budget, new(memorySorter)
		job := sequencingJob(t, rows, tt.keys, sorter, func(string) stream.RowSorter[fake.Row] { return sorter })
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
		testenv.Eventually(t, "a deferred row", func() bool { return !tt.defers || sorter.added.Load() > 0 })
		b.a.Trigger(1)
		b.wait("the first epoch", func() bool { return b.finished == 1 })
		b.wait("the end of the source", func() bool { return b.ended[dataflow.SubtaskID{Chain: "rows"}] })
		b.a.Trigger(2)
		b.wait("the second epoch", func() bool { return b.finished == 2 })
		if err := b.a.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if int64(table.Len()) != rows || loads.Load() > rows/3 || !tt.defers && sorter.added.Load() > 0 {
			t.Errorf("budget %d: %d of %d rows came in order, %d were deferred, and %d keys were loaded",
				budget, table.Len(), rows, sorter.added.Load(), loads.Load())
		}
	}
}

// A breakingSorter is soon full, and can fail its attempt while it has rows.
type breakingSorter struct {
	memorySorter
	used, broken *atomic.Bool
	inPass       bool // it fails after it has returned some rows, and otherwise before
}

var errBrokenSorter = errors.New("the sorter is broken")

func (s *breakingSorter) Add(input int, hashes []uint32, rows []fake.Row) (bool, error) {
	s.used.Store(true)
	if s.broken.Load() && !s.inPass && len(s.rows) > 0 {
		return false, errBrokenSorter
	}
	_, err := s.memorySorter.Add(input, hashes, rows)
	return len(s.rows) >= 4000, err
}

func (s *breakingSorter) Next() (int, []fake.Row, error) {
	if s.broken.Load() && s.inPass && len(s.rows) > 0 && len(s.rows) < int(s.added.Load())/2 {
		return 0, nil, errBrokenSorter
	}
	return s.memorySorter.Next()
}

// Each attempt takes a checkpoint, and dies with deferred rows. The next one has another parallelism.
func TestDeferredRowsCountOnceAcrossFailures(t *testing.T) {
	c, table, world := clock.NewFake(time.Time{}), &fake.Table{}, &fake.World{}
	rt := actors.New(actors.RuntimeOptions{Clock: c})
	defer rt.Close()
	var from *actors.Restored
	for i, parallelism := range []int{1, 2, 1} {
		var used, broken atomic.Bool
		job := sequencingJob(t, 1<<40, sequencedKeys, new(memorySorter), func(string) stream.RowSorter[fake.Row] {
			return &breakingSorter{used: &used, broken: &broken, inPass: i == 0}
		})
		s := setupOf(t, job, parallelism, c, table, world)
		tune := s.tune
		s.tune = func(o *actors.Options) {
			tune(o)
			o.MemoryBudget = func() int64 { return 16 << 10 }
		}
		before, epoch := table.Len(), dataflow.Epoch(2*i+1)
		b := s.start(t, rt, dataflow.Attempt(i+1), epoch-1, from)
		testenv.Eventually(t, "a deferred row", used.Load)
		b.a.Trigger(epoch)
		b.wait("the epoch", func() bool { return b.finished == epoch })
		broken.Store(true)
		if failure := b.failure(); !strings.Contains(failure, errBrokenSorter.Error()) {
			t.Fatal(failure)
		}
		if err := b.a.Stop(t.Context()); err != nil || table.Len() <= before {
			t.Fatalf("attempt %d has committed %d rows: %v", i+1, table.Len()-before, err)
		}
		from = b.manifest
	}
	rows, _ := table.Rows()
	seen := make([]bool, len(rows))
	for _, r := range rows {
		n := int(r.Val)*sequencedKeys + int(r.Key)
		if n >= len(seen) || seen[n] {
			t.Fatalf("row %d of %d is there twice, or an earlier one is lost", n, len(rows))
		}
		seen[n] = true
	}
}
