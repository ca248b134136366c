package stream

import "sync"

// RetractByKey declares that the key of s is the unique key of its rows, and makes each retraction carry
// the row that was inserted with that key. Put it behind a function that may return something else for a
// retraction than it did for the insertion, because it reads a clock or a service or changes in an upgrade,
// and behind a source whose deletions carry only the key.
//
//	priced := stream.Map(products, "priced", price)
//	byID := stream.KeyBy(priced, func(c stream.Change[Priced]) int64 { return c.Row.ID })
//	stream.Write(stream.RetractByKey(byID, "priced by id"), "out", delta.Table("gold/prices", delta.Key("id")))
//
// The source or actor that makes the changes must emit a row before its retraction, from one subtask, as a
// source does when both are in one partition. The operator stores every current row. A retraction whose
// key has no row passes unchanged, and counts in unmatched_retractions_total.
func RetractByKey[K comparable, T any](s Keyed[K, Change[T]], name string) Stream[Change[T]] {
	input := sync.OnceValue(func() changelog { return changelog{ordered: traceChanges(s.edge.in(), true).ordered} })
	rows := newBag[T]("rows", input)
	rows.keyed = true
	out := Actors(s, name, func() *retractor[T] { return &retractor[T]{rows: rows} }, rows.rows, rows.aside)
	out.edge.produces(func() changelog {
		return changelog{ordered: traceChanges(s.edge.in(), true).ordered, complete: true, key: keyOfRows(s.key)}
	}, checkSteady[Change[T]](s.edge.in(), "") != nil)
	return out
}

// retractor is the actor of a key.
type retractor[T any] struct {
	Changes int64 // so far; it orders the rows by age
	Rows    int64

	rows *bag[T] `state:"-"`
}

// Receive implements Actor.
func (r *retractor[T]) Receive(ctx Context[Change[T]], c Change[T]) {
	r.Changes++
	e := r.rows.apply(ctx, c, r.Changes)
	ctx.Emit(Change[T]{c.Kind, e.row})
	if r.Rows += e.n; r.Rows == 0 && r.rows.empty(ctx) {
		ctx.Clear()
	}
}
