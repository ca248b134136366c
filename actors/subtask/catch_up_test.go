package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A lagging reader has a backlog, but gives no rows.
type lagging struct {
	spi.Reader
	lag int64
}

func (r *lagging) Lag() int64                                           { return r.lag }
func (*lagging) Poll(spi.Batch, int, *[]spi.Rejected) (int, int, error) { return 0, 0, nil }

func TestBarrierWaitsForTheFirstBacklog(t *testing.T) {
	for _, tt := range []struct {
		name         string
		lag, seconds int64
		acks         int
	}{{"behind", 1, 59, 0}, {"caught up", 0, 1, 1}, {"behind for too long", 1, 60, 1}} {
		inner, err := (&fake.Gen{Splits: 1, Rows: -1, Keys: 3}).Open(t.Context(), spi.Env{Parallelism: 1}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		r := &lagging{inner, 1}
		b := newBench(t, 0, nil, func(c *subtask.Config) {
			op := &c.Ops[0]
			op.Runner, op.Source, op.Reader = nil, &fake.Stamper{}, r
			op.CatchUp, op.Watchers = true, []dataflow.OperatorID{"view"}
		})
		b.m.Trigger(1)
		b.m.Turn(b.now, func() bool { return true })
		r.lag = tt.lag
		b.m.Turn(b.now+tt.seconds*1e6, func() bool { return true })
		if len(b.acks) != tt.acks {
			t.Errorf("%s: got %d acknowledgements, want %d", tt.name, len(b.acks), tt.acks)
		}
	}
}
