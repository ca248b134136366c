package stream

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// A Context is what a user call sees of the engine: it belongs to one call and one
// key and must not be kept.
type Context[Out any] struct{ r *kernel.Run }

// A Scope is any Context, whatever the operator emits: state handles, tags and
// KeyOf take one.
type Scope interface {
	core() *kernel.Core
	sides() *kernel.Sides
}

func (c Context[Out]) core() *kernel.Core   { return &c.r.Core }
func (c Context[Out]) sides() *kernel.Sides { return c.r.Sides }

// Emit sends v to the main output, with the event time of the row or timer being
// handled. Whatever v points to must not be changed afterwards.
func (c Context[Out]) Emit(v Out) { kernel.Emit(c.r, v) }

// InPortions runs f as the rest of the call, when that has returned. What f emits goes on in portions
// as there is room for it, however much it is; without it, what a call emits must fit into 8 MiB. No
// other row of the operator is handled before f is through.
func (c Context[Out]) InPortions(f func()) { c.r.InPortions(f) }

// fewRows are emitted at once: InPortions is not worth its cost for them.
const fewRows = 256

// SetTime sets the event time of what this call emits from here on, instead of that of the
// row or timer being handled. What is earlier than that may come late to whatever reads it.
func (c Context[Out]) SetTime(at time.Time) {
	c.r.Now = at.UnixMicro()
	c.r.Sides.At = c.r.Now
}

// Count adds n to a counter of the operator, which its metrics show as
// weir_operator_METRIC. The name is a constant of the program, of small letters, digits and
// underscores, and ends in _total; another panics, which fails the attempt.
func (c Context[Out]) Count(metric string, n int64) {
	checkCounter(metric)
	c.r.Count(metric, n)
}

// countDropped counts a row that came too late.
func countDropped(r *kernel.Run) { r.Count(kernel.LateDropped, 1) }

// SetTimer sets the named timer of the current key, replacing it if it is set:
// OnTimer is called when the watermark has reached at. A time that the watermark
// has passed fires with the next watermark. Times count in microseconds; what is
// finer is rounded up.
//
// A name is one of a few constants of the program. It panics, which fails the
// attempt, if the actor has no OnTimer.
func (c Context[Out]) SetTimer(name string, at time.Time) {
	setTimer(c.r, name, at)
}

func setTimer(r *kernel.Run, name string, at time.Time) {
	us := at.UnixMicro()
	if at.Nanosecond()%1000 != 0 {
		us++
	}
	r.SetTimer(name, us)
}

// ClearTimer drops the named timer of the current key, if it is set.
func (c Context[Out]) ClearTimer(name string) { c.r.ClearTimer(name) }

// Clear drops all that is kept of the current key: its timers and what the state
// handles hold at once, the actor's struct when the call returns. A timer set
// after Clear keeps the key, with a struct as new.
func (c Context[Out]) Clear() { c.r.Clear() }

// ClearExceptMaps is Clear for an actor that has deleted the entries of its map states itself. Where state is on disk,
// it saves the search for further entries. Those that are left stay.
func (c Context[Out]) ClearExceptMaps() { c.r.ClearExceptMaps() }

// Time returns the event time of the row or timer being handled, in UTC.
func (c Context[Out]) Time() time.Time { return utc(c.r.Now) }

// Watermark returns the event time that the operator's input has reached, in UTC. In
// OnTimer it is never before the timer.
func (c Context[Out]) Watermark() time.Time { return utc(c.r.Watermark()) }

// Ended reports whether the input has ended, or was drained: OnTimer is called for the
// timers that are left, and no row follows. An actor whose timer stands for the next of
// several things handles all of them now, since a timer that sets itself is not set again.
func (c Context[Out]) Ended() bool { return c.r.Ending() }

// KeyOf returns the key being handled. It panics, which fails the attempt, if the
// operator's keys are not of type K.
func KeyOf[K comparable](ctx Scope) K {
	k, ok := kernel.CurrentKey[K](ctx.core())
	if !ok {
		panic(fmt.Sprintf("stream: KeyOf[%v] in an operator with keys of another type: name the type that KeyBy returns", reflect.TypeFor[K]()))
	}
	return k
}

// utc converts microseconds. It is not inlined, since its callers are compiled for each row type.
//
//go:noinline
func utc(micros int64) time.Time { return time.UnixMicro(micros).UTC() }
