package stream

import "slices"

// TopChanges is Top as a result that changes: a bundle of rows tells of each rank the row that it
// had and the one that it has now, and nothing of ranks that end as they began. Places have no
// Change, and none is Vacant.
//
//	top := stream.TopChanges(byRegion, "best sellers", best, func(p stream.Place[string], s Sales) Row { return Row{p.Key, p.Rank, s.Product, s.Cents} })
//	stream.Write(top, "table", delta.Table("gold/best_sellers", delta.Key("region", "rank")))
func TopChanges[K comparable, T, Out any](s Keyed[K, T], name string, r Ranking[T], result func(Place[K], T) Out, uses ...Use) Stream[Change[Out]] {
	t := &topOf[K, T, Change[Out]]{Ranking: r, net: true, late: func(ctx Context[Change[Out]], _ T) { countDropped(ctx.r) }}
	if result != nil {
		t.result = func(p Place[K], kind ChangeKind, row T) Change[Out] { return Change[Out]{kind, result(p, row)} }
	}
	out := t.add(s, name, uses)
	out.edge.produces(ownChanges, !r.windows)
	return out
}

func (t *top[K, T, Out]) bundles() bool { return t.of.net }

// formerRanks has the rows that the ranks of a window had before a bundle. The bundle has changed
// none outside the indexes [from, to).
type formerRanks[T any] struct {
	start, end int64
	had        int // rows before the bundle
	from, to   int
	rows       []T // from index from on
}

// remember keeps the rows from index first to last, which are about to change.
func (t *top[K, T, Out]) remember(w *ranked[T], first, last int) {
	if !t.of.net || first >= t.of.n {
		return
	}
	k := slices.IndexFunc(t.was, func(f formerRanks[T]) bool { return f.start == w.Start })
	if k < 0 {
		k, t.was = len(t.was), append(t.was, formerRanks[T]{start: w.Start, end: w.End, had: w.Len(), from: first, to: first})
	}
	f := &t.was[k]
	rows := func(to []T, from, end int) []T {
		for i := from; i < min(end, f.had); i++ {
			to = append(to, w.At(i))
		}
		return to
	}
	if first < f.from {
		f.rows, f.from = append(rows(nil, first, f.from), f.rows...), first
	}
	if end := min(last+1, t.of.n); end > f.to {
		f.rows, f.to = rows(f.rows, f.to, end), end
	}
}

func (t *top[K, T, Out]) OnBundle(ctx Context[Out]) {
	ranks := 0
	for _, f := range t.was {
		ranks += f.to - f.from
	}
	if ranks > fewRows {
		ctx.InPortions(func() { t.tellBundle(ctx) })
		return
	}
	t.tellBundle(ctx)
}

func (t *top[K, T, Out]) tellBundle(ctx Context[Out]) {
	for _, was := range t.was {
		w := t.open(was.start, was.end)
		p := t.place(ctx, w)
		for i := was.from; i < min(was.to, max(was.had, w.Len())); i++ {
			p.Rank = i + 1
			switch {
			case i >= was.had:
				ctx.Emit(t.of.result(p, Insert, w.At(i)))
			case i >= w.Len():
				ctx.Emit(t.of.result(p, Delete, was.rows[i-was.from]))
			case !same(&was.rows[i-was.from], new(w.At(i))):
				ctx.Emit(t.of.result(p, UpdateBefore, was.rows[i-was.from]))
				ctx.Emit(t.of.result(p, UpdateAfter, w.At(i)))
			}
		}
	}
	t.was = nil
}
