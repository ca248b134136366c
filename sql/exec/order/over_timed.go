package order

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
)

// This file implements OVER whose ORDER BY is a time attribute, like Flink's row-time and processing-time OVER
// functions. ordered_time.go drives it.
//
//	SELECT sum(x) OVER (ORDER BY t RANGE INTERVAL '1' MINUTE PRECEDING) FROM events
//
//	x = 1 at 10:00:00, x = 2 at 10:00:30, x = 4 at 10:01:20, then watermark 10:02  =>  1, 3, 6
//
// Each row is emitted exactly once and in order, when time has advanced so far that its frames are complete. A row is
// evicted once no future frame needs it on its own. For a frame that starts at UNBOUNDED PRECEDING, an evicted row
// lives on in the accumulator, or in frameState.Earlier.

// timedOver is the state of one partition.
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
		// The frame was only completed by the end of the partition, so the result gets the row's own time.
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
	case !p.of.forgets: // the partition is needed even without rows, as for a running total
	case p.List.Len() == 0:
		ctx.Drop()
	default:
		// Run again when the newest row has left all future frames, to free the partition.
		setTimer(ctx, p.of.ordering, operator.AddTime(p.at(p.end()-1).time()+1, p.of.retention()))
	}
}

// dueTime returns the time at which the frames of row i are complete, or operator.Never if they need rows that have not
// arrived.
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
		case end.kind == unbounded: // lead, which waits for the row that it picks
			if n, ok := p.pick(k, i); ok {
				due = max(due, p.candidate(k, n).time())
			} else {
				due = operator.Never
			}
		}
	}
	return due
}

// retention returns for how many microseconds a row can be in the RANGE frames of later rows.
func (a *compiledOver) retention() (span int64) {
	for k := range a.calls {
		start := &a.calls[k].frame.start
		if start.kind == byDistance {
			span = max(span, -start.span())
		}
	}
	return span
}

// evictRows drops the leading rows that are no longer needed. A call needs the rows from the start of its next frame
// on. If that start is unbounded, it needs only those from the end of the frame on.
func (p *timedOver) evictRows(w *overScratch) {
	// next is the earliest row that may still be evaluated. If no such row is certain yet, a placeholder at the current
	// time stands for all rows to come.
	next := &orderedRow{Sort: "\xff", Place: column.DecimalFromInt64(p.Now)}
	if p.Next < p.end() && p.at(p.Next).time() <= p.Now {
		next = p.at(p.Next)
	}
	keep, l := p.Next, &p.orderedRows
	for k := range p.of.calls {
		switch c := &p.of.calls[k]; {
		case c.Numbers():
			// rank and dense_rank look back at the previous row and its peers.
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

// releaseFirstRow updates the state of call k so that it no longer needs the first row of the list.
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
		// Earlier keeps the last nth evicted candidates for a call that counts from the end, and otherwise the first
		// nth.
		if c.fromEnd && len(s.Earlier) == c.nth {
			s.Earlier = slices.Delete(s.Earlier, 0, 1)
		}
		if fromStart && len(s.Earlier) < c.nth {
			s.Earlier = append(s.Earlier, r.Args)
		}
	}
}
