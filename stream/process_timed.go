package stream

import (
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// A TimedProcessor is a KeyedProcessor with KeyedSpec.Timers.
type TimedProcessor[S, Out any] interface {
	// OnTimers is called with keys whose timers the watermark has reached. They are no longer set then.
	OnTimers(keys Keys[S, Out]) error
}

// A ProcessingTimedProcessor is a KeyedProcessor with KeyedSpec.ProcessingTimers.
type ProcessingTimedProcessor[S, Out any] interface {
	// OnProcessingTimer is called with one key, which is not held. Otherwise it is as that of ProcessingTimed.
	OnProcessingTimer(key Keys[S, Out], name string) error
}

// bindTimers sets the timer functions that the spec asks for, if the processor has them.
func (spec KeyedSpec[S, In, Out]) bindTimers(of *kernel.BlockSpec, processor any) {
	if p, ok := processor.(TimedProcessor[S, Out]); ok && spec.Timers {
		of.Fire = func(r *kernel.Run, b *kernel.Block) error { return p.OnTimers(Keys[S, Out]{r, b}) }
	}
	if p, ok := processor.(ProcessingTimedProcessor[S, Out]); ok && spec.ProcessingTimers {
		of.FireProcessing = func(r *kernel.Run, b *kernel.Block, name string) error {
			return p.OnProcessingTimer(Keys[S, Out]{r, b}, name)
		}
	}
}

// SetTimer sets the one event-time timer of the current key, which must have a state, unless that timer is set to an
// earlier time. After the end of the input it only counts as timers_dropped_at_end_total.
func (k Keys[S, Out]) SetTimer(at time.Time) { k.b.SetTimer(at.UnixMicro()) }

// SetProcessingTimer is as that of a Context.
func (k Keys[S, Out]) SetProcessingTimer(name string, at time.Time) {
	Context[Out]{k.r}.SetProcessingTimer(name, at)
}

// Time returns the event time that Emit gives to rows. In an operator with timers, Read and Change set it to that of
// the key's row or timer. In any other it is the latest that the subtask has seen.
func (k Keys[S, Out]) Time() time.Time { return utc(k.r.Now) }

// SetTime changes Time.
func (k Keys[S, Out]) SetTime(at time.Time) { Context[Out]{k.r}.SetTime(at) }

// Watermark is as that of a Context.
func (k Keys[S, Out]) Watermark() time.Time { return utc(k.r.Watermark()) }

// Ended is as that of a Context.
func (k Keys[S, Out]) Ended() bool { return k.r.Ending() }

func (k Keys[S, Out]) sides() *kernel.Sides { return k.r.Sides }
