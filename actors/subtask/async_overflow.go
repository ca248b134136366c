package subtask

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// However few rows are in flight, an asynchronous operator can hold them up for long: its calls may all be slow,
// the first of its ordered calls may be answered last, or a restore may have given it more rows than its capacity.
// When a checkpoint has waited for a while, such an operator therefore queues the rows ahead of the barrier, and
// the checkpoint stores them with the rows whose calls are in flight.

// overflowAfter is that while, in nanoseconds. It keeps frequent checkpoints from filling the queue.
const overflowAfter = 500_000_000

// overflowState is what a machine knows of that.
type overflowState struct {
	overflowers    []spi.Overflower
	expectsBarrier bool  // a barrier is on its way to this subtask, or waits in it
	overflowAt     int64 // when the queues open for it, by Config.Monotonic
}

// updateOverflow opens or closes the queues, and returns the processing time at which it is to be called again.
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
