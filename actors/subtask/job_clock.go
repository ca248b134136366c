package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A job's clock moves only at barriers. A subtask takes the epoch's value just before its cut, and a spi.Clocked head
// emits what has changed up to then. So all rows before the barrier are those of one time, in the whole job.
//
// A subtask never goes back. If it is ahead of an epoch, its part says so, and the job manager takes another.
//
// The clock stops when an epoch with a final value is complete. Every subtask hears of that before its next cut, so
// all stop at the same value. Only then may a clocked head end.

// clockState is what a machine knows of that clock.
type clockState struct {
	clock          epochClock // reached, or being reached
	orderedClock   epochClock // of the newest epoch
	clockStopped   bool
	advancingClock bool // the head is emitting what has changed
}

type epochClock struct {
	dataflow.Clock
	epoch dataflow.Epoch
}

// Clock implements spi.ClockHost.
func (h host) Clock() int64 { return h.o.m.clock.Micros }

// restoredClock returns the clock that the former subtasks of a chain had, or zero.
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

// OrderClock notes the clock of an epoch. It must come before the epoch is cut.
func (m *Machine) OrderClock(e dataflow.Epoch, c dataflow.Clock) {
	if c.Micros != 0 && e > m.orderedClock.epoch {
		m.orderedClock = epochClock{c, e}
	}
}

func (m *Machine) clockOf(e dataflow.Epoch) dataflow.Clock {
	if e != m.orderedClock.epoch {
		return dataflow.Clock{}
	}
	return m.orderedClock.Clock
}

// adoptEpochClock moves to the clock of the epoch that is due, and reports whether the head must follow before the cut.
func (m *Machine) adoptEpochClock() bool {
	next := m.orderedClock
	if m.clockStopped || next.epoch != m.dueEpoch || next.epoch == m.clock.epoch {
		return false
	}
	if next.Micros < m.clock.Micros {
		next.Clock = dataflow.Clock{Micros: m.clock.Micros}
	}
	m.clock, m.advancingClock = next, m.cfg.Clocked
	return m.advancingClock
}

// advanceClock lets the head emit some changes, and reports whether it could. No row is read until all are emitted,
// even if the epoch is given up.
func (m *Machine) advanceClock() (moved bool) {
	head := m.ops[0]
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

// stopClockIfFinal stops the clock if the epoch that has completed has its final value.
func (m *Machine) stopClockIfFinal(e dataflow.Epoch) {
	if !m.clock.Final || m.clock.epoch != e {
		return
	}
	m.clockStopped = true
	if m.cfg.Clocked && !m.handedOver {
		m.maybeBeginEnd()
	}
}

// awaitsClock reports whether the head must go on when its inputs have ended.
func (m *Machine) awaitsClock() bool { return m.cfg.Clocked && !m.clockStopped }

// ProbeClock comes before Probe. It makes the subtask ask for a checkpoint if one at this clock would change a row, or
// would let the head end.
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
