package subtask

import "github.com/weirstream/weir/stream/spi"

// memoryState is what a machine knows of its memory.
type memoryState struct{ total, dirty int64 }

// SetMemoryBudget changes Config.MemoryBudget from the next turn on. An heir keeps that of its legacy
// until it has shed what went, and then gives it up little by little: rows wait while memory is evicted.
func (m *Machine) SetMemoryBudget(bytes int64) {
	if m.coming == nil && m.sheds == nil && m.inherited > 0 {
		m.inherited = min(m.inherited, m.total) - m.inherited/evictMore - 1
	}
	m.cfg.MemoryBudget = max(bytes, m.inherited)
}

// evictMore is the part of the budget that is evicted beyond what must be, so that the
// next rows find room. It is small: a million keys take Evict 0.4 s, a turn has 1 ms.
const evictMore = 1024

// tendMemory keeps the runners within the budget: clean rows are evicted, dirty
// ones above half of it are written early.
func (m *Machine) tendMemory() {
	var total, dirty, most int64
	fattest := -1
	for _, o := range m.ops {
		if o.cfg.Runner == nil {
			continue
		}
		t, d := o.cfg.Runner.Memory()
		o.countMemory(t)
		total, dirty = total+t, dirty+d
		_, buffers := o.cfg.Runner.(spi.Buffer)
		if t-d > most && !buffers {
			most, fattest = t-d, o.i
		}
	}
	over := total - m.cfg.MemoryBudget
	if over > 0 && fattest >= 0 {
		was := m.enter(fattest)
		total -= m.ops[fattest].cfg.Runner.Evict(over + m.cfg.MemoryBudget/evictMore)
		m.leave(was)
	}
	m.total, m.dirty = total, dirty
	cutsSoon := m.due != 0 && !m.defers() && !m.advancing && !m.awaitsTimers() && !m.deferral.hasRows()
	if dirty > m.cfg.MemoryBudget/2 && m.open == nil && m.coming == nil && m.cfg.Store != nil && !cutsSoon && !m.paused() {
		m.spill()
	}
	m.stalled = (m.open != nil || m.coming != nil) && dirty > m.cfg.MemoryBudget
}

// spill freezes without a barrier. The file is numbered after the last cut, thus
// at most with the epoch of the next, whose own file then follows it.
func (m *Machine) spill() {
	c := &cut{epoch: m.lastCut + 1, spill: true}
	if !m.freeze(c) || len(c.frozen) == 0 {
		return
	}
	m.open = c
	m.write(c)
	m.deferral.spilled()
}
