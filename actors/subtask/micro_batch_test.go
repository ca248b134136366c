package subtask_test

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A growing reader has read some rows of an input that gets more.
type growing struct {
	lagging
	read, goal int64
}

func (r *growing) PastBacklog() bool { return r.read >= r.goal }
func (r *growing) RenewBacklog()     { r.goal = r.read + r.lag }

// behindLog notes what the barriers that a subtask sends say of the backlog.
type behindLog struct {
	subtask.Effects
	all []uint32
}

func (l *behindLog) Send(_ int, it channel.Item) {
	if it.Kind == channel.Barrier {
		l.all = append(l.all, it.Behind)
	}
}

// Epochs are drained even if the source never runs out of rows. The barriers of other jobs say nothing of it.
func TestBarriersTellOfTheBacklog(t *testing.T) {
	for microBatches, want := range map[bool][]uint32{true: {1, 2, 3, 2, 0, 1}, false: make([]uint32, 6)} {
		inner, err := (&fake.Gen{Splits: 1, Rows: -1, Keys: 3}).Open(t.Context(), spi.Env{Parallelism: 1}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		r, sent := &growing{lagging: lagging{inner, 10}, goal: 10}, &behindLog{}
		b := newBench(t, 0, nil, func(c *subtask.Config) {
			c.Ops[0].Source, c.Ops[0].Reader = &fake.Stamper{}, r
			c.MicroBatches, c.Effects, sent.Effects = microBatches, sent, c.Effects
		})
		for i, at := range []struct{ read, end int64 }{{5, 10}, {10, 20}, {15, 30}, {20, 40}, {40, 40}, {41, 50}} {
			r.read, r.lag = at.read, at.end-at.read
			b.m.Trigger(dataflow.Epoch(i + 1))
			b.m.Turn(b.now, func() bool { return true })
		}
		if !slices.Equal(sent.all, want) {
			t.Errorf("micro-batches %t: the barriers are %v behind, want %v", microBatches, sent.all, want)
		}
	}
}
