package operator

import (
	"math"
	"time"

	"github.com/weirstream/weir/stream"
)

// This file has helpers for the timers of actors, which are the keyed operators of stream.Actors (like Flink's
// KeyedProcessFunction). Times are microseconds since 1970.
//
// An actor that waits for many times, such as the ends of its windows, uses an Alarm. That is a single event-time
// timer, which is never later than the earliest of those times. It may fire early, so the actor checks what is due and
// then sets it again.

// Never is a time that the watermark does not reach before the input ends.
const Never = int64(math.MaxInt64)

// A TimeContext is a stream.Context or stream.Keys.
type TimeContext interface {
	Ended() bool
	Watermark() time.Time
	ProcessingTime() time.Time
	SetProcessingTimer(name string, at time.Time)
}

// TimerWatermark returns the watermark for a timer callback. At the end of the input it is Never, so everything is due.
func TimerWatermark[C TimeContext](ctx C) int64 {
	if ctx.Ended() {
		return Never
	}
	return ctx.Watermark().UnixMicro()
}

// RenewTTL moves the processing-time timer at which the state of the current key expires. A ttl of 0 sets no timer.
func RenewTTL[C TimeContext](ctx C, ttl time.Duration) {
	if ttl > 0 {
		ctx.SetProcessingTimer("ttl", ctx.ProcessingTime().Add(ttl))
	}
}

// InPortionsIf runs f, which must be the last thing that an actor's call does. If f may emit many rows, it runs through
// Context.InPortions, which applies backpressure to them. For a few rows, that is not worth its cost.
func InPortionsIf[Out any](ctx stream.Context[Out], many bool, f func()) {
	if many {
		ctx.InPortions(f)
		return
	}
	f()
}

// An Alarm is the stored state of an actor's only event-time timer.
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

// Reset must be called after the timer has fired. It sets the timer to at, or frees the key if it has no state left.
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

// AddTime adds a span to a time, and saturates instead of overflowing. Never stays Never.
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
