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
