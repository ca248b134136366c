package subtask_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// An alarmClock emits a row when the job's clock reaches each of some times.
type alarmClock struct {
	fake.Each
	host  spi.Host
	times []int64
}

func (a *alarmClock) Open(h spi.Host, extra []byte) error {
	a.host = h
	return a.Each.Open(h, extra)
}

func (a *alarmClock) DueAt(at int64) (bool, error) { return len(a.times) > 0 && a.times[0] <= at, nil }

func (a *alarmClock) AdvanceClock(int) (bool, error) {
	due, err := a.DueAt(a.host.(spi.ClockHost).Clock())
	if due {
		a.times = a.times[1:]
		a.host.Send(0, rows(1).Batch)
	}
	return !due, err
}

// The clock moves at barriers and never back, asks for them only when a row is due, and keeps its subtask alive until
// a final value is complete.
func TestJobClock(t *testing.T) {
	changed := false
	b := newBench(t, 1, &alarmClock{Each: fake.Each{F: pass}, times: []int64{10, 20, 50}}, func(c *subtask.Config) {
		c.Clocked, c.Probed = true, func(_ control.ProbeID, c bool) { changed = c }
	})
	expect := func(want dataflow.Clock, sent ...string) {
		t.Helper()
		b.rest()
		b.said = slices.DeleteFunc(b.said, func(s string) bool {
			return !strings.HasPrefix(s, "0: ") || strings.Contains(s, "watermark") || strings.Contains(s, "idle")
		})
		b.expect(sent...)
		if got := b.acks[len(b.acks)-1].Clock; got != want {
			t.Fatalf("the part has the clock %v, want %v", got, want)
		}
	}
	probe := func(since dataflow.Epoch, c dataflow.Clock, want bool) {
		t.Helper()
		b.m.ProbeClock(c)
		if b.m.Probe(control.ProbeID{Since: since, Seq: 1}, true); changed != want {
			t.Fatalf("at %v it asks for a checkpoint: %v", c, changed)
		}
	}
	trigger := func(e dataflow.Epoch, c dataflow.Clock) {
		b.m.OrderClock(e, c)
		b.m.Trigger(e)
	}
	at := func(micros int64) dataflow.Clock { return dataflow.Clock{Micros: micros} }

	b.give(0, channel.Item{Kind: channel.Barrier, Epoch: 1, Clock: at(20)})
	expect(at(20), "0: 2 rows", "0: barrier 1")
	b.give(0, channel.Item{Kind: channel.End})
	trigger(2, at(15))
	expect(at(20), "0: barrier 2")
	trigger(3, at(30))
	expect(at(30), "0: barrier 3")
	probe(3, at(49), false)
	probe(3, at(50), true)

	final := dataflow.Clock{Micros: 40, Final: true}
	trigger(4, final)
	expect(final, "0: barrier 4")
	b.m.Abort(4)
	trigger(5, at(50))
	expect(at(50), "0: 1 rows", "0: barrier 5")

	final.Micros = 60
	probe(5, final, true)
	trigger(6, final)
	expect(final, "0: barrier 6")
	b.m.Complete(6)
	expect(final, "0: end")
	trigger(7, at(70))
	b.rest()
	b.said = nil
	expect(final)
}
