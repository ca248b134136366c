package subtask

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// This file lets a checkpoint barrier get past an asynchronous operator that is at its capacity.
//
// However few rows are in flight, such an operator can hold them up for long: its calls may all be slow, the first of
// its ordered calls may be answered last, or a restore may have given it more rows than its capacity. The barrier
// would wait behind those rows. When a checkpoint has waited for overflowAfter, the operator therefore accepts the
// rows in front of the barrier into a bounded overflow queue. The checkpoint stores them together with the rows whose
// calls are in flight, so none is lost.
//
// Invariant: the queue accepts rows only while a barrier is expected.

// overflowAfter is in nanoseconds. The delay keeps frequent checkpoints from filling the queue.
const overflowAfter = 500_000_000

// overflowState controls the overflow queues of a chain.
type overflowState struct {
	overflowers    []spi.Overflower
	expectsBarrier bool  // a barrier is on its way to this subtask, or waits in it
	overflowAt     int64 // when the queues open for it, by Config.Monotonic
}

// updateOverflow opens or closes the queues. It returns the processing time of its next call, or math.MaxInt64.
func (m *Machine) updateOverflow() (wakeAt int64) {
	if !m.bounded || len(m.overflowers) == 0 {
		return math.MaxInt64
	}
	_, aligning := m.align.Epoch()
	expecting := aligning || max(m.dueEpoch, m.triggeredEpoch) > m.lastSnapshot
	if expecting && !m.expectsBarrier {
		m.overflowAt = m.turnBegan + overflowAfter
	}
	m.expectsBarrier = expecting
	left := m.overflowAt - m.turnBegan
	for _, o := range m.overflowers {
		o.Overflow(expecting && left <= 0)
	}
	if !expecting || left <= 0 {
		return math.MaxInt64
	}
	return m.now + left/1000 + 1
}
