package subtask_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// An alarm is an actor that waits for one timer.
type alarm struct {
	Set   bool
	fired *int `state:"-"`
}

func (a *alarm) Receive(ctx stream.Context[int64], _ int64) {
	a.Set = true
	ctx.SetTimer("ring", ctx.Time().Add(time.Millisecond/2))
}

func (a *alarm) OnTimer(ctx stream.Context[int64], _ string, _ time.Time) {
	*a.fired++
	ctx.Clear()
}

// Of a million timers that are due at once, or as many windows, hardly any fire between the
// arrival of a barrier and its way on, although rows stand before it.
func TestBarrierPassesAMillionTimers(t *testing.T) {
	const passed, batch = 2000, 1000
	fired := 0
	for name, build := range map[string]func(rows stream.Keyed[int64, int64]) stream.Stream[int64]{
		"timers": func(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
			return stream.Actors(rows, "op", func() *alarm { return &alarm{fired: &fired} })
		},
		"windows": func(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
			return stream.Windowed(rows, "op", stream.Tumbling(time.Millisecond), func(n *int64, _ int64) { *n++ }, func(n *int64, m int64) { *n += m },
				func(_ stream.Pane[int64], n int64) int64 { fired++; return n })
		},
		"sessions": func(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
			return stream.Windowed(rows, "op", stream.Session(time.Millisecond/2), func(n *int64, _ int64) { *n++ }, func(n *int64, m int64) { *n += m },
				func(_ stream.Pane[int64], n int64) int64 { fired++; return n })
		},
	} {
		t.Run(name, func(t *testing.T) {
			due := 100_000
			if name == "timers" {
				due = 1_000_000
			}
			fired = 0
			b := newBench(t, 1, runnerOf(t, build), func(c *subtask.Config) {
				c.Ops[0].State = statesOf(t, build)
				c.Window, c.MemoryBudget = channel.Window{Rows: 1 << 30, Bytes: 1 << 40}, 1<<40
			})
			router, err := jobOf(t, build).NewRouter(0)
			if err != nil {
				t.Fatal(err)
			}
			source, err := jobOf(t, build).NewSource("rows")
			if err != nil {
				t.Fatal(err)
			}
			give := func(from, at int64) {
				rows, out := source.NewBatch(batch), router.NewBatch(batch)
				if err := source.Generate(rows, 0, 1, from, batch); err != nil {
					t.Fatal(err)
				}
				if n := router.Route(rows, 0, make([]int32, 8), []int{batch}, []spi.Batch{out}); n != batch {
					t.Fatalf("%d of %d rows were routed", n, batch)
				}
				for i := range out.Head().Times {
					out.Head().Times[i] = at
				}
				out.Head().Watermark = dataflow.MinTime
				b.give(0, channel.Item{Kind: channel.Rows, Batch: out})
			}
			for from := int64(0); from < int64(due); from += batch {
				give(from, 100)
			}
			b.m.Turn(b.now, func() bool { return true })
			b.said = nil
			b.give(0, mark(1_000_000))
			for fired < due/2 {
				b.m.Turn(b.now, func() bool { return false })
			}
			b.said = nil
			before := fired
			give(int64(due)-batch, 2_000_000)
			b.give(0, mark(2_000_000))
			b.give(0, barrier(1))
			for len(b.said) == 0 || b.said[len(b.said)-1] != "write 1.0" {
				b.m.Turn(b.now, func() bool { return false })
			}
			if n := fired - before; n > passed || fired == due {
				t.Errorf("%d of %d fired before the barrier went on, want at most %d", n, due, passed)
			}
		})
	}
}

func jobOf(t *testing.T, build func(stream.Keyed[int64, int64]) stream.Stream[int64]) spi.Job {
	t.Helper()
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		rows := stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }), stream.RecordTime[int64](0))
		stream.Discard(build(stream.KeyBy(rows, func(i int64) int64 { return i })), "out")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return job
}

func runnerOf(t *testing.T, build func(stream.Keyed[int64, int64]) stream.Stream[int64]) spi.Runner {
	t.Helper()
	r, err := jobOf(t, build).NewRunner("op")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func statesOf(t *testing.T, build func(stream.Keyed[int64, int64]) stream.Stream[int64]) func(string) (dataflow.StateID, spi.Codec, spi.Codec, error) {
	return statesIn(t, jobOf(t, build).States("op"))
}

func statesIn(t *testing.T, states []spi.StateType) func(string) (dataflow.StateID, spi.Codec, spi.Codec, error) {
	return func(name string) (id dataflow.StateID, key, value spi.Codec, err error) {
		for i, s := range states {
			if s.Name == name {
				if s.Value != nil {
					value, _, err = codec.NewStateCodec(s.Value, nil)
				}
				return dataflow.StateID(i + 1), nil, value, err
			}
		}
		t.Errorf("there is no state %q", name)
		return 0, nil, nil, nil
	}
}
