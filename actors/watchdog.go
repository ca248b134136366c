package actors

import (
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// The watchdog looks every watchEvery for turns that last longer than longTurn.
const (
	watchEvery = 500 * time.Millisecond
	longTurn   = time.Second
)

// watchdog names operators that do not let go of their turn, once per turn.
func (a *Attempt) watchdog() {
	a.watchdogArmed.Store(false)
	now, busy := a.rt.clock.Monotonic(), false
	for _, sub := range a.subtasks {
		start := sub.turnStart.Load()
		busy = busy || start != 0
		begin := time.Duration(start - 1)
		m := sub.sharedMachine.Load()
		if begin < 0 || now-begin < longTurn || m == nil || sub.warnedTurn.Swap(start) == start {
			continue
		}
		sub.log.Warn("an operator holds its turn", "operator", string(m.Current()),
			"for", (now - begin).Round(time.Millisecond).String())
	}
	if busy {
		a.armWatchdog()
	}
}

// armWatchdog sets the watchdog's timer, which does not run while no subtask has a turn.
func (a *Attempt) armWatchdog() {
	if a.watchdogArmed.Load() || a.watchdogArmed.Swap(true) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.mu.stopped {
		a.mu.armWatchdog.Reset(clock.Beat(a.rt.clock.Now(), watchEvery))
	}
}
