package taskmanager

import (
	"sync/atomic"
	"time"
)

// This file decides when sources linger, in the sense of Kafka's linger.ms: they wait a few milliseconds before
// reading, to get larger batches. In a handover, where a running job moves to a new attempt, the old and the new
// attempt compete for the CPU. Rows that travel a few at a time can then use a third of two cores for messaging alone.
//
// Invariant: sources linger only within handoverWindow of a handover, and only during or just after CPU contention. At
// all other times latency is not traded for throughput.

// handoverWindow is how long CPU time is considered scarce after a handover. That is usually enough for the new
// attempt's caches to fill.
const handoverWindow = time.Minute

// lingerFor is how long sources keep lingering after contention was seen. Lingering itself often ends the contention,
// so stopping at once would only bring it back.
const lingerFor = 50 * time.Millisecond

// A lingerPolicy belongs to one attempt. It is safe for concurrent use.
type lingerPolicy struct {
	windowEnd atomic.Int64 // monotonic time; 0 if there was no handover
	lingerEnd atomic.Int64 // monotonic time
}

// openWindow is called when a handover is near or has just happened.
func (t *lingerPolicy) openWindow(o *Options) {
	t.windowEnd.Store(int64(o.Clock.Monotonic() + handoverWindow))
	if o.OnHandover != nil {
		o.OnHandover(handoverWindow)
	}
}

// shouldLinger reports whether a source should wait for more rows. It is actors.Options.ShouldLinger.
func (t *lingerPolicy) shouldLinger(o *Options) bool {
	if t.windowEnd.Load() == 0 {
		return false
	}
	now := o.Clock.Monotonic()
	if int64(now) >= t.lingerEnd.Load() && t.cpuContended(o) {
		t.lingerEnd.Store(int64(now + lingerFor))
	}
	return int64(now) < t.lingerEnd.Load()
}

// cpuContended reports whether threads are waiting for a processor within the window. It is
// actors.Options.CPUContended.
func (t *lingerPolicy) cpuContended(o *Options) bool {
	until := t.windowEnd.Load()
	return until != 0 && o.CPUContended != nil && int64(o.Clock.Monotonic()) < until && o.CPUContended()
}
