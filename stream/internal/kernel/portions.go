package kernel

import (
	"iter"
	"runtime/debug"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A call that emits more than there is room for leaves the rest of its work to InPortions. That
// runs as a coroutine, which Emit suspends while there is no room, and which goes on in the next
// Step or Advance. Until it is through, the state of the operator stands still: nobody else is
// called, and nothing is frozen or evicted.

// portions is the rest of a call.
type portions struct {
	rest []func()                // what the call left to do
	next func() (struct{}, bool) // goes on with it; nil: nothing is suspended
	stop func()
	wait func(struct{}) bool // suspends it, from within; nil outside of it
	most int                 // rows that may be collected until room is looked at again

	owed  bool     // the row of the call counts as consumed by the next Step
	ids   []uint32 // keys that have yet to tell what their bundle changed,
	times []int64  // and the event times of their rows
	thawn func()   // what the end of a freeze has to do
}

// givenUp unwinds a suspended call for good.
type givenUp struct{}

// coroutine is iter.Pull, but tells where f panicked.
func coroutine(f func(yield func(struct{}) bool)) (next func() (struct{}, bool), stop func()) {
	return iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			switch p := recover().(type) {
			case nil, givenUp:
			case spi.Panic:
				panic(p)
			default:
				panic(spi.Panic{Value: p, Stack: string(debug.Stack())})
			}
		}()
		f(yield)
	})
}

// InPortions runs f when the call has returned, as the rest of it: see stream.Context.
func (r *Run) InPortions(f func()) {
	if r.wait != nil {
		f()
		return
	}
	r.rest = append(r.rest, f)
}

// goOn runs the rest of the call as far as there is room, and reports whether it is through.
func (r *Run) goOn() bool {
	if r.next == nil {
		r.next, r.stop = coroutine(func(yield func(struct{}) bool) {
			r.wait, r.most, r.Sides.wait = yield, 0, r.portion
			defer func() { r.wait, r.Sides.wait = nil, nil }()
			for _, f := range r.rest {
				f()
			}
		})
	}
	if _, suspended := r.next(); suspended {
		return false
	}
	r.rest, r.next, r.stop = nil, nil, nil
	return true
}

// portion makes sure that there is room for a row: it sends what was emitted, and suspends the
// call until there is.
func (r *Run) portion() {
	if r.most = r.room(); r.most > r.out.len() {
		return
	}
	r.flush()
	at, change, was := r.Sides.At, r.Sides.Change, r.Core
	for r.most = r.room(); r.most == 0; r.most = r.room() {
		if !r.wait(struct{}{}) {
			panic(givenUp{})
		}
	}
	r.Sides.At, r.Sides.Change = at, change
	r.firing, r.ending, r.at = was.firing, was.ending, was.at
}

// resume goes on with a call that is suspended, and reports whether none is any more.
func (x *actors) resume() bool {
	if x.next == nil {
		return true
	}
	if !x.goOn() {
		return false
	}
	x.finish()
	x.Sides.Change = dataflow.Insert
	if ids, times := x.portions.ids, x.times; len(ids) > 0 {
		x.portions.ids, x.times = nil, nil
		if !x.bundle(ids, times) {
			return false
		}
	}
	x.timer.after = dataflow.MinTime
	if x.thawn != nil {
		x.thawn()
		x.thawn = nil
	}
	return true
}

// Paused implements spi.Pauser.
func (x *actors) Paused() bool { return x.next != nil }

// GiveUp implements spi.Pauser.
func (x *actors) GiveUp() {
	defer func() { _ = recover() }() // what it defers may panic
	if x.next != nil {
		x.stop()
	}
}
