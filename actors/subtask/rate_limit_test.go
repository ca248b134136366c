package subtask_test

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/connectors/gen"
	gendriver "github.com/weirstream/weir/connectors/gen/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A source gives no more rows in any time than its rate allows, and not less over a long
// one, whenever its turns come; barriers and event time pass in every turn.
func TestRate(t *testing.T) {
	const second = 1_000_000
	for _, tt := range []struct {
		rate        float64
		parallelism int
	}{{0.5, 1}, {3, 4}, {1000, 1}, {1000, 4}, {200_000, 4}} {
		job, err := stream.Build(nil, func(g *stream.Graph) error {
			rows := gen.Sequence(gen.Forever, func(i int64) int64 { return i }, gen.Splits(tt.parallelism)).Rate(tt.rate)
			stream.Discard(stream.Read(g, "rows", rows, stream.EventTime(func(i int64) time.Time { return time.UnixMicro(i) }, 0)), "out")
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		source, err := job.NewSource("rows")
		if err != nil {
			t.Fatal(err)
		}
		reader, err := gendriver.Source{}.Open(t.Context(), spi.Env{Parallelism: tt.parallelism, Now: func() int64 { return 0 }, Connector: *job.Graph().Operators[0].Connector}, nil, source)
		if err != nil {
			t.Fatal(err)
		}
		b := newBench(t, 0, nil, func(c *subtask.Config) {
			c.Ops[0].Runner, c.Ops[0].Source, c.Ops[0].Reader, c.Ops[0].Parallelism = nil, source, reader, tt.parallelism
			c.Window = channel.Window{Rows: math.MaxInt32, Bytes: math.MaxInt64 / 2}
		})
		rnd := rand.New(rand.NewPCG(1, 2))
		part := tt.rate / float64(tt.parallelism) / second
		start, read := b.now, func() int64 { return b.m.Stats().Ops[0].RowsOut }
		type point struct{ at, rows int64 }
		was := point{start, 0}
		for epoch := dataflow.Epoch(1); b.now < start+20*second; epoch++ {
			b.now += 1 + rnd.Int64N(60_000)
			b.m.Trigger(epoch)
			b.m.Turn(b.now, func() bool { return true })
			if len(b.acks) != int(epoch) {
				t.Fatalf("rate %v: epoch %d was not passed on: %q", tt.rate, epoch, b.said)
			}
			b.said = nil
			if most := part*float64(b.now-was.at+100_000) + 1; float64(read()-was.rows) > most {
				t.Fatalf("rate %v over %d: %d rows in %d µs, want at most %v", tt.rate, tt.parallelism, read()-was.rows, b.now-was.at, most)
			}
			if rnd.IntN(10) == 0 {
				was = point{b.now, read()}
			}
		}
		want := part * float64(b.now-start)
		if got := float64(read()); got < want*0.99-1 || got > want+2 {
			t.Errorf("rate %v over %d subtasks: one gave %v rows in 20 s, want %v", tt.rate, tt.parallelism, got, want)
		}
	}
}
