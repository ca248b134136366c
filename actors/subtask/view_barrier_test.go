package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
)

// On its way to a view, a barrier follows all timers that are due, and their watermark.
func TestBarrierOfAViewAwaitsTimers(t *testing.T) {
	b := newBench(t, 1, &fake.Counter{Every: 100}, func(c *subtask.Config) {
		c.Window, c.FeedsView = channel.Window{Rows: 1, Bytes: 1 << 20}, true
	})
	b.give(0, rows(10, 11, 12))
	b.turn(0, 9)
	b.give(0, mark(100))
	b.turn(0, 9, "0: 1 rows")
	b.give(0, barrier(1))
	b.give(0, mark(101))
	b.turn(0, 9)
	b.m.Credit(0, channel.Credit{Rows: 5, Bytes: 1000, Timer: dataflow.MaxTime})
	b.turn(0, 9, "0: 2 rows", "0: barrier 1", "write 1.0", "wake at 1005000")
	b.write()
	b.expect("ack 1 files 1 commits 0 finished false")
	if got := b.acks[0].Operators["op"].Watermark; got != 100 {
		t.Errorf("the part holds watermark %d, want 100", got)
	}
	b.give(0, barrier(2))
	b.turn(0, 9, "0: watermark 101", "0: barrier 2", "ack 2 files 1 commits 0 finished false")
}

// Those timers may change more state than fits into memory.
func TestSpillWhileABarrierAwaitsTimers(t *testing.T) {
	r := &swelling{Counter: fake.Counter{Every: 100}}
	b := newBench(t, 1, r, func(c *subtask.Config) {
		c.Window, c.FeedsView, c.MemoryBudget = channel.Window{Rows: 1, Bytes: 1 << 20}, true, 1<<20
	})
	b.give(0, rows(10, 11, 12))
	b.turn(0, 9)
	b.give(0, mark(100))
	b.turn(0, 9, "0: 1 rows")
	b.give(0, barrier(1))
	b.turn(0, 9)
	r.dirty = 1 << 20
	b.turn(0, 9, "write 1.0")
	r.dirty = 0
	b.write()
	b.m.Credit(0, channel.Credit{Rows: 5, Bytes: 1000, Timer: dataflow.MaxTime})
	b.turn(0, 9, "0: 2 rows", "0: barrier 1", "write 1.1")
}

// swelling has as much changed state as the test says.
type swelling struct {
	fake.Counter
	dirty int64
}

func (s *swelling) Memory() (total, dirty int64) { return s.dirty, s.dirty }
