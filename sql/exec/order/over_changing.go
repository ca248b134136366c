package order

import (
	"cmp"
	"slices"
	"sort"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// This file implements OVER whose ORDER BY is not a time attribute. Rows may be inserted and retracted anywhere in the
// order, so a partition keeps all of them, and earlier results are updated.
//
//	SELECT x, sum(x) OVER (ORDER BY x) FROM t
//
//	+1, +5  =>  +(1, 1)  +(5, 6)
//	+2      =>  +(2, 3)  -(5, 6)  +(5, 8)
//
// Changes are handled in mini-batches. A change only marks the rows whose results it may affect as stale, and holds the
// partition (stream.Keys.Hold). Release then evaluates the stale rows, and emits those whose results differ from the
// last emitted ones (orderedRow.Out).
//
// Every row whose result may be outdated lies in a stale span. Release runs before each checkpoint, so the spans need
// not be stored.

// changingOver is the state of one partition.
//
// Stored: schemas have the name changingOver and its exported fields. Never rename them.
type changingOver struct {
	overPartition
	Owed map[string]int64 // by packed row: the number of retractions that arrived before their insertions

	stale []rowSpan `state:"-"`
}

type (
	overState = orderedState[changingOver]
	overKeys  = stream.Keys[overState, overResult]
)

// An overUpdater is one subtask of the operator.
type overUpdater struct {
	*compiledOver
	deletes        []overResult // buffered, so that they are emitted with the rows that replace them
	deleteBytes    int
	held, maxStale int
}

const (
	maxHeldRows   = 1 << 17 // in all held partitions, which cannot be evicted from memory
	maxStaleSpans = 256     // in one partition, because each change must shift all of its spans
)

// addUpdater adds that operator.
func (a *compiledOver) addUpdater(in stream.Keyed[string, arrival]) stream.Stream[overResult] {
	spec := stream.KeyedSpec[overState, arrival, overResult]{ProcessingTimers: a.ttl > 0}
	spec.New = func() stream.KeyedProcessor[overState, arrival, overResult] {
		return &overUpdater{compiledOver: a.forSubtask()}
	}
	return stream.ProcessKeyed(a.name, spec, in)
}

// Process implements stream.KeyedProcessor.
func (u *overUpdater) Process(keys overKeys, _ int, rows []arrival) error {
	u.held += len(rows)
	for i := range rows {
		p := &keys.Change(i).State
		p.of = u.compiledOver
		if keys.Hold() {
			u.held += p.end()
		}
		renewTTL(keys, u.ordering)
		r := p.receive(keys, rows[i])
		// A row that was never emitted needs no retraction.
		if r != nil && r.Out != "" {
			u.deletes = append(u.deletes, overResult{stream.Delete, r.Row, r.Out})
			u.deleteBytes += operator.RowOverhead + len(r.Row) + len(r.Out)
		}
		u.maxStale = max(u.maxStale, len(p.stale))
	}
	return nil
}

// Full implements stream.KeyedProcessor.
func (u *overUpdater) Full() bool {
	return u.held >= maxHeldRows || u.maxStale >= maxStaleSpans || u.deleteBytes >= operator.HeldBytes
}

// Release implements stream.KeyedProcessor.
func (u *overUpdater) Release(keys overKeys) error {
	for _, r := range u.deletes {
		keys.Emit(r)
	}
	clear(u.deletes)
	*u = overUpdater{compiledOver: u.compiledOver, deletes: u.deletes[:0]}
	for i := range keys.Len() {
		p := &keys.Change(i).State
		if p.end() == 0 && len(p.Owed) == 0 {
			keys.Drop()
			continue
		}
		p.checkWholeAggregates()
		p.emitUpdates(keys)
	}
	return nil
}

// Expire implements stream.KeyedProcessor. It is unused: the TTL is a processing-time timer, as in existing
// checkpoints.
func (*overUpdater) Expire(overKeys) {}

// OnProcessingTimer implements stream.ProcessingTimedProcessor.
func (*overUpdater) OnProcessingTimer(key overKeys, _ string) error {
	key.Drop()
	return nil
}

// A rowSpan is the range of positions [from, to).
type rowSpan struct{ from, to int }

// receive applies a change, and returns the row that it has removed, if any.
func (p *changingOver) receive(keys overKeys, a arrival) (gone *orderedRow) {
	w := p.open()
	row := string(a.Row.Row)
	if !a.Gone && p.Owed[row] > 0 {
		p.Owed[row]--
		if p.Owed[row] == 0 {
			delete(p.Owed, row)
		}
		return nil
	}
	if !a.Gone {
		i := p.add(w, a.Row)
		p.shiftStale(i, 1)
		p.invalidate(w, i)
		return nil
	}
	a.Row.Seq = p.Seq + 1 // so that it finds the last of equal rows
	i := p.find(&a.Row) - 1
	if i < 0 || p.at(i).Row != a.Row.Row {
		p.recordEarlyRetraction(keys, a.Row.Row)
		return nil
	}
	// The dependent rows are found while the row is still in the list.
	gone = p.at(i)
	p.invalidate(w, i)
	p.adjustFrames(w, i, -1)
	p.List.Delete(i)
	p.shiftStale(i, -1)
	return gone
}

// recordEarlyRetraction remembers a retraction that found no row, so that it cancels the insertion when that arrives.
// With a TTL it is only counted, because the row has more likely expired.
func (p *changingOver) recordEarlyRetraction(keys overKeys, row column.Packed) {
	if p.of.ttl > 0 {
		keys.Count(operator.UnmatchedRetractionsMetric, 1)
		return
	}
	if p.Owed == nil {
		p.Owed = map[string]int64{}
	}
	p.Owed[string(row.Clone())]++
}

// shiftStale adjusts the stale spans for a row that was inserted (by 1) or deleted (by -1) at position i.
func (p *changingOver) shiftStale(i, by int) {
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

// markStale adds a stale span, and merges it with the last one if they touch.
func (p *changingOver) markStale(s rowSpan) {
	s = rowSpan{max(s.from, 0), min(s.to, p.end())}
	switch n := len(p.stale) - 1; {
	case s.from >= s.to:
	case n >= 0 && s.from <= p.stale[n].to && p.stale[n].from <= s.to:
		p.stale[n] = rowSpan{min(s.from, p.stale[n].from), max(s.to, p.stale[n].to)}
	default:
		p.stale = append(p.stale, s)
	}
}

// invalidate marks the rows as stale whose results depend on the presence of row i.
func (p *changingOver) invalidate(w *overScratch, i int) {
	for k := range p.of.calls {
		c := &p.of.calls[k]
		start, end := c.frame.start.rows, c.frame.end.rows
		// Row i itself is stale, and so is each row with a ROWS bound that is counted across row i.
		p.markStale(rowSpan{i - max(start, end, 0), i + 1 - min(start, end, 0)})
		if c.frame.irregular {
			p.markStale(rowSpan{0, p.end()})
		} else if !c.isWholeAggregate() && p.isCandidate(w, k, p.at(i)) {
			p.markStale(p.dependentRows(k, i))
		}
	}
}

// isWholeAggregate reports whether the call aggregates the whole partition. Many changes leave such a result as it is,
// so checkWholeAggregates handles it instead of invalidate.
func (c *overCall) isWholeAggregate() bool {
	return c.aggregate != nil && c.frame.start.kind == unbounded && c.frame.end.kind == unbounded && !c.frame.irregular
}

// dependentRows returns the rows whose frames of call k contain row i. For a value function, it leaves out the rows
// that find their value before they reach row i.
func (p *changingOver) dependentRows(k, i int) rowSpan {
	c, l := &p.of.calls[k], &p.orderedRows
	endsAfter := func(i int) int { return sort.Search(p.end(), func(j int) bool { return c.frame.to(l, j) > i }) }
	startsAfter := func(i int) int { return sort.Search(p.end(), func(j int) bool { return c.frame.from(l, j) > i }) }
	s := rowSpan{endsAfter(i), startsAfter(i)}
	if c.nth == 0 {
		return s
	}
	switch n := p.candidatesBefore(k, i); {
	case c.fromEnd && n+c.nth < p.candidatesBefore(k, p.end()):
		s.to = min(s.to, endsAfter(p.find(p.candidate(k, n+c.nth))))
	case !c.fromEnd && n >= c.nth:
		s.from = max(s.from, startsAfter(p.find(p.candidate(k, n-c.nth))))
	}
	return s
}

// checkWholeAggregates marks all rows as stale if an aggregate over the whole partition has a new result.
func (p *changingOver) checkWholeAggregates() {
	w := p.open()
	w.out.Reset()
	for k := range p.of.calls {
		c := &p.of.calls[k]
		if c.isWholeAggregate() {
			p.aggregate(w, k, 0, p.end())
			w.buf = c.result.Append(w.buf[:0], w.out.Columns[k:], 0)
			if string(w.buf) != string(p.Frames[k].Shown) {
				p.Frames[k].Shown = column.Packed(w.buf)
				p.stale = append(p.stale[:0], rowSpan{0, p.end()})
			}
		}
	}
}

// emitUpdates evaluates the stale rows in their order, and emits those whose results have changed.
func (p *changingOver) emitUpdates(keys overKeys) {
	w := p.open()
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
				keys.Emit(overResult{stream.Insert, r.Row, r.Out})
				continue
			}
			keys.Emit(overResult{stream.UpdateBefore, r.Row, was})
			keys.Emit(overResult{stream.UpdateAfter, r.Row, r.Out})
		}
	}
	p.stale = nil
}

// Seed emits the stored rows of each partition, without their results.
func (*overUpdater) Seed(keys overKeys, _ string) error {
	for k := range keys.Len() {
		p := &keys.Read(k).State
		for i := range p.end() {
			keys.Emit(overResult{Kind: stream.Insert, Row: p.at(i).Row})
		}
	}
	return nil
}
