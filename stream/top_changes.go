package stream

import "slices"

// TopChanges is Top as a result that changes: a bundle of rows tells of each rank the row that it
// had and the one that it has now, and nothing of ranks that end as they began. Places have no
// Change, and none is Vacant.
//
//	top := stream.TopChanges(byRegion, "best sellers", best, func(p stream.Place[string], s Sales) Row { return Row{p.Key, p.Rank, s.Product, s.Cents} })
//	stream.Write(top, "table", delta.Table("gold/best_sellers", delta.Key("region", "rank")))
func TopChanges[K comparable, T, Out any](s Keyed[K, T], name string, r Ranking[T], result func(Place[K], T) Out, uses ...Use) Stream[Change[Out]] {
	t := &topOf[K, T, Change[Out]]{Ranking: r, net: true, late: func(ctx Context[Change[Out]], _ T) { ctx.countDropped() }}
	if result != nil {
		t.result = func(p Place[K], kind ChangeKind, row T) Change[Out] { return Change[Out]{kind, result(p, row)} }
	}
	return t.add(s, name, uses).unsteady(!r.windows).produces(ownChanges)
}

func (t *top[K, T, Out]) bundles() bool { return t.of.net }

// remember keeps the best rows of a window that is about to change.
func (t *top[K, T, Out]) remember(w *ranked[T]) {
	if t.of.net && !slices.ContainsFunc(t.was, func(o ranked[T]) bool { return o.Start == w.Start }) {
		t.was = append(t.was, ranked[T]{Start: w.Start, End: w.End, Rows: slices.Clone(w.Rows[:min(len(w.Rows), t.of.n)])})
	}
}

func (t *top[K, T, Out]) bundled(ctx Context[Out]) {
	if t.of.n*len(t.was) > fewRows {
		ctx.InPortions(func() { t.tellBundle(ctx) })
		return
	}
	t.tellBundle(ctx)
}

func (t *top[K, T, Out]) tellBundle(ctx Context[Out]) {
	for _, was := range t.was {
		now, p := t.open(was.Start, was.End).Rows, t.place(ctx, &was)
		for i := range min(t.of.n, max(len(was.Rows), len(now))) {
			p.Rank = i + 1
			switch {
			case i >= len(was.Rows):
				ctx.Emit(t.of.result(p, Insert, now[i]))
			case i >= len(now):
				ctx.Emit(t.of.result(p, Delete, was.Rows[i]))
			case !same(&was.Rows[i], &now[i]):
				ctx.Emit(t.of.result(p, UpdateBefore, was.Rows[i]))
				ctx.Emit(t.of.result(p, UpdateAfter, now[i]))
			}
		}
	}
	t.was = nil
}
