package subtask

import (
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// In a job with the spi.MicroBatchHook, an epoch is drained when all rows that the inputs had at its barrier have been
// read. Each barrier says how far the newest such epoch is behind it, so a spi.Batcher knows that wherever it is.

// A microBatch is what a subtask knows of that.
type microBatch struct {
	epoch   dataflow.Epoch // in a source, the one whose backlog it reads; otherwise that of the newest barrier
	drained dataflow.Epoch
}

// receiveBarrier takes the barrier of one input.
func (b *microBatch) receiveBarrier(e dataflow.Epoch, behind uint32) {
	if e > b.epoch {
		b.epoch, b.drained = e, e
	}
	if e == b.epoch {
		b.drained = min(b.drained, e-dataflow.Epoch(behind))
	}
}

// endBatch is called at the cut of an epoch. It returns channel.Item.Behind.
func (m *Machine) endBatch(e dataflow.Epoch) uint32 {
	b := &m.microBatch
	if m.src != nil && m.cfg.MicroBatches {
		m.src.beginBacklog(e)
	} else {
		b.receiveBarrier(e, 0)
	}
	if r, ok := m.ops[0].cfg.Runner.(spi.Batcher); ok {
		r.EndBatch(e, b.drained)
	}
	if b.drained >= e {
		return 0
	}
	m.changed = true // only a later barrier can say that the backlog is read
	return uint32(min(e-b.drained, math.MaxUint32))
}

// beginBacklog makes what the input has now the backlog of an epoch, unless an earlier one is still being read.
func (s *source) beginBacklog(e dataflow.Epoch) {
	b := &s.m.microBatch
	s.noteDrained()
	if s.hasBacklog() || b.drained < b.epoch {
		return
	}
	if r, ok := readerAs[spi.BacklogRenewer](s.reader); ok {
		r.RenewBacklog()
	}
	b.epoch = e
	s.noteDrained()
}

func (s *source) noteDrained() {
	b := &s.m.microBatch
	if b.drained < b.epoch && s.isCaughtUp() {
		b.drained = b.epoch
	}
}
