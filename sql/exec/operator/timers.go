package operator

import (
	"math"
	"time"

	"github.com/weirstream/weir/stream"
)

// Never is the time of what does not happen.
const Never = int64(math.MaxInt64)

// A TimeContext is a stream.Context or stream.Keys.
type TimeContext interface {
	Ended() bool
	Watermark() time.Time
	ProcessingTime() time.Time
	SetProcessingTimer(name string, at time.Time)
}

// TimerWatermark returns the watermark for a timer. At the end of the input everything is due.
func TimerWatermark[C TimeContext](ctx C) int64 {
	if ctx.Ended() {
		return Never
	}
	return ctx.Watermark().UnixMicro()
}

// RenewTTL sets the processing-time timer at which a key's state has been unchanged for a plan's TTL, if that is not 0.
func RenewTTL[C TimeContext](ctx C, ttl time.Duration) {
	if ttl > 0 {
		ctx.SetProcessingTimer("ttl", ctx.ProcessingTime().Add(ttl))
	}
}

// InPortionsIf runs f as the rest of an actor's call.
func InPortionsIf[Out any](ctx stream.Context[Out], many bool, f func()) {
	if many {
		ctx.InPortions(f)
		return
	}
	f()
}

// An Alarm is the one timer of an actor that waits for several times.
type Alarm = alarm

// Stored: schemas have the name alarm and its exported fields. Never rename them.
type alarm struct {
	Set bool
	At  int64
}

// FireBy makes sure that the timer fires at a time or before it.
func (a *Alarm) FireBy(ctx Timers, at int64) {
	if at != Never && (!a.Set || at < a.At) {
		*a = Alarm{true, at}
		ctx.SetTimer("close", time.UnixMicro(at))
	}
}

// Reset is for after the timer has fired. It sets it again, or forgets the key if the actor keeps nothing.
func (a *Alarm) Reset(ctx Timers, at int64, hasState bool) {
	*a = (Alarm{})
	if hasState {
		a.FireBy(ctx, at)
	} else {
		ctx.ClearExceptMaps()
	}
}

// Timers is a stream.Context of any output type.
type Timers interface {
	SetTimer(name string, at time.Time)
	ClearExceptMaps()
}

// AddTime adds a span to a time without overflow. What is never stays so.
func AddTime(at, span int64) int64 {
	switch sum := at + span; {
	case at == Never || span > 0 && sum < at:
		return Never
	case span < 0 && sum > at:
		return math.MinInt64
	default:
		return sum
	}
}
