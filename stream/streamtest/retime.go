package streamtest

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// retime returns the watermark that a retimer makes of its inputs, which hold time at wm or else are idle.
// changed tells that its own idleness did.
func (t *task) retime(r spi.Retimer, wm int64, held bool) (own int64, changed bool) {
	in := spi.EventTime{Low: wm, High: dataflow.MinTime, Idle: !held}
	if !held {
		in.Low = dataflow.MinTime
		for _, c := range t.in {
			for _, s := range c.by.behind {
				if !s.ended {
					in.High = max(in.High, s.high)
				}
			}
		}
	}
	now := r.Retime(in, spi.Dry)
	if now.Ahead > 0 {
		t.Count(spi.FutureRecords, now.Ahead)
	}
	changed = now.Idle != t.idle || now.High != t.high
	t.idle, t.high = now.Idle, now.High
	return min(now.Low, dataflow.MaxTime-1), changed
}

// tick fires the processing-time timers that are due, and reports whether there may have been any.
func (t *task) tick() bool {
	r, ok := t.runner.(spi.Ticker)
	if !ok || t.ended || r.NextTick() > t.h.now {
		return false
	}
	t.until("tick", func() (bool, error) { return r.Tick(t.h.o.budget()) })
	return true
}

// Clock implements spi.ClockHost.
func (t *task) Clock() int64 { return t.h.now - t.h.now%1000 }

// advanceClock lets a clocked operator emit what is due. The harness moves that clock without a checkpoint.
func (t *task) advanceClock() {
	r, ok := t.runner.(spi.Clocked)
	if !ok || t.ended {
		return
	}
	if due, err := r.DueAt(t.Clock()); err != nil {
		t.fail("clock", err)
	} else if due {
		t.until("clock", func() (bool, error) { return r.AdvanceClock(t.h.o.budget()) })
	}
}

// unbound lets rows move time however far ahead of the made-up clock they are.
func unbound(sourceOrRunner any) {
	if s, ok := sourceOrRunner.(interface{ Unbounded() }); ok {
		s.Unbounded()
	}
}
