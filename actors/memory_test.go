package actors_test

import (
	"context"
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
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

var kibibyte = strings.Repeat("x", 1<<10)

// A hoarder keeps 1 KiB for each row.
type hoarder struct{ Rows []string }

func (h *hoarder) Receive(stream.Context[fake.Row], fake.Row) { h.Rows = append(h.Rows, kibibyte) }

// A filer keeps its rows in state that can spill, and reads all of them for the last.
type filer struct {
	Rows int64

	all *stream.MapState[int64, string] `state:"-"`
}

const hoardedRows = 8192

func (f *filer) Receive(ctx stream.Context[fake.Row], _ fake.Row) {
	f.all.Put(ctx, f.Rows, kibibyte)
	if f.Rows++; f.Rows == hoardedRows {
		for i := range f.Rows {
			f.all.Get(ctx, i)
		}
	}
}

// A hastyClock ends each turn after one piece of work, so the number of turns does not depend on the machine.
type hastyClock struct {
	*clock.Fake
	readings atomic.Int64
}

func (c *hastyClock) Monotonic() time.Duration {
	return time.Duration(c.readings.Add(1)) * time.Millisecond
}

// A job fails at its limit only for memory that cannot spill. With a higher limit, the same job gets through.
func TestMemoryLimit(t *testing.T) {
	type rows = stream.Stream[fake.Row]
	hoard := func(key func(fake.Row) uint64) func(rows) rows {
		return func(in rows) rows {
			return stream.Actors(stream.KeyBy(in, key), "big", func() *hoarder { return &hoarder{} })
		}
	}
	for _, tt := range []struct {
		name, fails string
		budget      int64
		build       func(rows) rows
	}{
		{"one hot key among many", "the rows of one key", 64 << 20,
			hoard(func(r fake.Row) uint64 {
				if r.Key < 1000 {
					return r.Key
				}
				return 777
			})},
		{"many growing keys", "", 4 << 20, hoard(func(r fake.Row) uint64 { return r.Key % 64 })},
		{"one call reads all state", "state that it uses at once", 512 << 10, func(in rows) rows {
			all, keyed := stream.NewMap[int64, string]("all"), stream.KeyBy(in, func(fake.Row) bool { return true })
			return stream.Actors(keyed, "big", func() *filer { return &filer{all: all} }, all)
		}},
		{"a large result", "the rows that it makes", 1 << 20, func(in rows) rows {
			return stream.Process(in, "big", func(out stream.Emitter[fake.Row], r fake.Row) { out.Reserve(int64(r.Key) << 10) })
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, files := runWithin(t, 6<<20, tt.budget, tt.build)
			if (got == "") != (tt.fails == "") || !strings.Contains(got, tt.fails) ||
				got != "" && !strings.Contains(got, `"big"`) {
				t.Errorf("the job ended with %q, want %q", got, tt.fails)
			}
			if tt.fails == "" && files == 0 {
				t.Error("nothing was spilled")
			}
			if got, _ := runWithin(t, 1<<30, tt.budget, tt.build); got != "" {
				t.Errorf("with enough memory: %s", got)
			}
		})
	}
}

type countingStore struct {
	actors.Store
	files *atomic.Int64
}

func (s countingStore) WriteEpoch(ctx context.Context, e dataflow.Epoch, n int,
	f []spi.Frozen) ([]dataflow.FileRef, error) {
	s.files.Add(1)
	return s.Store.WriteEpoch(ctx, e, n, f)
}

// runWithin runs a job until it has failed or its operator "big" has taken all rows.
func runWithin(t *testing.T, limit, budget int64,
	build func(stream.Stream[fake.Row]) stream.Stream[fake.Row]) (failure string, spilled int64) {
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		row := func(i int64) fake.Row { return fake.Row{Key: uint64(i)} }
		in := stream.Read(g, "rows", gen.Sequence(hoardedRows, row, gen.Splits(1)))
		stream.Write(build(in), "out", stream.Sink{Kind: "out"})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c := &hastyClock{Fake: clock.NewFake(time.Time{})}
	rt := actors.New(actors.RuntimeOptions{Clock: c})
	defer rt.Close()
	var failed atomic.Bool
	var files atomic.Int64
	account := jobmem.NewPool(jobmem.Limits{Process: limit}, "").Open(func(error) { failed.Store(true) })
	s := setupOf(t, job, 1, c.Fake, &fake.Table{}, &fake.World{})
	tune := s.tune
	s.tune = func(o *actors.Options) {
		tune(o)
		open := o.OpenStore
		o.Memory, o.MemoryBudget = account, func() int64 { return budget }
		o.OpenStore = func(ctx context.Context, id dataflow.SubtaskID, parts []dataflow.Part) (actors.Store, error) {
			store, err := open(ctx, id, parts)
			return countingStore{store, &files}, err
		}
	}
	b := s.start(t, rt, 1, 0, nil)
	testenv.Eventually(t, "the last row", func() bool {
		return failed.Load() || slices.ContainsFunc(b.a.Snapshot(), func(s actors.SubtaskStats) bool {
			done := func(o actors.OperatorStats) bool { return o.Operator == "big" && o.RowsIn == hoardedRows }
			return slices.ContainsFunc(s.Operators, done)
		})
	})
	if failed.Load() {
		failure = b.failure()
	}
	if err := b.a.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := account.Operator("big", 0).Bytes(); !failed.Load() && left != 0 {
		t.Errorf("%d bytes are still counted", left)
	}
	return failure, files.Load()
}
