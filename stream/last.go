package stream

// Last keeps of the rows of a key the one with the latest event time, of equal times the one that
// came last: what was sent again in a newer state is there once. order, unless it is nil, tells
// which row is later instead, as slices.SortFunc takes it.
//
// One row of each key is kept for ever.
func Last[K comparable, T any](s Keyed[K, T], name string, order func(a, b T) int) Stream[Change[T]] {
	changes := ownChanges()
	changes.key = keyOfRows(func(c Change[T]) K { return s.key(c.Row) })
	out := Actors(s, name, func() *last[T] { return &last[T]{order: order} })
	out.edge.produces(func() changelog { return changes }, true)
	return out
}

// last is the actor of a key.
type last[T any] struct {
	Has bool
	At  int64
	Row T

	order func(a, b T) int `state:"-"`
	open  bool             `state:"-"` // a bundle is
	was   *T               `state:"-"` // the row before it; nil: there was none
}

// Receive implements Actor.
func (l *last[T]) Receive(ctx Context[Change[T]], row T) {
	if l.Has && (l.order == nil && ctx.r.Now < l.At || l.order != nil && l.order(row, l.Row) < 0) {
		return
	}
	if !l.open {
		l.open = true
		if l.Has {
			before := l.Row
			l.was = &before
		}
	}
	l.Has, l.At, l.Row = true, ctx.r.Now, row
}

func (l *last[T]) OnBundle(ctx Context[Change[T]]) {
	if l.open {
		now := l.Row
		tell(ctx, l.was, &now)
		l.open, l.was = false, nil
	}
}
