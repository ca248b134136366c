package subtask

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the receiving side of a subtask. It picks the next input channel to read, feeds its rows to the
// chain's first operator (the head), combines the watermarks of all inputs, and grants credit to the senders. It
// corresponds to Flink's InputGate and StatusWatermarkValve.
//
// Inputs are read by fair queueing, with equal shares in rows. With equal shares in batches, an input of single rows
// would fall behind a busy one by a whole batch for each of its rows.
//
// Invariants:
//   - The items of one channel are consumed in order, and a channel that barrier alignment has blocked is not read.
//   - A batch that is partly consumed is finished before rows of another input, because the operator may have stopped
//     in the middle of a row.
//   - The subtask's watermark is the minimum over the inputs that are neither idle nor ended. It never goes back.

// input is the receiving end of one channel.
type input struct {
	recv        *channel.Receiver
	port        int   // input port of the head
	offset      int   // rows of the first queued batch that are already consumed
	prefetched  int   // queued batches whose state has been prefetched
	wm          int64 // its watermark
	ended       bool
	virtualTime int64 // for fair queueing, in rows; the input with the lowest is read next

	recent int64 // rows consumed lately; see Machine.decayRecentCounts

	diverted *input // during a rescale, the queue for rows whose state is in transit (divert.go); else nil

	needsGrant bool // something was consumed since the last grant
}

// Receive queues an item that has arrived on input channel i. A gap in the sequence numbers fails the subtask.
func (m *Machine) Receive(i int, it channel.Item) {
	if err := m.ins[i].recv.Push(it); err != nil {
		m.fail(-1, fmt.Errorf("input %s: %w", m.cfg.Ins[i].Channel, err))
	} else if m.ins[i].diverted != nil && it.Attempt == m.cfg.Attempt {
		m.divert(i, it)
	}
}

// readable reports whether input i may be read. A diverted input must wait until its state has arrived.
func (m *Machine) readable(i int) bool {
	return !m.align.Blocked(i) && (m.incoming == nil || !m.isDiverted(i))
}

// readsBefore reports whether input i is read before input k, if both have items.
func (m *Machine) readsBefore(i, k int) bool {
	switch {
	case i == m.partialInput || k == m.partialInput:
		return i == m.partialInput
	case m.isDiverted(i) != m.isDiverted(k):
		return m.isDiverted(i) == m.diversion.hasPriority(m.now)
	}
	// An input that was silent starts at the current virtual time, so it cannot save up its share.
	return max(m.ins[i].virtualTime, m.virtualTime) < max(m.ins[k].virtualTime, m.virtualTime)
}

// readInput consumes one item, or a part of a batch, and reports whether it made progress. A barrier at the front of
// a channel goes first.
func (m *Machine) readInput() bool {
	pick := -1
	for k := range m.ins {
		i := m.nextInput + k // ties are broken round-robin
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
	if pick != m.partialInput { // a batch is charged once, when it is begun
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

// endInput marks input i as ended, so that neither watermarks nor barriers wait for it.
func (m *Machine) endInput(i int) {
	m.ins[i].ended = true
	m.idleness.End(i)
	m.updateWatermark()
	if m.align.End(i) {
		m.dueEpoch, _ = m.align.Epoch()
	}
	m.maybeBeginEnd()
}

// pop removes the first item. free is its batch if the sender may reuse that, and otherwise nil.
func (in *input) pop(free spi.Batch) {
	in.recv.Pop(free)
	in.needsGrant = true
}

// readBarrier consumes a barrier that is at the front of a channel, if there is one. It lets a checkpoint pass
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

// readAheadOfTimers reads an input while the head still has due timers to fire, if the head is a spi.Overtaker. A
// barrier behind those rows then need not wait for all timers. It reports whether it made progress.
func (m *Machine) readAheadOfTimers() bool {
	head := m.ops[0]
	// A paused call must be continued as it began, so the choice between rows and timers is made only between calls.
	if !m.paused() {
		m.overtaking = false
		// Timers get one call for every timersPerCall rows, so that event time keeps advancing.
		if m.timerDebt >= timersPerCall {
			m.timerDebt -= timersPerCall
			return false
		}
		// Rows may overtake only when the head has begun to fire, and no later operator has a watermark to process.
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
	m.overtaking = m.paused() // unless the row's call is paused, timers may fire next
	return moved
}

// readRows feeds the first batch of input i to the head, as far as the head takes it.
func (m *Machine) readRows(i int, in *input, it *channel.Item) bool {
	m.port = in.port
	head := m.ops[0]
	if i != m.partialInput {
		m.deferral.beforeBatch(it.Batch.Len())
	}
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
	m.hot.sample(b, m.cfg.Ins[i].Keyer)
	wm := b.Head().Watermark
	in.offset, in.prefetched = 0, max(in.prefetched-1, 0)
	if m.isDiverted(i) {
		m.diversion.rows, m.diversion.bytes = m.diversion.rows-int64(b.Len()), m.diversion.bytes-it.Bytes
	}
	if b.Len() < m.cfg.BatchRows/smallBatchDivisor || m.diversion != nil {
		in.pop(nil) // not recycled: it may have been allocated for just these rows
	} else {
		in.pop(b)
	}
	m.nextInput = i + 1
	// The watermark of a batch applies after its last row.
	if wm > in.wm {
		m.advanceInput(in, wm)
	}
	return true
}

// prefetchState shows the queued batches to the head, so that it can load the state of many keys in one read. It
// starts with the given input, and continues with the other inputs of the same port.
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

// prefetchScratch holds the reusable buffers of prefetchState: the batches, and the input of each.
type prefetchScratch struct {
	batches []spi.Batch
	inputs  []int
}

// divertedLookahead is how many items of a diverted input are prefetched at most. No credit bounds that queue.
const divertedLookahead = 256

// prefetchDivisor limits prefetched state to half of the memory for clean state. The other half is older, and is
// evicted first.
const prefetchDivisor = 2

// advanceInput records a watermark that has arrived on an input.
func (m *Machine) advanceInput(in *input, wm int64) {
	if wm > in.wm {
		in.wm = wm
	}
	m.updateWatermark()
}

// updateWatermark recomputes the watermark of the head from the inputs. dataflow.MaxTime, the end of time, results
// only when every input has ended.
func (m *Machine) updateWatermark() {
	wm, live := dataflow.MaxTime, false
	m.slowestInput = -1
	for i, in := range m.ins {
		if in.ended {
			continue
		}
		live = true
		// An input at the end of time is about to end, and a final one has no more rows.
		over := in.wm == dataflow.MaxTime || in.wm == spi.FinalWatermark
		if !over && m.idleness.Holds(i) && (m.slowestInput < 0 || in.wm < wm) {
			wm, m.slowestInput = in.wm, i
		}
	}
	m.idle = live && m.slowestInput < 0
	final := m.idle && m.inputsAreFinal()
	// The head generates its own watermarks, and only takes note of those of the inputs.
	if m.generator != nil && live {
		m.generator.setInputTime(wm, m.idle)
		m.generator.final = final
		return
	}
	if final {
		wm = spi.FinalWatermark
	} else if m.idle {
		// With all sources idle, time advances to their highest watermark. But if this subtask sees other sources
		// than its siblings, one of theirs may be active. Then a downstream subtask that sees all of them decides.
		if !m.cfg.Alike {
			return
		}
		wm = m.idleness.High()
	}
	if m.awaitsClock() {
		wm = min(wm, dataflow.MaxTime-1) // the end of time would end the head too early
	}
	m.ops[0].setWatermark(wm)
}

// grantCredit returns credit for the consumed rows to their senders. A credit message also carries the next timer and
// the time for watermark alignment, so a change of either can cause one too.
func (m *Machine) grantCredit() {
	if len(m.ins) == 0 {
		return
	}
	timer, slowest := m.nextTimer(), m.alignmentWatermark()
	for i, in := range m.ins {
		if m.isDiverted(i) || !in.needsGrant && timer == m.announcedTimer && slowest == m.announcedAlignment {
			continue
		}
		in.needsGrant = m.withholdsCredit(in) // a grant that is withheld is tried again in the next turn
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
