package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps the job's clock, which is the current time as seen by SQL time filters such as "ts > now() -
// INTERVAL 1 HOUR". It is neither processing time nor a watermark. The job manager chooses one value for each
// checkpoint (epoch), and the clock moves only at barriers.
//
// A subtask adopts the epoch's value just before its snapshot. If its first operator, the head, is a spi.Clocked,
// that operator then emits all rows that have changed up to the new time. Only after that is the barrier forwarded.
//
// Invariants:
//   - The rows before a barrier are the result as of one time, in the whole job.
//   - A subtask's clock never goes back. If it is ahead of an epoch's value, its part of the checkpoint says so, and
//     the job manager takes another checkpoint.
//   - The clock stops when an epoch with a final value is complete. Every subtask learns of that before its next
//     snapshot, so all stop at the same value. Only then may a clocked head end.

// clockState is a subtask's view of the job's clock.
type clockState struct {
	clock          epochClock // the value that has been reached, or is being reached
	orderedClock   epochClock // the value of the newest epoch that has one
	clockStopped   bool       // an epoch with a final value is complete
	advancingClock bool       // the head is emitting the rows that have changed
}

// An epochClock is a value of the clock, with the epoch that it was chosen for.
type epochClock struct {
	dataflow.Clock
	epoch dataflow.Epoch
}

// Clock implements spi.ClockHost.
func (h host) Clock() int64 { return h.o.m.clock.Micros }

// restoredClock returns the clock that the previous subtasks of a chain had checkpointed, or zero.
func (t *Topology) restoredClock(chain *dataflow.Chain, parts []dataflow.Part) dataflow.Clock {
	i := slices.IndexFunc(parts, func(p dataflow.Part) bool {
		_, ok := p.Operators[chain.Operators[0]]
		return ok
	})
	if i < 0 || parts[i].Clock.Micros == 0 || !t.Plan.Graph.HasClock() {
		return dataflow.Clock{}
	}
	return parts[i].Clock
}

// OrderClock records the clock that the job manager has chosen for an epoch. It must be called before the snapshot of
// that epoch.
func (m *Machine) OrderClock(e dataflow.Epoch, c dataflow.Clock) {
	if c.Micros != 0 && e > m.orderedClock.epoch {
		m.orderedClock = epochClock{c, e}
	}
}

// clockOf returns the clock to send with the barrier of e, or zero.
func (m *Machine) clockOf(e dataflow.Epoch) dataflow.Clock {
	if e != m.orderedClock.epoch {
		return dataflow.Clock{}
	}
	return m.orderedClock.Clock
}

// adoptEpochClock moves to the clock of the epoch that is due. It reports whether the head must emit changes before
// the snapshot.
func (m *Machine) adoptEpochClock() bool {
	next := m.orderedClock
	if m.clockStopped || next.epoch != m.dueEpoch || next.epoch == m.clock.epoch {
		return false
	}
	// This subtask is ahead of the epoch. It keeps its own time, which is not final.
	if next.Micros < m.clock.Micros {
		next.Clock = dataflow.Clock{Micros: m.clock.Micros}
	}
	m.clock, m.advancingClock = next, m.cfg.Clocked
	return m.advancingClock
}

// advanceClock lets the head emit some changes, and reports whether it could. No input is read until all changes are
// emitted, even if the epoch is aborted.
func (m *Machine) advanceClock() (moved bool) {
	head := m.ops[0]
	// A paused call continues even without free memory, because no state can be spilled before it returns.
	if !head.hasRoom() || m.memoryStalled && !head.paused() {
		return false
	}
	was := m.enter(0)
	m.changed, m.position = true, ""
	done, err := head.cfg.Runner.(spi.Clocked).AdvanceClock(1)
	m.leave(was)
	if err != nil {
		m.fail(0, m.codeError(err))
	}
	m.advancingClock = !done
	return true
}

// stopClockIfFinal is called when epoch e is complete. It stops the clock if e had the final value.
func (m *Machine) stopClockIfFinal(e dataflow.Epoch) {
	if !m.clock.Final || m.clock.epoch != e {
		return
	}
	m.clockStopped = true
	if m.cfg.Clocked && !m.handedOver {
		m.maybeBeginEnd() // the inputs may have ended long ago
	}
}

// awaitsClock reports whether the head must keep running after its inputs have ended.
func (m *Machine) awaitsClock() bool { return m.cfg.Clocked && !m.clockStopped }

// ProbeClock is called before Probe. It makes the subtask ask for a checkpoint if a checkpoint at clock c would
// change a row, or would let the head end.
func (m *Machine) ProbeClock(c dataflow.Clock) {
	head, clocked := m.ops[0].cfg.Runner.(spi.Clocked)
	if !clocked || m.clock.Final || m.changed || m.incoming != nil || m.err != nil {
		return
	}
	was := m.enter(0)
	due, err := head.DueAt(c.Micros)
	m.leave(was)
	if err != nil {
		m.fail(0, err)
	}
	m.changed = due || c.Final
}
