package kernel

import (
	"context"
	"errors"
	"reflect"
	"runtime/debug"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An operator that has opted in to dead letters runs each user call so that a failure can be undone. The work is
// done by isolated for stateless operators, and transaction for actors.
//
// No row is sent during a call that may be undone. A send runs the chained operators, whose panics must still
// fail the job.

// BadRecords counts the failed calls.
const BadRecords = "bad_records_total"

// A Failure is a user call that failed and was undone.
type Failure struct {
	Err    error // a spi.Panic if it panicked
	Row    any   // points to the row, which is valid during the report; nil for a timer
	Input  int
	Timer  string // its name
	Key    any    // nil if there is none, or the key function failed
	Time   int64
	Change dataflow.ChangeKind
}

// Letters is where an operator reports failed calls.
type Letters struct {
	Sides  *Sides        // all side outputs of the operator
	Report func(Failure) // emits to one of them
}

func (l *Letters) add(h spi.Host, f Failure) {
	h.Count(BadRecords, 1)
	l.Report(f)
}

// Guard returns a runner that reports failed calls to l and continues. newRunner makes an actor operator without
// bundles or rules, an operator of calls, or a stateless one.
func Guard(newRunner func(*Sides) (spi.Runner, error), newSides func() *Sides, l *Letters) (spi.Runner, error) {
	r, err := newRunner(l.Sides)
	if err != nil {
		return nil, err
	}
	switch r := r.(type) {
	case interface{ guard(*Letters) }:
		r.guard(l)
	case *processLoaded:
		r.isolate(newSides, l)
	default:
		return newIsolated(func() (spi.Runner, error) { return newRunner(newSides()) }, l), nil
	}
	return r, nil
}

// GuardRouter makes the router in front of a guarded operator survive a key function that panics. Such a row
// travels with the zero key, and the operator, which calls the function again, reports it.
func GuardRouter(r spi.Router) spi.Router {
	if g, ok := r.(interface{ guardKeys() }); ok {
		g.guardKeys()
	}
	return r
}

// try returns the error of f, or its panic as a spi.Panic.
func try(f func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case spi.Panic:
			err = p
		default:
			err = spi.Panic{Value: p, Stack: string(debug.Stack())}
		}
	}()
	return f()
}

// stops reports whether user code asks for the job to stop, which no dead letter replaces.
func stops(err error) bool { return errors.Is(err, spi.ErrStop) }

// ignorePanic must be deferred directly.
func ignorePanic() { _ = recover() }

func (r *hashRouter) guardKeys() { r.keys = r.keys.orZero() }

func (x *actors) guard(l *Letters) {
	t := &transaction{core: &x.Core, portions: &x.portions, letters: l, main: x.out}
	x.transaction = t
	inputs := make([]ActorInput, len(x.spec.Inputs))
	for i, in := range x.spec.Inputs {
		inputs[i] = in.guarded(t, i)
	}
	x.spec.Inputs, x.spec.Timer = inputs, guardTimer(t, x.spec.Timer)
}

func (x *clocked) guard(l *Letters) {
	x.actors.guard(l)
	x.call = guardTimer(x.transaction, x.call)
}

func guardTimer(t *transaction, call TimerCall) TimerCall {
	if call == nil {
		return nil
	}
	return func(a unsafe.Pointer, r *Run, name string, at int64) {
		t.run(Failure{Timer: name}, func() {}, func() { call(a, r, name, at) })
	}
}

func (p ActorInput) guarded(t *transaction, port int) ActorInput {
	key, elem := p.Keys.key.new(), p.Keys.rows.Elem()
	return ActorInput{Keys: p.Keys.orZero(), Call: func(a unsafe.Pointer, r *Run, row unsafe.Pointer) {
		failure := Failure{Row: reflect.NewAt(elem, row).Interface(), Input: port}
		t.run(failure, func() { p.Keys.extract(key, array{base: row}, 1) }, func() { p.Call(a, r, row) })
	}}
}

// A failedCall is the error of an asynchronous call whose row becomes a dead letter.
type failedCall struct {
	error
	letters *Letters
}

// tryCall runs an asynchronous call. An error that follows the end of the attempt says nothing about the row.
func tryCall(ctx context.Context, l *Letters, call func() error) error {
	err := try(call)
	if err == nil || stops(err) || ctx.Err() != nil {
		return err
	}
	return failedCall{err, l}
}

// report sends the dead letter, unless there is no room for it.
func (c failedCall) report(h spi.Host, f Failure) (sent bool) {
	if c.letters.Sides.Room(h, 1) == 0 {
		return false
	}
	f.Err = c.error
	c.letters.add(h, f)
	c.letters.Sides.Flush(h)
	return true
}

func (c *calls[In, Out]) guard(l *Letters) {
	call := c.spec.Call
	c.spec.Call = func(ctx context.Context, row In) (out Out, err error) {
		err = tryCall(ctx, l, func() (err error) {
			out, err = call(ctx, row)
			return err
		})
		return out, err
	}
}

// guard treats a panic on the turn as a cache miss. The call that follows runs the same functions, and reports it.
func (c *knownCalls[In, Out]) guard(l *Letters) {
	c.calls.guard(l)
	known := c.known
	c.known = func(row In, now int64) (out Out, ok bool) {
		defer ignorePanic()
		return known(row, now)
	}
}
