package kernel

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A batched watermark waits for a checkpoint and for the backlog, and then follows the newest row of any split.
func TestBatchedWatermark(t *testing.T) {
	s := NewSource(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true, Lag: 10, Batched: true}).(*source[int64])
	now := int64(1000)
	expect := func(when string, want int64, supply ...spi.Supply) {
		t.Helper()
		if got := s.Watermark(now, supply); got.Low != want || got.Idle {
			t.Errorf("%s: event time is %+v, want %d", when, got, want)
		}
	}
	s.Assign([]string{"a", "b"}, nil)
	stamped(t, s, 0, now, 100)
	expect("before a checkpoint", dataflow.MinTime, spi.Dry, spi.Dry)
	s.EndBatch()
	s.Assign([]string{"a", "b"}, nil)
	expect("with a backlog", dataflow.MinTime, spi.Dry, spi.Waiting)
	stamped(t, s, 1, now, 50)
	expect("when each split was dry once", 89, spi.Waiting, spi.Dry)

	stamped(t, s, 0, now, 300)
	stamped(t, s, 1, now, 200)
	expect("within the next batch", 89, spi.Dry, spi.Dry)
	s.EndBatch()
	now += longestBatch
	expect("with an endless backlog", 189, spi.Dry, spi.Waiting)

	s.Assign(nil, nil)
	s.EndBatch()
	expect("when the splits are gone", 289)
}

type hostAtStart struct{ spi.Host }

func (hostAtStart) Watermark() int64 { return dataflow.MinTime }
func (hostAtStart) Now() int64       { return 1000 }

// The watermark of the last batch before a restart is not lost. Its bytes are a stored format.
func TestBatchedAssignerRestoresItsWatermark(t *testing.T) {
	const stored = "\x00\x00\x00\x00\x00\x00\x01\x02"
	a := NewAssigner(SourceOptions[int64]{Watermarks: true, Batched: true}).(*assigner[int64])
	if err := a.Open(hostAtStart{}, []byte(stored)); err != nil {
		t.Fatal(err)
	}
	a.EndBatch()
	if got := a.Retime(spi.EventTime{}, spi.Dry).Low; got != 258 || string(a.Extra()) != stored {
		t.Errorf("the watermark is %d and is stored as %q, want 258", got, a.Extra())
	}
}
