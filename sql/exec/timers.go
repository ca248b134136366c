package exec

import (
	"math"
	"time"

	"github.com/weirstream/weir/stream"
)

// never is the time of what does not happen.
const never = int64(math.MaxInt64)

// A timeContext is a stream.Context or stream.Keys.
type timeContext interface {
	Ended() bool
	Watermark() time.Time
	ProcessingTime() time.Time
	SetProcessingTimer(name string, at time.Time)
}

// reached returns the watermark for a timer. At the end of the input everything is due.
func reached[C timeContext](ctx C) int64 {
	if ctx.Ended() {
		return never
	}
	return ctx.Watermark().UnixMicro()
}

// renew sets the processing-time timer at which a key's state has been unchanged for a plan's TTL, if that is not 0.
func renew[C timeContext](ctx C, ttl time.Duration) {
	if ttl > 0 {
		ctx.SetProcessingTimer("ttl", ctx.ProcessingTime().Add(ttl))
	}
}

// inPortionsIf runs f as the rest of an actor's call.
func inPortionsIf[Out any](ctx stream.Context[Out], many bool, f func()) {
	if many {
		ctx.InPortions(f)
		return
	}
	f()
}

// An alarm is the one timer of an actor that waits for several times.
type alarm struct {
	Set bool
	At  int64
}

// by makes sure that the timer fires at a time or before it.
func (a *alarm) by(ctx timers, at int64) {
	if at != never && (!a.Set || at < a.At) {
		*a = alarm{true, at}
		ctx.SetTimer("close", time.UnixMicro(at))
	}
}

// reset is for after the timer has fired. It sets it again, or forgets the key if the actor keeps nothing.
func (a *alarm) reset(ctx timers, at int64, keeps bool) {
	*a = (alarm{})
	if keeps {
		a.by(ctx, at)
	} else {
		ctx.ClearExceptMaps()
	}
}

// timers is a stream.Context of any output type.
type timers interface {
	SetTimer(name string, at time.Time)
	ClearExceptMaps()
}
