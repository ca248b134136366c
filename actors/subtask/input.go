package subtask

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// input is the receiving end of one channel.
type input struct {
	recv  *channel.Receiver
	port  int
	from  int   // rows of the head batch already consumed
	seen  int   // batches that the head has foreseen
	wm    int64 // its watermark
	ended bool
	dues  int64 // where its next item stands in line, in rows: see Machine.served

	recent int64 // rows consumed lately; see Machine.forget

	twin *input // has its rows of key groups that move; nil: none do

	touched bool // something was consumed since the last grant
}

// Receive files an item of input channel i. A gap kills the machine.
func (m *Machine) Receive(i int, it channel.Item) {
	if err := m.ins[i].recv.Push(it); err != nil {
		m.fail(-1, fmt.Errorf("input %s: %w", m.cfg.Ins[i].Channel, err))
	} else if m.ins[i].twin != nil && it.Attempt == m.cfg.Attempt {
		m.divert(i, it)
	}
}

// readable reports whether the next item of input i may be read.
func (m *Machine) readable(i int) bool {
	return !m.align.Blocked(i) && (m.coming == nil || !m.isTwin(i))
}

// before reports whether input i is read before input k, if both have rows.
func (m *Machine) before(i, k int) bool {
	switch {
	case i == m.half || k == m.half:
		return i == m.half
	case m.isTwin(i) != m.isTwin(k):
		return m.isTwin(i) == m.aside.first(m.now)
	}
	return max(m.ins[i].dues, m.served) < max(m.ins[k].dues, m.served)
}

// readInput consumes one item, or part of a batch. Channels whose head is a
// barrier come first, then the one whose batch is half consumed, for a row of it
// may be half done. The others have equal shares in rows, not in batches: a trickle
// would else fall behind a flood by a whole batch for each of its rows.
func (m *Machine) readInput() bool {
	pick := -1
	for k := range m.ins {
		i := m.next + k
		if i >= len(m.ins) {
			i -= len(m.ins)
		}
		h := m.ins[i].recv.Head()
		if h == nil || !m.readable(i) {
			continue
		}
		if h.Kind == channel.Barrier {
			pick = i
			break
		}
		if pick < 0 || m.before(i, pick) {
			pick = i
		}
	}
	if pick < 0 {
		return false
	}
	in := m.ins[pick]
	it := in.recv.Head()
	if pick != m.half {
		m.served = max(m.served, in.dues)
		in.dues = m.served + 1
		if it.Kind == channel.Rows {
			in.dues = m.served + int64(it.Batch.Len())
		}
	}
	if m.isTwin(pick) {
		defer m.tendTwin(pick - m.aside.n)
	}
	switch it.Kind {
	case channel.Rows:
		return m.readRows(pick, in, it)
	case channel.Watermark:
		wm := it.Time
		in.pop(nil)
		m.advanceInput(in, wm)
	case channel.Idle, channel.Awake:
		source, at := it.Source, it.Time
		if it.Kind == channel.Awake {
			at = awake
		}
		in.pop(nil)
		m.sources.Say(pick, source, at)
		m.updateWatermark()
	case channel.Barrier:
		m.arrived(pick)
	case channel.End:
		in.pop(nil)
		m.endInput(pick)
	}
	m.next = pick + 1
	return true
}

// endInput lets nothing wait for input i any more.
func (m *Machine) endInput(i int) {
	m.ins[i].ended = true
	m.sources.End(i)
	m.updateWatermark()
	if m.align.End(i) {
		m.due, _ = m.align.Epoch()
	}
	m.checkEnd()
}

func (in *input) pop(free spi.Batch) {
	in.recv.Pop(free)
	in.touched = true
}

// readBarrier takes a barrier that is next on its channel, so that it passes
// between two timers.
func (m *Machine) readBarrier() bool {
	for i, in := range m.ins {
		h := in.recv.Head()
		if h != nil && h.Kind == channel.Barrier && m.readable(i) {
			m.arrived(i)
			if m.isTwin(i) {
				m.tendTwin(i - m.aside.n)
			}
			return true
		}
	}
	return false
}

// overtake reads an input although more is due in the head than one call fires, if its rows need
// not wait for that: then a barrier behind them does not wait either. As many timers as rows
// were read fire in between, so that time goes on.
func (m *Machine) overtake() bool {
	head := m.ops[0]
	if !m.paused() {
		m.overtaking = false
		if m.owes >= timersPerCall {
			m.owes -= timersPerCall
			return false
		}
		m.overtaking = !m.stalled && head.passer != nil && head.firing > head.reached &&
			!slices.ContainsFunc(m.ops[1:], func(o *op) bool { return o.target > o.reached }) && head.passer.Overtake(head.finite)
	}
	if !m.overtaking {
		return false
	}
	before := head.rowsIn
	moved := m.readInput()
	if moved {
		m.owes += head.rowsIn - before + 1
	}
	m.overtaking = m.paused() // else timers may fire next
	return moved
}

func (m *Machine) readRows(i int, in *input, it *channel.Item) bool {
	m.port = in.port
	head := m.ops[0]
	if in.from == 0 && in.seen == 0 && m.deferral.phase != deferring {
		m.foresee(i)
	}
	at := head.step(it.Batch, in.from)
	in.recent += int64(at - in.from)
	in.from = at
	if m.err != nil || at < it.Batch.Len() {
		m.half = i
		return m.progress
	}
	m.half = -1
	b := it.Batch
	m.deferral.consumed(b.Len())
	m.hot.see(b, m.cfg.Ins[i].Keyer)
	wm := b.Head().Watermark
	in.from, in.seen = 0, max(in.seen-1, 0)
	if m.isTwin(i) {
		m.aside.rows, m.aside.bytes = m.aside.rows-int64(b.Len()), m.aside.bytes-it.Bytes
	}
	if b.Len() < m.cfg.BatchRows/smallPart || m.aside != nil {
		in.pop(nil) // made to measure
	} else {
		in.pop(b)
	}
	m.next = i + 1
	if wm > in.wm {
		m.advanceInput(in, wm)
	}
	return true
}

// foresee tells the head of the rows that wait, those of an input first, and on others of
// its port.
func (m *Machine) foresee(first int) {
	f, ok := m.ops[0].cfg.Runner.(spi.Foreseer)
	if !ok || !f.Foresees() {
		return
	}
	port := m.ins[first].port
	next, from := m.ahead.next[:0], m.ahead.from[:0]
	for k := range m.ins {
		i := (first + k) % len(m.ins)
		in := m.ins[i]
		if in.port != port || in.seen > 0 || in.from > 0 || m.isTwin(i) != m.isTwin(first) {
			continue
		}
		waiting := in.recv.Waiting()
		if m.isTwin(i) {
			waiting = waiting[:min(len(waiting), twinItems)]
		}
		for _, it := range waiting {
			if it.Kind == channel.Rows {
				next, from = append(next, it.Batch), append(from, i)
			}
		}
	}
	was := m.enter(0)
	n, err := f.Foresee(port, next[:m.farthest(next)], (m.cfg.MemoryBudget-m.dirty)/foreseePart)
	m.leave(was)
	if err != nil {
		m.fail(0, err)
	}
	for _, i := range from[:n] {
		m.ins[i].seen++
	}
	clear(next)
	m.ahead.next, m.ahead.from = next, from
}

// ahead are buffers of foresee: batches, and the inputs that they wait on.
type ahead struct {
	next []spi.Batch
	from []int
}

// twinItems is how many items of a twin are looked at, which no credit bounds.
const twinItems = 256

// foreseePart is the part of the memory for clean rows that rows to come may take. The
// other half was there before and is evicted first.
const foreseePart = 2

func (m *Machine) advanceInput(in *input, wm int64) {
	if wm > in.wm {
		in.wm = wm
	}
	m.updateWatermark()
}

// updateWatermark gives the head the minimum over the inputs that hold time. When
// none does, time goes to the highest watermark, but for a subtask that hears of a part
// of the sources only: others may hold it back behind. The end of time comes only with
// the end of every input.
func (m *Machine) updateWatermark() {
	wm, live := dataflow.MaxTime, false
	m.last = -1
	for i, in := range m.ins {
		if in.ended {
			continue
		}
		live = true
		// One at the end of time is about to end.
		over := in.wm == dataflow.MaxTime || in.wm == spi.FinalWatermark
		if !over && m.sources.Holds(i) && (m.last < 0 || in.wm < wm) {
			wm, m.last = in.wm, i
		}
	}
	m.idle = live && m.last < 0
	final := m.idle && m.inputsAreFinal()
	if m.retiming != nil && live {
		m.retiming.input(wm, m.idle)
		m.retiming.final = final
		return
	}
	if final {
		wm = spi.FinalWatermark
	} else if m.idle {
		if !m.cfg.Alike {
			return
		}
		wm = m.sources.High()
	}
	if m.awaitsClock() {
		wm = min(wm, dataflow.MaxTime-1)
	}
	m.ops[0].mark(wm)
}

// grant returns credit for what was consumed, sized to what this subtask can do.
func (m *Machine) grant() {
	if len(m.ins) == 0 {
		return
	}
	timer, slowest := m.nextTimer(), m.slowest()
	for i, in := range m.ins {
		if m.isTwin(i) || !in.touched && timer == m.timer && slowest == m.slow {
			continue
		}
		in.touched = m.withholds(in)
		if in.touched {
			continue
		}
		window := channel.Window{Rows: m.windowRows(in), Bytes: m.window.Bytes}
		if in.twin != nil {
			window.Rows = max(window.Rows, m.aside.window.Rows)
		}
		in.recv.Resize(window)
		in.recv.Announce(timer, slowest)
		if c, ok := in.recv.Due(m.ops[0].reached); ok {
			m.fx.Grant(i, c)
		}
	}
	m.timer, m.slow = timer, slowest
}

// Queued returns the rows that wait in all inputs.
func (m *Machine) Queued() (rows int64) {
	for _, in := range m.ins {
		rows += in.recv.Queued()
	}
	return rows
}
