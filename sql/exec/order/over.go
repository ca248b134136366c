package order

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file compiles window functions with OVER, and evaluates them for one row of a sorted partition.
//
//	SELECT sum(x) OVER (PARTITION BY k ORDER BY t ROWS 1 PRECEDING) FROM events
//
//	x = 1, 2, 4  =>  1, 3, 6
//
// When rows are evaluated depends on the ORDER BY. With a time attribute, each is emitted once (over_timed.go).
// Otherwise results are updated as rows come and go (over_changing.go). There are three kinds of function:
//
//	- An aggregate has an accumulator that covers exactly the rows at positions [From, To). It moves to the next
//	  frame by adding and retracting the rows at its ends, which is cheap for consecutive rows.
//	- A value function (lag, lead, first_value, last_value, nth_value) picks the n-th candidate of its frame. All
//	  rows are candidates, or with IGNORE NULLS those whose argument is not null.
//	- A ranking function (row_number, rank and the like) is computed from positions.

// A compiledOver is a compiled plan.Over.
type compiledOver struct {
	*ordering
	calls   []overCall
	results *column.Layout
	forgets bool           // see plan.Over.Forgets
	added   *column.Schema // the columns of the results
	scratch *overScratch   // see forSubtask
}

// forSubtask returns a copy with its own scratch memory.
func (a *compiledOver) forSubtask() *compiledOver {
	own := *a
	own.scratch = &overScratch{argumentCache: a.newArgumentCache(), out: column.NewBatch(a.added)}
	return &own
}

// An overCall is a compiled window function.
type overCall struct {
	plan.OverCall
	frame    frame
	argument int // position in Args

	aggregate *expr.Aggregate
	result    *column.Layout // of its column alone

	// A value function picks candidate number nth of its frame, counted from 1 at the start or at the end. For other
	// functions, nth is 0.
	nth      int
	fromEnd  bool
	fallback int // position in Args of the default, or -1
}

// An overScratch is the working memory of one subtask.
type overScratch struct {
	argumentCache
	out *column.Batch
	buf []byte
}

// An overResult is an input row with the results of the calls.
//
// Stored: schemas have the name overResult and its exported fields. Never rename them.
type overResult struct {
	Kind     stream.ChangeKind
	Row, Out column.Packed
}

func (r overResult) kind() stream.ChangeKind { return r.Kind }

// AddOver adds the operators of the window functions of one OVER clause.
func AddOver(b *operator.Builder, n *plan.Node, op plan.Over, rows Rows) (Rows, error) {
	o, err := newOrdering(b, n, op.Partition, op.Order, op.Time(n.Inputs[0]))
	if err != nil {
		return rows, err
	}
	width := len(o.in.Schema.Fields)
	added := &column.Schema{Fields: n.Schema.Fields[width:]}
	a := &compiledOver{ordering: o, calls: make([]overCall, len(op.Calls)), forgets: op.Forgets()}
	a.added, a.results = added, column.NewLayout(added)
	for i, c := range op.Calls {
		if a.calls[i], err = a.compile(op, c, added.Fields[i]); err != nil {
			return rows, fmt.Errorf("%s: %w", c.Name, err)
		}
	}
	in := o.addInput(b, rows, true, nil)
	var results stream.Stream[overResult]
	if o.time == plan.NotTime {
		results = a.addUpdater(in)
	} else {
		results = addTimeProcessor(o, in, func() func(*timedOver) timedPartition[overResult] {
			own := a.forSubtask()
			return func(p *timedOver) timedPartition[overResult] {
				p.of = own
				return p
			}
		})
	}
	rowOf := func(r *overResult) column.Packed { return r.Row }
	// An operator that a later version of the job adds can start from the stored input rows; see stream.Seed.
	b.Seeds[n] = func(seed *plan.Node) Rows {
		stored := stream.Seed(results, seed.Name, operator.SeedPart(seed))
		return operator.Unpack(stored, seed.Name, seed.Schema, nil, func(to []*column.Vector, rows []overResult) error {
			return operator.UnpackEach(to, o.rows, rows, rowOf)
		})
	}
	return operator.Unpack(results.Keeps(o.stateSignature(op)), n.Name, n.Schema, overResult.kind,
		func(to []*column.Vector, results []overResult) error {
			if err := operator.UnpackEach(to, o.rows, results, rowOf); err != nil {
				return err
			}
			return operator.UnpackEach(to[width:], a.results, results, func(r *overResult) column.Packed {
				return r.Out
			})
		}), nil
}

func (a *compiledOver) compile(op plan.Over, call plan.OverCall, result column.Field) (c overCall, err error) {
	c = overCall{OverCall: call, fallback: -1, result: column.NewLayout(column.NewSchema(result))}
	if c.frame, err = a.compileFrame(call.Sees()); err != nil || call.Numbers() {
		return c, err
	}
	if call.Picks() {
		c.nth, c.fromEnd = call.Nth()
	} else if c.aggregate, err = op.Aggregate(call, a.in); err != nil {
		return c, err
	}
	value := call.Argument
	if value == nil {
		value = plan.Bool(true)
	}
	if c.argument, err = a.argument(value, call.Filter); err == nil && call.Default != nil {
		c.fallback, err = a.argument(call.Default, nil)
	}
	return c, err
}

// An overPartition has the sorted rows of a partition, and the state of each window function over them.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type overPartition struct {
	orderedRows
	Frames []frameState // for each call

	of *compiledOver `state:"-"`
	// present has the candidates of each call with IGNORE NULLS. It is not stored, and open rebuilds it.
	present []stream.Sorted[*orderedRow] `state:"-"`
}

// A frameState is the state of one window function in one partition.
//
// Stored: schemas have the name frameState and its exported fields. Never rename them.
type frameState struct {
	From, To int // the positions of the rows in the accumulator
	expr.Slot
	expr.Tail
	Shown column.Packed // the last result of an aggregate over the whole partition

	Earlier []column.Packed // the Args of dropped rows that may still be picked
}

// open prepares a new or restored partition, and returns the subtask's scratch memory.
func (p *overPartition) open() *overScratch {
	w := p.of.scratch
	if p.present != nil {
		return w
	}
	if len(p.Frames) == 0 {
		p.Frames = make([]frameState, len(p.of.calls))
	}
	// A non-nil slice marks the partition as prepared, even if no call ignores nulls.
	p.present = []stream.Sorted[*orderedRow]{}
	for k := range p.of.calls {
		if !p.of.calls[k].IgnoreNulls {
			continue
		}
		p.present = append(p.present, make([]stream.Sorted[*orderedRow], k+1-len(p.present))...)
		for i := p.Base; i < p.end(); i++ {
			r := p.at(i)
			if p.isCandidate(w, k, r) {
				p.present[k].Insert(p.present[k].Len(), r)
			}
		}
	}
	return w
}

// isCandidate reports whether call k may pick a row.
func (p *overPartition) isCandidate(w *overScratch, k int, r *orderedRow) bool {
	c := &p.of.calls[k]
	return !c.IgnoreNulls || !w.column(r.Args, c.argument).Null(0)
}

// add inserts a row, and returns its position.
func (p *overPartition) add(w *overScratch, row orderedRow) int {
	i := p.insert(row)
	p.adjustFrames(w, i, 1)
	return i
}

// adjustFrames updates the state of each call after row i was inserted (sign 1), or before it is deleted (sign -1).
func (p *overPartition) adjustFrames(w *overScratch, i, sign int) {
	r := p.at(i)
	for k := range p.of.calls {
		switch c, s := &p.of.calls[k], &p.Frames[k]; {
		case c.aggregate != nil && i < s.From:
			s.From, s.To = s.From+sign, s.To+sign
		case c.aggregate != nil && i < s.To:
			p.accumulate(w, k, i, sign)
			s.To += sign
		case !c.IgnoreNulls || !p.isCandidate(w, k, r):
		case sign > 0:
			p.present[k].Insert(indexIn(&p.present[k], r), r)
		default:
			p.present[k].Delete(indexIn(&p.present[k], r))
		}
	}
}

// accumulate adds row i to the aggregate of call k, or retracts it.
func (p *overPartition) accumulate(w *overScratch, k, i, sign int) {
	c, s := &p.of.calls[k], &p.Frames[k]
	v := w.column(p.at(i).Args, c.argument)
	if sign > 0 {
		mustCompute(c.Name, c.aggregate.Add(&s.Slot, &s.Tail, v, 0))
	} else {
		mustCompute(c.Name, c.aggregate.Retract(&s.Slot, &s.Tail, v, 0))
	}
}

// moveFrame makes the accumulator of call k cover the rows [from, to). It starts from scratch if that is less work.
func (p *overPartition) moveFrame(w *overScratch, k, from, to int) {
	s := &p.Frames[k]
	if max(from-s.From, s.From-from)+max(to-s.To, s.To-to) > to-from {
		*s = frameState{From: from, To: from, Shown: s.Shown}
	}
	// Grow the frame before shrinking it, so that no row is retracted before it was added.
	for ; s.From > from; s.From-- {
		p.accumulate(w, k, s.From-1, 1)
	}
	for ; s.To < to; s.To++ {
		p.accumulate(w, k, s.To, 1)
	}
	for ; s.From < from; s.From++ {
		p.accumulate(w, k, s.From, -1)
	}
	for ; s.To > to; s.To-- {
		p.accumulate(w, k, s.To-1, -1)
	}
}

// aggregate appends the result of call k over the rows [from, to) to its column.
func (p *overPartition) aggregate(w *overScratch, k, from, to int) {
	p.moveFrame(w, k, from, max(from, to))
	c, s := &p.of.calls[k], &p.Frames[k]
	mustCompute(c.Name, c.aggregate.Result(w.out.Columns[k], &s.Slot, &s.Tail))
}

// candidatesBefore returns how many candidates of call k are before position i, not counting evicted rows.
func (p *overPartition) candidatesBefore(k, i int) int {
	switch {
	case i <= p.Base:
		return 0
	case !p.of.calls[k].IgnoreNulls:
		return i - p.Base
	case i == p.end():
		return p.present[k].Len()
	}
	return indexIn(&p.present[k], p.at(i))
}

// candidate returns candidate number n of call k, counted from 0 among the rows that are kept.
func (p *overPartition) candidate(k, n int) *orderedRow {
	if p.of.calls[k].IgnoreNulls {
		return p.present[k].At(n)
	}
	return p.at(p.Base + n)
}

// pick returns the number of the candidate that call k picks for row i, and false if the frame has too few. A negative
// number counts back from the end of frameState.Earlier.
func (p *overPartition) pick(k, i int) (n int, ok bool) {
	c := &p.of.calls[k]
	from := p.candidatesBefore(k, c.frame.from(&p.orderedRows, i)) - len(p.Frames[k].Earlier)
	to := p.candidatesBefore(k, c.frame.to(&p.orderedRows, i))
	if c.fromEnd {
		return to - c.nth, to-from >= c.nth
	}
	return from + c.nth - 1, to-from >= c.nth
}

// evaluate returns the packed results for row i. They are valid until the scratch memory is used again.
func (p *overPartition) evaluate(w *overScratch, i int) []byte {
	w.out.Reset()
	for k := range p.of.calls {
		c, to := &p.of.calls[k], w.out.Columns[k]
		if c.Frame.Exclude != "" {
			p.evaluateExcluding(w, k, i)
			continue
		}
		if c.aggregate != nil {
			p.aggregate(w, k, c.frame.from(&p.orderedRows, i), c.frame.to(&p.orderedRows, i))
			continue
		}
		if c.nth == 0 {
			p.appendNumber(c, i, to)
			continue
		}
		switch n, ok := p.pick(k, i); {
		case ok && n >= 0:
			to.AppendFrom(w.column(p.candidate(k, n).Args, c.argument), 0)
		case ok:
			earlier := p.Frames[k].Earlier
			to.AppendFrom(w.column(earlier[len(earlier)+n], c.argument), 0)
		case c.fallback >= 0:
			to.AppendFrom(w.column(p.at(i).Args, c.fallback), 0)
		default:
			to.AppendNull()
		}
	}
	w.buf = p.of.results.Append(w.buf[:0], w.out.Columns, 0)
	return w.buf
}

// evaluateExcluding appends the result of call k for row i to its column, for a frame with EXCLUDE.
func (p *overPartition) evaluateExcluding(w *overScratch, k, i int) {
	c, l, out := &p.of.calls[k], &p.orderedRows, w.out.Columns[k]
	from, to, hole := c.frame.from(l, i), c.frame.to(l, i), rowSpan{i, i + 1}
	if c.Frame.Exclude != "CURRENT ROW" {
		hole = rowSpan{peers.from(l, i), peers.to(l, i)}
	}
	excluded := func(j int) bool { return j >= hole.from && j < hole.to && (j != i || c.Frame.Exclude != "TIES") }
	if c.aggregate != nil {
		foldHole := func(sign int) {
			for j := max(from, hole.from); j < min(to, hole.to); j++ {
				if excluded(j) {
					p.accumulate(w, k, j, sign)
				}
			}
		}
		p.moveFrame(w, k, from, max(from, to))
		// Retract the excluded rows only for this result, so that the accumulator covers [From, To) again afterwards.
		foldHole(-1)
		mustCompute(c.Name, c.aggregate.Result(out, &p.Frames[k].Slot, &p.Frames[k].Tail))
		foldHole(1)
		return
	}
	j, step := from, 1
	if c.fromEnd {
		j, step = to-1, -1
	}
	for seen := 0; j >= from && j < to; j += step {
		if !excluded(j) && p.isCandidate(w, k, p.at(j)) {
			seen++
		}
		if seen == c.nth {
			out.AppendFrom(w.column(p.at(j).Args, c.argument), 0)
			return
		}
	}
	out.AppendNull()
}

// peers is the frame of the rows that tie with the current one.
var peers = frame{start: frameBound{kind: atPeers}, end: frameBound{kind: atPeers}}

// appendNumber appends the result of a ranking function for row i. For dense_rank, row i-1 must be up to date.
func (p *overPartition) appendNumber(c *overCall, i int, to *column.Vector) {
	l, size := &p.orderedRows, p.end()
	switch c.Function {
	case "row_number":
		appendRank(to, int64(i+1))
	case "rank":
		appendRank(to, int64(peers.from(l, i)+1))
	case "dense_rank":
		r := p.at(i)
		r.Dense = 1
		if i > 0 {
			r.Dense = p.at(i - 1).Dense
			if p.at(i-1).Sort != r.Sort {
				r.Dense++
			}
		}
		appendRank(to, r.Dense)
	case "percent_rank":
		to.AppendDouble(float64(peers.from(l, i)) / float64(max(size-1, 1)))
	case "cume_dist":
		to.AppendDouble(float64(peers.to(l, i)) / float64(size))
	case "ntile":
		small, larger := size/c.N, size%c.N // the first buckets have one row more
		inLarger := larger * (small + 1)
		if i >= inLarger {
			appendRank(to, int64(larger+(i-inLarger)/small+1))
		} else {
			appendRank(to, int64(i/(small+1)+1))
		}
	default:
		operator.Must(fmt.Errorf("this weir has no window function %s", c.Function))
	}
}

// appendRank adds a rank or a row number to a column of integers or longs.
func appendRank(to *column.Vector, n int64) {
	switch {
	case to.Type.Kind == column.KindLong:
		to.AppendLong(n)
	case n > math.MaxInt32:
		operator.Must(fmt.Errorf("the row number %d does not fit an INT: use count(*) with OVER, which is a BIGINT", n))
	default:
		to.AppendInt(int32(n))
	}
}
