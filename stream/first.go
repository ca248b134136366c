package stream

import (
	"time"

	"github.com/weirstream/weir/dataflow"
)

// First returns the first row that comes for each key, and drops those that follow until
// within of event time has passed since it: what was sent twice arrives once. A key that
// comes again later is new.
func First[K comparable, T any](s Keyed[K, T], name string, within time.Duration) Stream[T] {
	return FirstChanges(s, name, within, nil)
}

// FirstChanges is First for rows that have a change kind. It never drops a row of the kind Delete or UpdateBefore, and
// after a Delete the next row of the key is new. If kind is nil, all rows are inserts.
func FirstChanges[K comparable, T any](s Keyed[K, T], name string, within time.Duration, kind func(T) ChangeKind) Stream[T] {
	if within <= 0 {
		s.s.g.fault("operator %q forgets its keys after %v: it must be positive", name, within)
	}
	return Actors(s, name, func() *first[T] { return &first[T]{within: within, kind: kind} }).Keeps(within.String()).Describe("for " + within.String())
}

// first is the actor of a key. It lives while the key is known.
type first[T any] struct {
	Until int64 // event time in microseconds

	within time.Duration      `state:"-"`
	kind   func(T) ChangeKind `state:"-"`
}

// Receive implements Actor.
func (f *first[T]) Receive(ctx Context[T], row T) {
	if f.kind != nil {
		if kind := f.kind(row); kind == dataflow.Delete || kind == dataflow.UpdateBefore {
			ctx.Emit(row)
			if kind == dataflow.Delete || f.Until == 0 {
				ctx.Clear()
			}
			return
		}
	}
	if f.Until != 0 && ctx.Time().UnixMicro() < f.Until {
		return
	}
	until := ctx.Time().Add(f.within)
	f.Until = until.UnixMicro()
	ctx.SetTimer("forget", until)
	ctx.Emit(row)
}

// OnTimer implements Timed.
func (f *first[T]) OnTimer(ctx Context[T], _ string, _ time.Time) { ctx.Clear() }
