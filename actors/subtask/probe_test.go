package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
)

// An idleReader is a quietReader that opts in to skipping.
type idleReader struct {
	quietReader
	position     byte
	needs, ended bool
	completed    dataflow.Epoch
}

func (r *idleReader) NeedsCheckpoint() bool { return r.needs }
func (r *idleReader) Ended() bool           { return r.ended }

func (r *idleReader) Completed(e dataflow.Epoch, _ []dataflow.SplitState) { r.completed = e }

func (r *idleReader) Snapshot() []dataflow.SplitState {
	return []dataflow.SplitState{{Split: "0", Position: []byte{r.position}}}
}

// A silentTimer has a processing-time timer that emits nothing.
type silentTimer struct {
	fake.Each
	at int64
}

func (a *silentTimer) NextTick() int64 { return a.at }

func (a *silentTimer) Tick(int) (bool, error) {
	a.at = dataflow.MaxTime
	return true, nil
}

// A sizedStore has one file of some size.
type sizedStore struct {
	subtask.Store
	bytes int64
}

func (s *sizedStore) Files() []dataflow.FileRef { return []dataflow.FileRef{{Length: s.bytes}} }

// Each kind of change makes a subtask ask for a checkpoint, and that checkpoint satisfies it.
func TestProbeFindsChanges(t *testing.T) {
	var (
		b      *bench
		reader *idleReader
		timer  *silentTimer
		store  *sizedStore
	)
	for _, tt := range []struct {
		name   string
		source bool
		change func()
		want   int // checkpoints, of at most 3
	}{
		{"nothing at a source", true, func() {}, 0},
		{"rows at the same position", true, func() { reader.rows = 1 }, 1},
		{"a position without rows", true, func() { reader.position++ }, 1},
		{"caught up", true, func() { reader.supply = spi.Dry }, 1},
		{"the end of the input", true, func() { reader.ended = true }, 1},
		{"the reader asks", true, func() { reader.needs = true }, 3},
		{"an aborted epoch", true, func() { b.m.Trigger(2); b.rest(); b.m.Abort(2) }, 1},
		{"nothing at an operator", false, func() {}, 0},
		{"rows", false, func() { b.give(0, rows(1)) }, 1},
		{"a watermark", false, func() { b.give(0, mark(5)) }, 1},
		{"a timer that is not due", false, func() { timer.at = b.now + 1 }, 0},
		{"a timer that fires", false, func() { timer.at = b.now }, 1},
		{"state files that shrank", false, func() { store.bytes = 100 }, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reader, timer = new(idleReader), &silentTimer{fake.Each{F: pass}, dataflow.MaxTime}
			changed := false
			b = newBench(t, 1, timer, func(c *subtask.Config) {
				store = &sizedStore{c.Store, 8 << 20}
				c.Store, c.Probed = store, func(_ control.ProbeID, c bool) { changed = c }
				if op := &c.Ops[0]; tt.source {
					c.Ins, op.Runner, op.Source, op.Reader = nil, nil, new(fake.Stamper), reader
					op.Watchers = []dataflow.OperatorID{"view"}
				}
			})
			take := func(e dataflow.Epoch) {
				b.m.Trigger(e)
				if !tt.source {
					b.give(0, barrier(e))
				}
				b.rest()
			}
			b.rest()
			take(1)
			tt.change()
			b.rest()
			got, since := 0, dataflow.Epoch(1)
			for ; got < 3; got++ {
				b.m.Probe(control.ProbeID{Since: since, Seq: 1}, true)
				if tt.source && reader.completed != since {
					t.Errorf("the probe did not tell the reader that epoch %d is complete", since)
				}
				if !changed {
					break
				}
				since += 2
				take(since)
			}
			if got != tt.want {
				t.Errorf("it asked for %d checkpoints, want %d", got, tt.want)
			}
		})
	}
}

// Idleness is worth one checkpoint, and only to a sink that publishes its watermark.
func TestProbeAfterIdleness(t *testing.T) {
	for _, publishes := range []bool{false, true} {
		changed := false
		b := newBench(t, 1, &fake.Each{F: pass}, func(c *subtask.Config) {
			c.Probed = func(_ control.ProbeID, c bool) { changed = c }
			c.Ops[0].Watchers, c.Ops[0].PublishesWatermark = []dataflow.OperatorID{"view"}, publishes
		})
		for i, want := range []bool{publishes, false} {
			e := dataflow.Epoch(i + 1)
			b.m.Trigger(e)
			b.give(0, barrier(e))
			b.rest()
			b.give(0, idle(0, dataflow.MinTime))
			b.rest()
			b.m.Probe(control.ProbeID{Since: e, Seq: 1}, true)
			if changed != want {
				t.Errorf("publishes=%v: the probe after epoch %d says %v, want %v", publishes, e, changed, want)
			}
		}
	}
}

// rest lets the machine do all that it can.
func (b *bench) rest() {
	b.m.Wake()
	b.m.Turn(b.now, func() bool { return true })
}

func TestSkippingIsOptIn(t *testing.T) {
	type plain struct{ spi.Writer }
	type idler struct {
		spi.Writer
		spi.Idler
	}
	type bounded struct {
		spi.Bounded
		spi.Idler
	}
	wrapped := subtask.TraitsOf(idler{})
	wrapped.Add(plain{})
	source := newBench(t, 0, nil, func(c *subtask.Config) {
		c.Ops[0].Source, c.Ops[0].Reader = new(fake.Stamper), new(quietReader)
	})
	for name, tt := range map[string]struct{ got, want control.Allowance }{
		"a released reader":  {source.m.Allows(), 0},
		"a released writer":  {subtask.TraitsOf(plain{}).Allows, 0},
		"a released wrapper": {wrapped.Allows, 0},
		"an idler":           {subtask.TraitsOf(idler{}).Allows, control.AllowAll},
		"a bounded idler":    {subtask.TraitsOf(bounded{}).Allows, control.AllowAll &^ control.AllowLateFinish},
	} {
		if tt.got != tt.want {
			t.Errorf("%s allows %03b, want %03b", name, tt.got, tt.want)
		}
	}
}
