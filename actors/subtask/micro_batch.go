package subtask

import (
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets the checkpoints (epochs) of a job stand for micro-batches, as clients of Spark Structured Streaming
// expect. It applies to jobs with spi.MicroBatchHook. An epoch is drained when the sources have read all rows that
// their inputs had at its barrier. A watermark generator (spi.Batcher) waits for that before it advances, so that
// those rows do not become late.
//
// Each barrier carries the distance to the newest drained epoch. For example, if a source is still reading the
// backlog of epoch 5 at barrier 7, and epoch 4 is drained, the barrier carries Behind = 3.
//
// Invariant: a subtask counts an epoch as drained only if the barriers of all its inputs say so.

// microBatch is a subtask's view of which epochs are drained.
type microBatch struct {
	epoch   dataflow.Epoch // in a source, the epoch whose backlog it reads; otherwise the newest barrier's
	drained dataflow.Epoch // the newest drained epoch
}

// receiveBarrier records the barrier of one input, and keeps the minimum over the inputs.
func (b *microBatch) receiveBarrier(e dataflow.Epoch, behind uint32) {
	if e > b.epoch {
		b.epoch, b.drained = e, e
	}
	if e == b.epoch {
		b.drained = min(b.drained, e-dataflow.Epoch(behind))
	}
}

// endBatch is called at the snapshot of epoch e. It returns channel.Item.Behind for the outgoing barrier.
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
	m.changed = true // the next checkpoint is not skipped: only its barrier can report the drained backlog
	return uint32(min(e-b.drained, math.MaxUint32))
}

// beginBacklog defines the backlog of epoch e as all rows that the input has now, unless an earlier backlog is still
// being read.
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

// noteDrained marks the current backlog as drained if the source has read it.
func (s *source) noteDrained() {
	b := &s.m.microBatch
	if b.drained < b.epoch && s.isCaughtUp() {
		b.drained = b.epoch
	}
}
