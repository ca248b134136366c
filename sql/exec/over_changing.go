package exec

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// changingOver is the state of a partition whose rows come and go in any order. It keeps all of them. For each change
// it notes which rows may have other results, and at the end of a bundle it evaluates those and emits what differs.
type changingOver struct {
	overPartition
	Owed map[string]int64 // by packed row: the retractions that have arrived before their insertions

	stale   []rowSpan `state:"-"`
	changed bool      `state:"-"`
}

// overActor is the actor of a changingOver.
type overActor struct {
	State changingOver
	of    *analysis `state:"-"`
}

// Receive implements stream.Actor.
func (a *overActor) Receive(ctx stream.Context[overResult], row arrival) {
	a.State.of = a.of
	a.State.receive(ctx, row)
}

// OnBundle implements stream.Bundled.
func (a *overActor) OnBundle(ctx stream.Context[overResult]) { a.State.settle(ctx) }

// expiringOverActor is overActor with a time to live.
type expiringOverActor overActor

// Receive implements stream.Actor.
func (a *expiringOverActor) Receive(ctx stream.Context[overResult], row arrival) {
	stayAlive(ctx, a.of.ordering)
	(*overActor)(a).Receive(ctx, row)
}

// OnBundle implements stream.Bundled.
func (a *expiringOverActor) OnBundle(ctx stream.Context[overResult]) { a.State.settle(ctx) }

// OnProcessingTimer implements stream.ProcessingTimed.
func (*expiringOverActor) OnProcessingTimer(ctx stream.Context[overResult], _ string, _ time.Time) {
	ctx.Clear()
}

// A rowSpan is the positions from one up to another, without that.
type rowSpan struct{ from, to int }

func (p *changingOver) receive(ctx stream.Context[overResult], a arrival) {
	w := p.open()
	defer p.of.benches.Put(w)
	p.changed = true
	if row := string(a.Row.Row); !a.Gone && p.Owed[row] > 0 {
		if p.Owed[row]--; p.Owed[row] == 0 {
			delete(p.Owed, row)
		}
		return
	}
	if !a.Gone {
		i := p.add(w, a.Row)
		p.shift(i, 1)
		p.invalidate(w, i)
		return
	}
	a.Row.Seq = p.Seq + 1 // so that it finds the last of equal rows
	i := p.find(&a.Row) - 1
	if i < 0 || p.at(i).Row != a.Row.Row {
		p.owe(ctx, a.Row.Row)
		return
	}
	if r := p.at(i); r.Out != "" {
		ctx.Emit(overResult{stream.Delete, r.Row, r.Out})
	}
	p.invalidate(w, i)
	p.account(w, i, -1)
	p.List.Delete(i)
	p.shift(i, -1)
}

// owe notes a retraction that has found no row. With a time to live, its row has more likely expired than is still to come.
func (p *changingOver) owe(ctx stream.Context[overResult], row column.Packed) {
	if p.of.ttl > 0 {
		ctx.Count(unmatchedMetric, 1)
		return
	}
	if p.Owed == nil {
		p.Owed = map[string]int64{}
	}
	p.Owed[string(row.Clone())]++
}

// shift moves the stale spans for a row that has come or gone at position i.
func (p *changingOver) shift(i, by int) {
	for k := range p.stale {
		s := &p.stale[k]
		if i < s.from {
			s.from += by
		}
		if i < s.to {
			s.to += by
		}
	}
}

func (p *changingOver) note(s rowSpan) {
	s = rowSpan{max(s.from, 0), min(s.to, p.end())}
	switch n := len(p.stale) - 1; {
	case s.from >= s.to:
	case n >= 0 && s.from <= p.stale[n].to && p.stale[n].from <= s.to:
		p.stale[n] = rowSpan{min(s.from, p.stale[n].from), max(s.to, p.stale[n].to)}
	default:
		p.stale = append(p.stale, s)
	}
}

// invalidate notes the rows whose results depend on whether row i is there.
func (p *changingOver) invalidate(w *overBench, i int) {
	for k := range p.of.calls {
		c := &p.of.calls[k]
		start, end := c.frame.start.rows, c.frame.end.rows
		p.note(rowSpan{i - max(start, end, 0), i + 1 - min(start, end, 0)}) // an edge of theirs is counted across row i
		if c.frame.irregular {
			p.note(rowSpan{0, p.end()})
		} else if !c.wholeAggregate() && p.offers(w, k, p.at(i)) {
			p.note(p.seeing(k, i))
		}
	}
}

// wholeAggregate reports whether the call is an aggregate with one result for all rows. Many changes leave that as it is.
func (c *overCall) wholeAggregate() bool {
	return c.aggregate != nil && c.frame.start.kind == atEnd && c.frame.end.kind == atEnd && !c.frame.irregular
}

// seeing returns the rows whose frames of call k contain row i. Of a function that picks, it leaves out those that
// find their value before they get to it.
func (p *changingOver) seeing(k, i int) rowSpan {
	c, l := &p.of.calls[k], &p.orderedRows
	endsAfter := func(i int) int { return sort.Search(p.end(), func(j int) bool { return c.frame.to(l, j) > i }) }
	startsAfter := func(i int) int { return sort.Search(p.end(), func(j int) bool { return c.frame.from(l, j) > i }) }
	s := rowSpan{endsAfter(i), startsAfter(i)}
	if c.nth == 0 {
		return s
	}
	switch n := p.offered(k, i); {
	case c.fromEnd && n+c.nth < p.offered(k, p.end()):
		s.to = min(s.to, endsAfter(p.find(p.offer(k, n+c.nth))))
	case !c.fromEnd && n >= c.nth:
		s.from = max(s.from, startsAfter(p.find(p.offer(k, n-c.nth))))
	}
	return s
}

// settle ends a bundle.
func (p *changingOver) settle(ctx stream.Context[overResult]) {
	if !p.changed {
		return
	}
	if p.changed = false; p.end() == 0 && len(p.Owed) == 0 {
		p.stale = nil
		ctx.Clear()
		return
	}
	p.checkWholeAggregates()
	rows := 0
	for _, s := range p.stale {
		rows += s.to - s.from
	}
	inPortionsIf(ctx, rows > fewRows, func() { p.refresh(ctx) })
}

func (p *changingOver) checkWholeAggregates() {
	w := p.open()
	defer p.of.benches.Put(w)
	w.out.Reset()
	for k := range p.of.calls {
		if c := &p.of.calls[k]; c.wholeAggregate() {
			p.aggregate(w, k, 0, p.end())
			if w.buf = c.result.Append(w.buf[:0], w.out.Columns[k:], 0); string(w.buf) != string(p.Frames[k].Shown) {
				p.Frames[k].Shown = column.Packed(w.buf)
				p.stale = append(p.stale[:0], rowSpan{0, p.end()})
			}
		}
	}
}

// refresh evaluates the stale rows in their order, and emits those whose results have changed.
func (p *changingOver) refresh(ctx stream.Context[overResult]) {
	w := p.open()
	defer p.of.benches.Put(w)
	slices.SortFunc(p.stale, func(a, b rowSpan) int { return cmp.Compare(a.from, b.from) })
	i := 0
	for _, s := range p.stale {
		for i = max(i, s.from); i < s.to; i++ {
			r, out := p.at(i), p.evaluate(w, i)
			was := r.Out
			if string(out) == string(was) {
				continue
			}
			r.Out = column.Packed(out)
			if was == "" {
				ctx.Emit(overResult{stream.Insert, r.Row, r.Out})
				continue
			}
			ctx.Emit(overResult{stream.UpdateBefore, r.Row, was})
			ctx.Emit(overResult{stream.UpdateAfter, r.Row, r.Out})
		}
	}
	p.stale = nil
}
