package subtask

import "github.com/weirstream/weir/stream/spi"

// This file keeps the in-memory state of a subtask's operators within the memory budget. That state is a write-back
// cache over the store on disk: clean entries can be dropped at any time, and dirty ones must be written first. After
// each turn, three rules apply:
//
//	all state   > budget      clean entries are evicted
//	dirty state > budget / 2  it is spilled: frozen and written in the background, without a checkpoint
//	dirty state > budget      the subtask stops reading input until the pending write is done
//
// Invariant: at most one snapshot, for a spill or a checkpoint, is being written at a time. A spilled file becomes
// part of the next checkpoint.

// memoryState is the memory of all runners, as of the last enforceMemoryBudget.
type memoryState struct{ memoryBytes, dirtyBytes int64 }

// SetMemoryBudget changes Config.MemoryBudget from the next turn on.
//
// After a rescale, a successor keeps the budget of its handed-over operator until it has freed the key groups that it
// lost. That budget then shrinks a little with each call, because rows wait while memory is evicted.
func (m *Machine) SetMemoryBudget(bytes int64) {
	if m.incoming == nil && m.shedder == nil && m.inheritedBudget > 0 {
		m.inheritedBudget = min(m.inheritedBudget, m.memoryBytes) - m.inheritedBudget/evictSlackDivisor - 1
	}
	m.cfg.MemoryBudget = max(bytes, m.inheritedBudget)
}

// evictSlackDivisor gives the fraction of the budget that is evicted beyond the excess, so that the next rows find
// room. The fraction is small, because evicting a million keys takes 0.4 s and a turn has 1 ms.
const evictSlackDivisor = 1024

// enforceMemoryBudget evicts, spills or stalls as needed. It evicts from the operator with the most clean state.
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
		_, buffers := o.cfg.Runner.(spi.Buffer) // a Buffer has nothing to evict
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
	// A checkpoint that is about to be taken writes the dirty state anyway, and would have to wait for a spill.
	snapshotSoon := m.dueEpoch != 0 && !m.sourceDelaysBarrier() && !m.advancingClock &&
		!m.awaitsTimers() && !m.deferral.hasRows() && m.converting == nil
	if dirty > m.cfg.MemoryBudget/2 && m.pending == nil && m.incoming == nil && m.cfg.Store != nil &&
		!snapshotSoon && !m.paused() {
		m.spill()
	}
	m.memoryStalled = (m.pending != nil || m.incoming != nil) && dirty > m.cfg.MemoryBudget
}

// spill freezes and writes the dirty state without a barrier. The file gets the epoch after the last snapshot. That
// is at most the epoch of the next checkpoint, so the store's files stay in order.
func (m *Machine) spill() {
	snap := &snapshot{epoch: m.lastSnapshot + 1, spill: true}
	if !m.freezeState(snap) || len(snap.frozen) == 0 {
		return
	}
	m.pending = snap
	m.writeState(snap)
	m.deferral.noteSpill()
}
