package subtask

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// processingTimers fires the processing-time timers of a subtask whose head is a spi.Ticker.
type processingTimers struct {
	m           *Machine
	runner      spi.Ticker
	timersFirst bool // timers go before rows in this piece of work
	paused      bool // the call of a timer waits for room
}

// work fires timers or reads an input, in turns, so that neither starves the other.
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

// fire makes one call of Tick if that can do something, and reports whether it did.
func (t *processingTimers) fire() bool {
	m, head := t.m, t.m.ops[0]
	if !t.paused && (head.paused() || t.runner.NextTick() > head.host.Now()) || !head.hasRoom() {
		return false
	}
	m.changed = true
	was := m.enter(0)
	m.position = "" // timers have none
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

// nextWakeup returns when the next timer is due. One that is due already waits for room or memory, and the
// arrival of either brings a turn.
func (t *processingTimers) nextWakeup() int64 {
	at := t.runner.NextTick()
	if at > t.m.now && at != math.MaxInt64 && t.m.cfg.Clock == nil {
		return min(at, t.m.now+longestSleep)
	}
	return math.MaxInt64
}

// longestSleep bounds in µs how late a timer is after the wall clock has jumped ahead.
const longestSleep = 10_000_000
