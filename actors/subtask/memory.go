package subtask

import "github.com/weirstream/weir/stream/spi"

// memoryState is what a machine knows of its memory.
type memoryState struct{ memoryBytes, dirtyBytes int64 }

// SetMemoryBudget changes Config.MemoryBudget from the next turn on. An heir keeps that of its legacy
// until it has shed what went, and then gives it up little by little: rows wait while memory is evicted.
func (m *Machine) SetMemoryBudget(bytes int64) {
	if m.incoming == nil && m.shedder == nil && m.inheritedBudget > 0 {
		m.inheritedBudget = min(m.inheritedBudget, m.memoryBytes) - m.inheritedBudget/evictSlackDivisor - 1
	}
	m.cfg.MemoryBudget = max(bytes, m.inheritedBudget)
}

// evictSlackDivisor is the part of the budget that is evicted beyond what must be, so that the
// next rows find room. It is small: a million keys take Evict 0.4 s, a turn has 1 ms.
const evictSlackDivisor = 1024

// enforceMemoryBudget keeps the runners within the budget: clean rows are evicted, dirty
// ones above half of it are written early.
func (m *Machine) enforceMemoryBudget() {
	var total, dirty, mostClean int64
	largest := -1
	for _, o := range m.ops {
		if o.cfg.Runner == nil {
			continue
		}
		t, d := o.cfg.Runner.Memory()
		o.countMemory(t)
		total, dirty = total+t, dirty+d
		_, buffers := o.cfg.Runner.(spi.Buffer)
		if t-d > mostClean && !buffers {
			mostClean, largest = t-d, o.i
		}
	}
	over := total - m.cfg.MemoryBudget
	if over > 0 && largest >= 0 {
		was := m.enter(largest)
		total -= m.ops[largest].cfg.Runner.Evict(over + m.cfg.MemoryBudget/evictSlackDivisor)
		m.leave(was)
	}
	m.memoryBytes, m.dirtyBytes = total, dirty
	snapshotSoon := m.dueEpoch != 0 && !m.sourceDelaysBarrier() && !m.advancingClock &&
		!m.awaitsTimers() && !m.deferral.hasRows()
	if dirty > m.cfg.MemoryBudget/2 && m.pending == nil && m.incoming == nil && m.cfg.Store != nil &&
		!snapshotSoon && !m.paused() {
		m.spill()
	}
	m.memoryStalled = (m.pending != nil || m.incoming != nil) && dirty > m.cfg.MemoryBudget
}

// spill freezes without a barrier. The file is numbered after the last cut, thus
// at most with the epoch of the next, whose own file then follows it.
func (m *Machine) spill() {
	snap := &snapshot{epoch: m.lastSnapshot + 1, spill: true}
	if !m.freezeState(snap) || len(snap.frozen) == 0 {
		return
	}
	m.pending = snap
	m.writeState(snap)
	m.deferral.noteSpill()
}
