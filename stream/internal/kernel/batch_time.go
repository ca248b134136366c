package kernel

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A batchAssigner holds back the watermark that the rows before a barrier justify, until it has got all rows that
// the sources' inputs had at that barrier. So no row makes another one late that was already waiting to be read.
type batchAssigner[T any] struct {
	*assigner[T]
	low     int64
	pending []epochMark // both members ascend
}

type epochMark struct {
	epoch dataflow.Epoch
	mark  int64
}

// NewBatchAssigner returns that operator.
func NewBatchAssigner[T any](o SourceOptions[T]) spi.Runner {
	return &batchAssigner[T]{assigner: NewAssigner(o).(*assigner[T])}
}

var errPendingMark = errors.New("stream: the stored watermark of a micro-batch is damaged")

// Open implements spi.Runner.
func (a *batchAssigner[T]) Open(h spi.Host, extra []byte) error {
	if len(extra)%8 != 0 {
		return errPendingMark
	}
	a.H, a.low = h, h.Watermark()
	mark := a.low
	for b := range slices.Chunk(extra, 8) {
		mark = max(mark, int64(binary.BigEndian.Uint64(b)))
	}
	a.source.Assign([]string{""}, []int64{mark})
	return nil
}

// Extra implements spi.Runner: the watermark that all rows so far justify.
func (a *batchAssigner[T]) Extra() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(a.source.Mark(0)))
}

// EndBatch implements spi.Batcher.
func (a *batchAssigner[T]) EndBatch(epoch, drained dataflow.Epoch) {
	if n, mark := len(a.pending), a.source.Mark(0); n == 0 || mark > a.pending[n-1].mark {
		a.pending = append(a.pending, epochMark{epoch, mark})
	}
	for len(a.pending) > 0 && a.pending[0].epoch <= drained {
		a.low, a.pending = a.pending[0].mark, a.pending[1:]
	}
}

// Retime implements spi.Retimer.
func (a *batchAssigner[T]) Retime(spi.EventTime, spi.Supply) spi.EventTime {
	return spi.EventTime{Low: a.low, High: a.low, Last: -1}
}
