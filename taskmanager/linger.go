package taskmanager

import (
	"sync/atomic"
	"time"
)

// handoverWindow is how long processors are scarce behind a handover: until memory has filled, as a rule.
const handoverWindow = time.Minute

// lingerFor is how long rows gather since threads were seen waiting. That they wait no more just then is often the gathering's doing.
const lingerFor = 50 * time.Millisecond

// A lingerPolicy lets the sources of an attempt gather their rows around a handover, while threads wait for a processor. Rows
// that travel a few at a time take a third of two processors for their messages alone.
type lingerPolicy struct {
	windowEnd atomic.Int64 // monotonic; 0: there was no handover
	lingerEnd atomic.Int64 // monotonic: rows do until then
}

// openWindow is called when a handover is near, or has just been.
func (t *lingerPolicy) openWindow(o *Options) {
	t.windowEnd.Store(int64(o.Clock.Monotonic() + handoverWindow))
	if o.Scarce != nil {
		o.Scarce(handoverWindow)
	}
}

// shouldLinger is actors.Options.Gathers.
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

// cpuContended is actors.Options.Crowded.
func (t *lingerPolicy) cpuContended(o *Options) bool {
	until := t.windowEnd.Load()
	return until != 0 && o.Crowded != nil && int64(o.Clock.Monotonic()) < until && o.Crowded()
}
