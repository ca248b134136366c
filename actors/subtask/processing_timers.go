package subtask

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// This file fires the processing-time timers of a subtask's first operator, the head, if that is a spi.Ticker. The
// operator stores the timers. The subtask requests a wakeup for the earliest one, and fires due timers in bounded
// batches on its own turn, so a timer never runs concurrently with a row.
//
// Invariants:
//   - Timers and input take turns, so that neither starves the other.
//   - A call that is paused for lack of output room, whether of a timer or of a row, finishes before the other kind
//     runs.

// processingTimers schedules the calls of Tick.
type processingTimers struct {
	m           *Machine
	runner      spi.Ticker
	timersFirst bool // timers have priority over rows in this step
	paused      bool // the call of a timer waits for room
}

// work fires timers or reads an input, and reports whether it made progress.
func (t *processingTimers) work() bool {
	switch t.timersFirst = !t.timersFirst; {
	case t.paused:
		return t.fire()
	case t.m.memoryStalled:
		return false
	case t.timersFirst:
		return t.fire() || t.m.readInput()
	}
	return t.m.readInput() || t.fire()
}

// fire calls Tick once if a timer is due or paused and the output has room. It reports whether it did.
func (t *processingTimers) fire() bool {
	m, head := t.m, t.m.ops[0]
	if !t.paused && (head.paused() || t.runner.NextTick() > head.host.Now()) || !head.hasRoom() {
		return false
	}
	m.changed = true
	was := m.enter(0)
	m.position = "" // timers have no source record
	began := m.switchedAt
	done, err := t.runner.Tick(head.timerBudget())
	m.leave(was)
	head.adaptTimerBudget(m.switchedAt-began, done)
	if err != nil {
		m.fail(0, m.codeError(err))
	}
	t.paused = head.paused()
	return true
}

// nextWakeup returns when the next timer is due, or math.MaxInt64. A timer that is already due needs no wakeup: it
// waits for room or memory, and the arrival of either causes a turn.
func (t *processingTimers) nextWakeup() int64 {
	at := t.runner.NextTick()
	if at > t.m.now && at != math.MaxInt64 && t.m.cfg.Clock == nil {
		return min(at, t.m.now+longestSleep)
	}
	return math.MaxInt64
}

// longestSleep bounds in µs how late a timer is after the wall clock has jumped ahead.
const longestSleep = 10_000_000
