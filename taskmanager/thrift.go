package taskmanager

import (
	"sync/atomic"
	"time"
)

// thriftFor is how long processors are scarce behind a handover: until memory has filled, as a rule.
const thriftFor = time.Minute

// gatherFor is how long rows gather since threads were seen waiting. That they wait no more just then is often the gathering's doing.
const gatherFor = 50 * time.Millisecond

// A thrift lets the sources of an attempt gather their rows around a handover, while threads wait for a processor. Rows
// that travel a few at a time take a third of two processors for their messages alone.
type thrift struct {
	until  atomic.Int64 // monotonic; 0: there was no handover
	gather atomic.Int64 // monotonic: rows do until then
}

// begin is called when a handover is near, or has just been.
func (t *thrift) begin(o *Options) {
	t.until.Store(int64(o.Clock.Monotonic() + thriftFor))
	if o.Scarce != nil {
		o.Scarce(thriftFor)
	}
}

// gathers is actors.Options.Gathers.
func (t *thrift) gathers(o *Options) bool {
	if t.until.Load() == 0 {
		return false
	}
	now := o.Clock.Monotonic()
	if int64(now) >= t.gather.Load() && t.crowded(o) {
		t.gather.Store(int64(now + gatherFor))
	}
	return int64(now) < t.gather.Load()
}

// crowded is actors.Options.Crowded.
func (t *thrift) crowded(o *Options) bool {
	until := t.until.Load()
	return until != 0 && o.Crowded != nil && int64(o.Clock.Monotonic()) < until && o.Crowded()
}
