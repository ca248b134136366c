package subtask

import (
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/stream/spi"
)

// memoryState is what a machine knows of its memory and its speed.
type memoryState struct {
	total, dirty int64
	window       channel.Window

	busy     int64 // ns measured and not yet turned into a window
	busyRows int64 // rows the head had consumed when busy was 0
}

// SetMemoryBudget changes Config.MemoryBudget from the next turn on.
func (m *Machine) SetMemoryBudget(bytes int64) { m.cfg.MemoryBudget = bytes }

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
		total, dirty = total+t, dirty+d
		if t-d > most {
			most, fattest = t-d, o.i
		}
	}
	if over := total - m.cfg.MemoryBudget; over > 0 && fattest >= 0 {
		was := m.enter(fattest)
		total -= m.ops[fattest].cfg.Runner.Evict(over + m.cfg.MemoryBudget/evictMore)
		m.leave(was)
	}
	m.total, m.dirty = total, dirty
	if dirty > m.cfg.MemoryBudget/2 && m.open == nil && m.cfg.Store != nil && (m.due == 0 || m.defers()) && !m.paused() {
		m.spill()
	}
	m.stalled = m.open != nil && dirty > m.cfg.MemoryBudget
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
}

// The windows of all inputs hold about 100 ms of work together.
const (
	windowNanos = 100_000_000
	measureNano = 2_000_000 // least busy time that says something
	maxRows     = 64 << 10
	maxBytes    = 16 << 20 // all inputs together
	minBytes    = 64 << 10

	// coldNanos is for a head that has state to load: the more rows it sees ahead, the fewer
	// times it reads what lies together. A barrier waits behind them, so there is an end to it.
	coldNanos = 200_000_000
	coldRows  = 512 // are let in at least: looking ahead has a price of its own, and so has credit
)

// Measure tells how long the last turn took. From it the machine sizes the
// windows of its inputs.
func (m *Machine) Measure(nanos int64) {
	m.busy += nanos
	if m.busy < measureNano || len(m.ins) == 0 || slices.ContainsFunc(m.ins, func(in *input) bool { return in.seen > 0 }) {
		return // rows that were foreseen have cost most of their time, and are not counted yet
	}
	rows := m.ops[0].rowsIn - m.busyRows
	if rows > 0 {
		want := float64(rows) / float64(m.busy)
		if f, ok := m.ops[0].cfg.Runner.(spi.Foreseer); ok && f.Foresees() {
			want = max(want*coldNanos, coldRows)
		} else {
			want *= windowNanos
		}
		live := int64(max(1, m.align.Live()))
		// Move half the way: one slow turn is not a slow operator.
		m.window.Rows = min(maxRows, max(1, (m.window.Rows+int64(want)/live)/2))
		m.window.Bytes = max(minBytes, min(maxBytes/live, 4<<20))
	}
	m.busy, m.busyRows = 0, m.ops[0].rowsIn
}
