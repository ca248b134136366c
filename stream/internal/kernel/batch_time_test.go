package kernel

import (
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

type hostAtStart struct{ spi.Host }

func (hostAtStart) Watermark() int64 { return dataflow.MinTime }

func openBatchAssigner(t *testing.T, extra string) *batchAssigner[int64] {
	a := NewBatchAssigner(SourceOptions[int64]{At: time.UnixMicro, Watermarks: true, Lag: 10})
	if err := a.Open(hostAtStart{}, []byte(extra)); err != nil {
		t.Fatal(err)
	}
	return a.(*batchAssigner[int64])
}

// The watermark is that of the rows before the newest barrier whose backlog has been read.
func TestBatchedWatermark(t *testing.T) {
	a := openBatchAssigner(t, "")
	for _, step := range []struct {
		row            int64
		epoch, drained dataflow.Epoch
		want           int64
	}{{100, 1, 0, dataflow.MinTime}, {50, 2, 0, dataflow.MinTime}, {200, 3, 2, 89}, {300, 5, 3, 189}, {400, 6, 6, 389}} {
		stamped(t, a.source, 0, 1000, step.row)
		a.EndBatch(step.epoch, step.drained)
		if got := a.Retime(spi.EventTime{}, spi.Dry); got.Low != step.want || got.Idle {
			t.Errorf("after epoch %d, event time is %+v, want %d", step.epoch, got, step.want)
		}
	}
}

// The watermark of the last batch before a restart is not lost. Its bytes are a stored format.
func TestBatchedAssignerRestoresItsWatermark(t *testing.T) {
	const stored = "\x00\x00\x00\x00\x00\x00\x01\x02"
	a := openBatchAssigner(t, stored)
	a.EndBatch(7, 7)
	if got := a.Retime(spi.EventTime{}, spi.Dry).Low; got != 258 || string(a.Extra()) != stored {
		t.Errorf("the watermark is %d and is stored as %q, want 258", got, a.Extra())
	}
}
