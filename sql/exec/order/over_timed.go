package order

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
)

// timedOver is the state of a partition that is ordered by time. It emits each row once, when its frames are complete,
// and keeps only the rows that the frames of later rows may contain.
//
// Stored: schemas have the name timedOver and its exported fields. Never rename them.
type timedOver struct {
	overPartition
	timeline
}

func (p *timedOver) receive(ctx orderedKey[overResult], a arrival) {
	w := p.open()
	if admit(ctx, p.of.ordering, &p.timeline, &p.orderedRows, &a) {
		p.add(w, a.Row)
	}
}

func (p *timedOver) hasPendingWork() bool {
	return p.Next < p.end() && (p.dueTime(p.Next) != operator.Never || p.at(p.end()-1).time() > p.Now)
}

// run emits the rows that are due, frees what is no longer needed, and waits for what comes next.
func (p *timedOver) run(ctx orderedKey[overResult]) {
	w := p.open()
	for first := p.Next; p.Next < p.end(); p.Next++ {
		r, due := p.at(p.Next), p.dueTime(p.Next)
		if due > p.Now {
			if p.Next > first {
				p.evictRows(w)
			}
			setTimer(ctx, p.of.ordering, due)
			return
		}
		if due == operator.Never {
			due = r.time()
		}
		setOutputTime(ctx, p.of.ordering, due)
		ctx.Emit(overResult{Row: r.Row, Out: column.Packed(p.evaluate(w, p.Next))})
	}
	if p.end() == 0 || p.Now == operator.Never {
		ctx.Drop()
		return
	}
	p.evictRows(w)
	switch {
	case !p.of.forgets:
	case p.List.Len() == 0:
		ctx.Drop()
	default:
		setTimer(ctx, p.of.ordering, operator.AddTime(p.at(p.end()-1).time()+1, p.of.retention()))
	}
}

// dueTime returns the time at which the frames of row i are complete, as far as the rows that have arrived tell.
func (p *timedOver) dueTime(i int) int64 {
	own := p.at(i).time()
	due := own
	for k := 0; k < len(p.of.calls) && due != operator.Never; k++ {
		switch end := &p.of.calls[k].frame.end; {
		case end.kind == byDistance && end.span() > 0:
			due = max(due, operator.AddTime(own, end.span()))
		case end.kind == byRows && i+end.rows >= p.end():
			due = operator.Never
		case end.kind == byRows && end.rows > 0:
			due = max(due, p.at(i+end.rows).time())
		case end.kind == unbounded: // lead
			if n, ok := p.pick(k, i); ok {
				due = max(due, p.candidate(k, n).time())
			} else {
				due = operator.Never
			}
		}
	}
	return due
}

// retention returns for how long a row can be in the frames of later rows, if the operator forgets rows at all.
func (a *compiledOver) retention() (span int64) {
	for k := range a.calls {
		start := &a.calls[k].frame.start
		if start.kind == byDistance {
			span = max(span, -start.span())
		}
	}
	return span
}

// evictRows drops the rows that no frame will start at, or grow over.
func (p *timedOver) evictRows(w *overScratch) {
	next := &orderedRow{Sort: "\xff", Place: column.DecimalFromInt64(p.Now)} // stands for any row that is still to come
	if p.Next < p.end() && p.at(p.Next).time() <= p.Now {
		next = p.at(p.Next)
	}
	keep, l := p.Next, &p.orderedRows
	for k := range p.of.calls {
		switch c := &p.of.calls[k]; {
		case c.Numbers():
			keep = min(keep, peers.from(l, p.Next-1))
		case c.frame.start.kind == unbounded:
			keep = min(keep, c.frame.locate(l, &c.frame.end, p.Next, next, 0))
		default:
			keep = min(keep, c.frame.locate(l, &c.frame.start, p.Next, next, 0))
		}
	}
	for p.Base < keep {
		for k := range p.of.calls {
			p.releaseFirstRow(w, k)
		}
		p.dropFirst()
	}
}

// releaseFirstRow lets call k do without the first row.
func (p *timedOver) releaseFirstRow(w *overScratch, k int) {
	c, s, r := &p.of.calls[k], &p.Frames[k], p.at(p.Base)
	fromStart := c.frame.start.kind == unbounded
	switch {
	case c.aggregate != nil && fromStart:
		p.moveFrame(w, k, 0, max(s.To, p.Base+1))
	case c.aggregate != nil:
		p.moveFrame(w, k, max(s.From, p.Base+1), max(s.To, p.Base+1))
	case c.nth > 0 && p.isCandidate(w, k, r):
		if c.IgnoreNulls {
			p.present[k].Delete(0)
		}
		if c.fromEnd && len(s.Earlier) == c.nth {
			s.Earlier = slices.Delete(s.Earlier, 0, 1)
		}
		if fromStart && len(s.Earlier) < c.nth {
			s.Earlier = append(s.Earlier, r.Args)
		}
	}
}
