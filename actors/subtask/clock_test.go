package subtask_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A quietReader has one split that gives no rows, and says of it what the test wants.
type quietReader struct {
	spi.Reader
	supply spi.Supply
	awaits string
	rows   int // that the next Poll gives
}

func (*quietReader) Splits() ([]string, int) { return []string{"0"}, 1 }
func (*quietReader) Ended() bool             { return false }
func (*quietReader) Lag() int64              { return -1 }
func (r *quietReader) Awaits() string        { return r.awaits }

func (r *quietReader) Supply(to []spi.Supply) []spi.Supply { return append(to, r.supply) }

func (r *quietReader) Poll(b spi.Batch, most int, _ *[]spi.Rejected) (split, n int, err error) {
	n = min(most, r.rows)
	r.rows -= n
	if n > 0 {
		b.Extend(n)
	}
	return 0, n, nil
}

// The watermark follows the clock only after the source has been known to be caught up for the whole delay.
func TestFollowClock(t *testing.T) {
	const second, delay, lag = 1_000_000, 10, 2
	for _, tt := range []struct {
		name    string
		reader  quietReader
		step    int64 // from turn to turn
		follows bool
	}{
		{"caught up", quietReader{supply: spi.Dry}, second, true},
		{"all files are read", quietReader{supply: spi.Over}, second, true},
		{"backlog", quietReader{supply: spi.Waiting}, second, false},
		{"disconnected", quietReader{supply: spi.Dry, awaits: "the broker does not answer"}, second, false},
		{"backpressured", quietReader{supply: spi.Dry, rows: 4}, second, false},
		{"suspended", quietReader{supply: spi.Dry}, 60 * second, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			job, err := stream.Build(nil, func(g *stream.Graph) error {
				rule := stream.RecordTime[int64](lag * time.Second).FollowClock(delay * time.Second)
				stream.Discard(stream.Read(g, "rows", gen.Sequence(0, func(i int64) int64 { return i }), rule), "out")
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			source, err := job.NewSource("rows")
			if err != nil {
				t.Fatal(err)
			}
			b := newBench(t, 0, nil, func(c *subtask.Config) {
				c.Ops[0].Source, c.Ops[0].Reader, c.Ops[0].Marks = source, &tt.reader, map[string]int64{"0": 5}
				c.Window = channel.Window{Rows: 4, Bytes: 1 << 20}
			})
			b.now = 1000 * second // long after the restored watermark
			run := func(turns int, step int64) int64 {
				for range turns {
					b.now += step
					b.m.Turn(b.now, func() bool { return true })
					b.m.Turn(b.now, func() bool { return true })
				}
				return b.m.Stats().Ops[0].Watermark
			}
			if wm := run(delay, tt.step); wm != 5 {
				t.Fatalf("within the delay after a restore the watermark is %d, want 5", wm)
			}
			got, want := run(20, tt.step), int64(5)
			if tt.follows {
				want = b.now - (delay+lag)*second - 1
			}
			if got != want {
				t.Fatalf("the watermark is %d, want %d", got, want)
			}
			if tt.follows || tt.name == "backpressured" {
				return
			}
			tt.reader.supply, tt.reader.awaits = spi.Dry, ""
			if wm := run(delay-1, second); wm != 5 {
				t.Fatalf("within the delay after the recovery the watermark is %d, want 5", wm)
			}
			if wm := run(1, second); wm != b.now-(delay+lag)*second-1 {
				t.Fatalf("after the recovery the watermark is %d at %d", wm, b.now)
			}
		})
	}
}

// An eggTimer rings a second after its row.
type eggTimer struct{ Set bool }

func (*eggTimer) Receive(ctx stream.Context[int64], _ int64) {
	ctx.SetProcessingTimer("ring", ctx.ProcessingTime().Add(time.Second))
}

func (*eggTimer) OnProcessingTimer(ctx stream.Context[int64], _ string, _ time.Time) { ctx.Emit(1) }

// A subtask asks for a turn when its next processing-time timer is due, and fires it without any input.
func TestProcessingTimerWakes(t *testing.T) {
	build := func(rows stream.Keyed[int64, int64]) stream.Stream[int64] {
		return stream.Actors(rows, "op", func() *eggTimer { return new(eggTimer) })
	}
	r := runnerOf(t, build)
	b := newBench(t, 1, r, func(c *subtask.Config) { c.Ops[0].State = statesOf(t, build) })
	row := r.NewBatch(0, 1)
	row.Extend(1)
	row.Head().Watermark = dataflow.MinTime
	b.give(0, channel.Item{Kind: channel.Rows, Batch: row})
	wake := fmt.Sprint("wake at ", b.now+1_000_000)
	b.turn(0, 100, wake)
	b.turn(999_999, 100, wake)
	b.m.Turn(b.now+1, func() bool { return true })
	if !slices.Equal(b.said, []string{"0: 1 rows"}) {
		t.Errorf("when the timer was due it did %q, want one row", b.said)
	}
}
