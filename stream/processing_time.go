package stream

import "time"

// ProcessingTimed is an Actor that sets processing-time timers. It may set event-time timers as well, if it is
// also Timed. An actor with an OnProcessingTimer of another shape is refused by Build.
//
//	func (o *Order) Receive(ctx stream.Context[Reminder], e Event) {
//		ctx.SetProcessingTimer("remind", ctx.ProcessingTime().Add(time.Hour))
//	}
//
//	func (o *Order) OnProcessingTimer(ctx stream.Context[Reminder], name string, at time.Time) {
//		ctx.Emit(Reminder{Order: stream.KeyOf[string](ctx)})
//		ctx.Clear()
//	}
//
// In a test, streamtest's Harness.Wait moves the clock and fires the timers.
type ProcessingTimed[Out any] interface {
	// OnProcessingTimer is called when the clock has reached the timer, whatever the watermark is; the
	// timer is no longer set then. Timers are checkpointed and move with their keys, and those that came
	// due while the job was down fire as soon as it is restored.
	//
	// Emitted rows have the event time just after the watermark, so that they are not late. Where there
	// is no watermark yet, they have the processing time.
	//
	// At the end of the input, which a drained job reaches as well, all processing-time timers fire at
	// once, before the remaining event-time timers, and Context.Ended is true. A processing-time timer
	// that is set then never fires, and counts in timers_dropped_at_end_total.
	OnProcessingTimer(ctx Context[Out], name string, at time.Time)
}

// ProcessingTime returns the time of the machine's clock, in UTC. It does not change within a call. Unlike
// time.Now, it follows the clock of streamtest in a test.
func (c Context[Out]) ProcessingTime() time.Time { return utc(c.r.ProcessingTime()) }

// SetProcessingTimer sets the named processing-time timer of the current key, replacing it if it is set:
// OnProcessingTimer is called when the clock has reached at. A time in the past fires at once, after this
// call. Names are as for SetTimer, and are separate from those of event-time timers.
//
// It panics, which fails the attempt, if the actor has no OnProcessingTimer.
func (c Context[Out]) SetProcessingTimer(name string, at time.Time) {
	c.r.SetProcessingTimer(name, at.Add(time.Microsecond-1).UnixMicro())
}

// ClearProcessingTimer drops the named processing-time timer of the current key, if it is set.
func (c Context[Out]) ClearProcessingTimer(name string) { c.r.ClearProcessingTimer(name) }
