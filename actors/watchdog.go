package actors

import (
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// This file warns about operators that block their subtask. A turn should take about a millisecond, and the subtask
// handles no barrier or other message until it ends. The watchdog only logs the operator's name, once for each long
// turn. It interrupts nothing.
//
// It reads only atomic fields of the subtasks, because a stuck turn holds the subtask's mutex. Its timer runs only
// while subtasks handle messages, so an idle job does not wake the process.

// The watchdog checks every watchEvery for turns that have lasted for longTurn.
const (
	watchEvery = 500 * time.Millisecond
	longTurn   = time.Second
)

// watchdog runs when the timer fires. It arms the timer again if any subtask is handling a message.
func (a *Attempt) watchdog() {
	a.watchdogArmed.Store(false) // first, so that a turn that starts during the check arms the timer itself
	now, busy := a.rt.clock.Monotonic(), false
	for _, sub := range a.subtasks {
		start := sub.turnStart.Load()
		busy = busy || start != 0
		begin := time.Duration(start - 1) // negative between messages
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

// armWatchdog starts the timer unless it is running. It is called for every message, so it tries a cheap load first.
func (a *Attempt) armWatchdog() {
	if a.watchdogArmed.Load() || a.watchdogArmed.Swap(true) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.mu.stopped {
		a.mu.watchdog.Reset(clock.Beat(a.rt.clock.Now(), watchEvery))
	}
}
