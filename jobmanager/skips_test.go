package jobmanager

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// pastEverything is a Runtime whose sources have passed every offset.
type pastEverything struct {
	Runtime
	spi.SourceDriver
	spi.Skipper
}

func (p pastEverything) Source(string) spi.SourceDriver { return p }

func (pastEverything) Passed(dataflow.SplitState, int64) (bool, error) { return true, nil }

func TestASkipIsRetiredAfterAnOutageWithoutAnotherCheckpoint(t *testing.T) {
	bubble(t, func(b *bench) {
		b.runtime = pastEverything{}
		b.log.applied = func(c fsm.Command) {
			if c.Complete != nil {
				b.faulty.Down(true)
			}
		}
		b.lead()
		s := b.submission()
		s.Options.Checkpoint.Interval = -1
		id := b.submit(s)
		b.phase(id, time.Minute, fsm.Running)
		b.append(b.t.Context(), fsm.Command{Skip: &fsm.SetSkip{Job: id, Skip: dataflow.Skip{Source: "in", Split: "0"}}})
		go func() { _, _ = b.Checkpoint(b.t.Context(), id, false) }() // it waits for the store
		for _, want := range []int{1, 0} {
			b.after(3 * time.Minute)
			if p := b.replica.pipeline("p"); p.Completed != 1 || len(p.Skipping()) != want {
				b.t.Fatalf("at checkpoint %d the skips are %v, want %d at checkpoint 1", p.Completed, p.Skipping(), want)
			}
			b.faulty.Down(false)
		}
	})
}
