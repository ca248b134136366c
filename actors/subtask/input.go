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
	recv        *channel.Receiver
	port        int
	offset      int   // rows of the head batch already consumed
	prefetched  int   // batches that the head has foreseen
	wm          int64 // its watermark
	ended       bool
	virtualTime int64 // where its next item stands in line, in rows: see Machine.served

	recent int64 // rows consumed lately; see Machine.forget

	diverted *input // has its rows of key groups that move; nil: none do

	needsGrant bool // something was consumed since the last grant
}

// Receive files an item of input channel i. A gap kills the machine.
func (m *Machine) Receive(i int, it channel.Item) {
	if err := m.ins[i].recv.Push(it); err != nil {
		m.fail(-1, fmt.Errorf("input %s: %w", m.cfg.Ins[i].Channel, err))
	} else if m.ins[i].diverted != nil && it.Attempt == m.cfg.Attempt {
		m.divert(i, it)
	}
}

// readable reports whether the next item of input i may be read.
func (m *Machine) readable(i int) bool {
	return !m.align.Blocked(i) && (m.incoming == nil || !m.isDiverted(i))
}

// readsBefore reports whether input i is read before input k, if both have rows.
func (m *Machine) readsBefore(i, k int) bool {
	switch {
	case i == m.partialInput || k == m.partialInput:
		return i == m.partialInput
	case m.isDiverted(i) != m.isDiverted(k):
		return m.isDiverted(i) == m.diversion.hasPriority(m.now)
	}
	return max(m.ins[i].virtualTime, m.virtualTime) < max(m.ins[k].virtualTime, m.virtualTime)
}

// readInput consumes one item, or part of a batch. Channels whose head is a
// barrier come first, then the one whose batch is half consumed, for a row of it
// may be half done. The others have equal shares in rows, not in batches: a trickle
// would else fall behind a flood by a whole batch for each of its rows.
func (m *Machine) readInput() bool {
	pick := -1
	for k := range m.ins {
		i := m.nextInput + k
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
		if pick < 0 || m.readsBefore(i, pick) {
			pick = i
		}
	}
	if pick < 0 {
		return false
	}
	in := m.ins[pick]
	it := in.recv.Head()
	if pick != m.partialInput {
		m.virtualTime = max(m.virtualTime, in.virtualTime)
		in.virtualTime = m.virtualTime + 1
		if it.Kind == channel.Rows {
			in.virtualTime = m.virtualTime + int64(it.Batch.Len())
		}
	}
	if m.isDiverted(pick) {
		defer m.closeDivertedIfEmpty(pick - m.diversion.inputs)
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
			at = active
		}
		in.pop(nil)
		m.idleness.Say(pick, source, at)
		m.updateWatermark()
	case channel.Barrier:
		m.receiveBarrier(pick)
	case channel.End:
		in.pop(nil)
		m.endInput(pick)
	}
	m.nextInput = pick + 1
	return true
}

// endInput lets nothing wait for input i any more.
func (m *Machine) endInput(i int) {
	m.ins[i].ended = true
	m.idleness.End(i)
	m.updateWatermark()
	if m.align.End(i) {
		m.dueEpoch, _ = m.align.Epoch()
	}
	m.maybeBeginEnd()
}

func (in *input) pop(free spi.Batch) {
	in.recv.Pop(free)
	in.needsGrant = true
}

// readBarrier takes a barrier that is next on its channel, so that it passes
// between two timers.
func (m *Machine) readBarrier() bool {
	for i, in := range m.ins {
		h := in.recv.Head()
		if h != nil && h.Kind == channel.Barrier && m.readable(i) {
			m.receiveBarrier(i)
			if m.isDiverted(i) {
				m.closeDivertedIfEmpty(i - m.diversion.inputs)
			}
			return true
		}
	}
	return false
}

// readAheadOfTimers reads an input although more is due in the head than one call fires, if its rows need
// not wait for that: then a barrier behind them does not wait either. As many timers as rows
// were read fire in between, so that time goes on.
func (m *Machine) readAheadOfTimers() bool {
	head := m.ops[0]
	if !m.paused() {
		m.overtaking = false
		if m.timerDebt >= timersPerCall {
			m.timerDebt -= timersPerCall
			return false
		}
		m.overtaking = !m.memoryStalled && head.overtaker != nil && head.firingTo > head.reached &&
			!slices.ContainsFunc(m.ops[1:], func(o *op) bool { return o.target > o.reached }) &&
			head.overtaker.Overtake(head.finiteTarget)
	}
	if !m.overtaking {
		return false
	}
	before := head.rowsIn
	moved := m.readInput()
	if moved {
		m.timerDebt += head.rowsIn - before + 1
	}
	m.overtaking = m.paused() // else timers may fire next
	return moved
}

func (m *Machine) readRows(i int, in *input, it *channel.Item) bool {
	m.port = in.port
	head := m.ops[0]
	if in.offset == 0 && in.prefetched == 0 && m.deferral.phase != deferring {
		m.prefetchState(i)
	}
	at := head.step(it.Batch, in.offset)
	in.recent += int64(at - in.offset)
	in.offset = at
	if m.err != nil || at < it.Batch.Len() {
		m.partialInput = i
		return m.madeProgress
	}
	m.partialInput = -1
	b := it.Batch
	m.deferral.noteConsumed(b.Len())
	m.hot.sample(b, m.cfg.Ins[i].Keyer)
	wm := b.Head().Watermark
	in.offset, in.prefetched = 0, max(in.prefetched-1, 0)
	if m.isDiverted(i) {
		m.diversion.rows, m.diversion.bytes = m.diversion.rows-int64(b.Len()), m.diversion.bytes-it.Bytes
	}
	if b.Len() < m.cfg.BatchRows/smallBatchDivisor || m.diversion != nil {
		in.pop(nil) // made to measure
	} else {
		in.pop(b)
	}
	m.nextInput = i + 1
	if wm > in.wm {
		m.advanceInput(in, wm)
	}
	return true
}

// prefetchState tells the head of the rows that wait, those of an input first, and on others of
// its port.
func (m *Machine) prefetchState(first int) {
	f, ok := m.ops[0].cfg.Runner.(spi.Foreseer)
	if !ok || !f.Foresees() {
		return
	}
	port := m.ins[first].port
	next, from := m.prefetch.batches[:0], m.prefetch.inputs[:0]
	for k := range m.ins {
		i := (first + k) % len(m.ins)
		in := m.ins[i]
		if in.port != port || in.prefetched > 0 || in.offset > 0 || m.isDiverted(i) != m.isDiverted(first) {
			continue
		}
		waiting := in.recv.Waiting()
		if m.isDiverted(i) {
			waiting = waiting[:min(len(waiting), divertedLookahead)]
		}
		for _, it := range waiting {
			if it.Kind == channel.Rows {
				next, from = append(next, it.Batch), append(from, i)
			}
		}
	}
	was := m.enter(0)
	n, err := f.Foresee(port, next[:m.batchesToPrefetch(next)], (m.cfg.MemoryBudget-m.dirtyBytes)/prefetchDivisor)
	m.leave(was)
	if err != nil {
		m.fail(0, err)
	}
	for _, i := range from[:n] {
		m.ins[i].prefetched++
	}
	clear(next)
	m.prefetch.batches, m.prefetch.inputs = next, from
}

// prefetchScratch are buffers of foresee: batches, and the inputs that they wait on.
type prefetchScratch struct {
	batches []spi.Batch
	inputs  []int
}

// divertedLookahead is how many items of a twin are looked at, which no credit bounds.
const divertedLookahead = 256

// prefetchDivisor is the part of the memory for clean rows that rows to come may take. The
// other half was there before and is evicted first.
const prefetchDivisor = 2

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
	m.slowestInput = -1
	for i, in := range m.ins {
		if in.ended {
			continue
		}
		live = true
		// One at the end of time is about to end.
		over := in.wm == dataflow.MaxTime || in.wm == spi.FinalWatermark
		if !over && m.idleness.Holds(i) && (m.slowestInput < 0 || in.wm < wm) {
			wm, m.slowestInput = in.wm, i
		}
	}
	m.idle = live && m.slowestInput < 0
	final := m.idle && m.inputsAreFinal()
	if m.generator != nil && live {
		m.generator.setInputTime(wm, m.idle)
		m.generator.final = final
		return
	}
	if final {
		wm = spi.FinalWatermark
	} else if m.idle {
		if !m.cfg.Alike {
			return
		}
		wm = m.idleness.High()
	}
	if m.awaitsClock() {
		wm = min(wm, dataflow.MaxTime-1)
	}
	m.ops[0].setWatermark(wm)
}

// grantCredit returns credit for what was consumed, sized to what this subtask can do.
func (m *Machine) grantCredit() {
	if len(m.ins) == 0 {
		return
	}
	timer, slowest := m.nextTimer(), m.alignmentWatermark()
	for i, in := range m.ins {
		if m.isDiverted(i) || !in.needsGrant && timer == m.announcedTimer && slowest == m.announcedAlignment {
			continue
		}
		in.needsGrant = m.withholdsCredit(in)
		if in.needsGrant {
			continue
		}
		window := channel.Window{Rows: m.windowRows(in), Bytes: m.window.Bytes}
		if in.diverted != nil {
			window.Rows = max(window.Rows, m.diversion.minWindow.Rows)
		}
		in.recv.Resize(window)
		in.recv.Announce(timer, slowest)
		if c, ok := in.recv.Due(m.ops[0].reached); ok {
			m.fx.Grant(i, c)
		}
	}
	m.announcedTimer, m.announcedAlignment = timer, slowest
}

// Queued returns the rows that wait in all inputs.
func (m *Machine) Queued() (rows int64) {
	for _, in := range m.ins {
		rows += in.recv.Queued()
	}
	return rows
}
