package stream

import (
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// An Actor handles the rows of one key. Its type is a pointer to a struct whose
// exported fields are the key's state: one value per key, loaded before the call
// and kept after it. Calls for all keys of a subtask come one after the other.
//
// Fields tagged `state:"-"` are parameters: the factory sets them for every key,
// also after its state was loaded, and they are not stored.
type Actor[In, Out any] interface {
	Receive(ctx Context[Out], e In)
}

// Timed is an Actor that sets timers. An actor with an OnTimer of another shape is
// refused by Build.
type Timed[Out any] interface {
	// OnTimer is called when the watermark has reached the timer; the timer is no
	// longer set then.
	//
	// At the end of the input, which a drained job reaches as well, all timers that
	// are set fire in the order of their times, and so do those that they set. Only a
	// name that led there is not set again: a timer that always sets itself fires once
	// more, and the job ends. What is not set counts as timers_dropped_at_end_total; with
	// Context.Ended an actor does then what it would do later.
	OnTimer(ctx Context[Out], name string, at time.Time)
}

// Bundled is an Actor that emits what a bundle of its rows has changed, and not what each row did. A bundle is the
// rows that a subtask handles in one step. No checkpoint comes within it, so what the actor notes for OnBundle may be
// in fields that are not stored.
type Bundled[Out any] interface {
	// OnBundle is called at least once after the last row of a bundle, with the event time of one of its rows.
	OnBundle(ctx Context[Out])
}

// bundles reports whether an actor that is Bundled uses that. One of this package may decline it.
func bundles(actor any) bool {
	optional, ok := actor.(interface{ bundles() bool })
	return !ok || optional.bundles()
}

// An Actor2 handles the rows of one key from two streams.
type Actor2[L, R, Out any] interface {
	ReceiveLeft(ctx Context[Out], l L)
	ReceiveRight(ctx Context[Out], r R)
}

// Actors runs one actor per key. init makes the actor of a new key; it must return
// a new value each time. uses lists the state handles and tags that the actor
// uses.
func Actors[K comparable, In, Out any, A Actor[In, Out]](s Keyed[K, In], name string, init func() A, uses ...Use) Stream[Out] {
	rows := actorPort{edge: s.edge, call: receiverOf[In, Out, A]()}
	return Stream[Out]{g: s.s.g, edge: s.s.g.addActors(name, "actors", actorTypeOf[Out](init), uses, rows)}
}

//go:noinline
func receiverOf[In, Out any, A Actor[In, Out]]() kernel.ActorCall {
	return func(a unsafe.Pointer, r *kernel.Run, row unsafe.Pointer) {
		(*(*A)(unsafe.Pointer(&a))).Receive(Context[Out]{r}, *(*In)(row))
	}
}

// Connect runs one actor per key over two streams with keys of the same type. Rows
// of the two come in no particular order between them.
func Connect[K comparable, L, R, Out any, A Actor2[L, R, Out]](l Keyed[K, L], r Keyed[K, R], name string, init func() A, uses ...Use) Stream[Out] {
	left := actorPort{edge: l.edge, call: func(a unsafe.Pointer, r *kernel.Run, row unsafe.Pointer) {
		(*(*A)(unsafe.Pointer(&a))).ReceiveLeft(Context[Out]{r}, *(*L)(row))
	}}
	right := actorPort{edge: r.edge, call: func(a unsafe.Pointer, r *kernel.Run, row unsafe.Pointer) {
		(*(*A)(unsafe.Pointer(&a))).ReceiveRight(Context[Out]{r}, *(*R)(row))
	}}
	return Stream[Out]{g: l.s.g, edge: l.s.g.addActors(name, "connect", actorTypeOf[Out](init), uses, left, right)}
}

// An actorPort is an input of an actor operator. Its rows go either to call or to rules.
type actorPort struct {
	edge  *edge
	call  kernel.ActorCall
	rules kernel.RulesInput
}

// An actorType is the type of an actor with its factory and its optional methods, each nil if it is missing. They may
// be called only if kernel.CheckActor accepts the type, since they take it for a pointer.
type actorType struct {
	typ                        reflect.Type
	out                        kernel.RowType
	init                       func() unsafe.Pointer
	onTimer, onProcessingTimer kernel.TimerCall
	seed                       kernel.SeedCall
	onBundle                   func(a unsafe.Pointer, r *kernel.Run)
}

func actorTypeOf[Out, A any](init func() A) *actorType {
	t := &actorType{typ: reflect.TypeFor[A](), out: kernel.RowsOf[Out]()}
	if init != nil {
		t.init = func() unsafe.Pointer {
			a := init()
			return *(*unsafe.Pointer)(unsafe.Pointer(&a))
		}
	}
	var zero A
	if _, ok := any(zero).(Timed[Out]); ok {
		t.onTimer = func(a unsafe.Pointer, r *kernel.Run, name string, at int64) {
			any(*(*A)(unsafe.Pointer(&a))).(Timed[Out]).OnTimer(Context[Out]{r}, name, utc(at))
		}
	}
	if _, ok := any(zero).(ProcessingTimed[Out]); ok {
		t.onProcessingTimer = func(a unsafe.Pointer, r *kernel.Run, name string, at int64) {
			any(*(*A)(unsafe.Pointer(&a))).(ProcessingTimed[Out]).OnProcessingTimer(Context[Out]{r}, name, utc(at))
		}
	}
	if _, ok := any(zero).(Bundled[Out]); ok {
		t.onBundle = func(a unsafe.Pointer, r *kernel.Run) {
			any(*(*A)(unsafe.Pointer(&a))).(Bundled[Out]).OnBundle(Context[Out]{r})
		}
	}
	if _, ok := any(zero).(seededActor[Out]); ok {
		t.seed = func(a unsafe.Pointer, r *kernel.Run, part string) {
			any(*(*A)(unsafe.Pointer(&a))).(seededActor[Out]).Seed(Context[Out]{r}, part)
		}
	}
	return t
}

// addActors adds an actor operator.
func (g *Graph) addActors(name, typ string, t *actorType, uses []Use, ports ...actorPort) *edge {
	op := &opSpec{name: name, typ: typ}
	spec := kernel.ActorSpec{Out: t.out, Init: t.init, Timer: t.onTimer, Seed: t.seed, RawKeys: g.hasRawKeys(name)}
	for _, p := range ports {
		in := p.edge.keyedIn(name)
		op.ins = append(op.ins, in)
		spec.Inputs = append(spec.Inputs, kernel.ActorInput{Keys: in.keys, Call: p.call, Rules: p.rules})
	}
	if m, ok := t.typ.MethodByName("OnTimer"); ok && t.onTimer == nil {
		g.refuseTimer(name, t, m)
	}
	if err := kernel.CheckActor(t.typ); err != nil {
		g.fault("operator %q: %w", name, err)
		return g.addOp(op, t.out, uses)
	}
	spec.State, spec.States = t.typ.Elem(), handlesOf(uses)
	if t.init == nil {
		g.fault("operator %q has no factory: pass a function that returns a new %v", name, t.typ)
	} else if t.onBundle != nil && bundles(reflect.NewAt(spec.State, t.init()).Interface()) {
		spec.Bundle = t.onBundle
	}
	op.states = kernel.ActorStates(spec.State, spec.Timer != nil)
	op.runner = func(sides *kernel.Sides) (spi.Runner, error) { return kernel.NewActors(spec, sides), nil }
	if t.onProcessingTimer != nil {
		op.states = append(op.states, kernel.ProcessingTimerStates()...)
		op.runner = func(sides *kernel.Sides) (spi.Runner, error) {
			return kernel.NewClockedActors(spec, t.onProcessingTimer, sides), nil
		}
	} else if m, ok := t.typ.MethodByName("OnProcessingTimer"); ok {
		g.refuseTimer(name, t, m)
	}
	return g.addOp(op, t.out, uses)
}

// refuseTimer reports a timer method with the wrong signature.
func (g *Graph) refuseTimer(name string, t *actorType, m reflect.Method) {
	g.fault("operator %q: %v has %v, which would never be called: "+
		"write %s(ctx stream.Context[%v], name string, at time.Time)", name, t.typ, m.Type, m.Name, t.out.Elem())
}
