package join

import (
	"cmp"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
)

// This file has the two batched steps of the regular join (regular.go). joinOutput collects results and emits them as
// columnar batches, in order. testResidual evaluates the residual condition for many candidate pairs at once, before
// their rows are applied.
//
// Both hold stored rows as pointers into the other input's B+ tree, so they must be drained before a call returns. The
// outcomes of the condition are identified by position: testResidual and emitMatches must visit the same candidates in
// the same order.

// pairRows is a list of pairs, each of an incoming row and a stored row of the other side.
type pairRows struct {
	rows   []Row
	stored []column.Packed
}

func (p *pairRows) add(r Row, stored column.Packed) {
	p.rows, p.stored = append(p.rows, r), append(p.stored, stored)
}

// moveTo appends the pairs to the columns of both sides, skipping nil columns, and empties the list. A semi or anti
// join passes only the left columns. side is the input of the incoming rows.
func (p *pairRows) moveTo(to []*column.Vector, j *regularJoin, side int) (err error) {
	split := len(j.sides[0].schema.Fields)
	columns := [2][]*column.Vector{to[:split], to[split:]}
	operator.Gather(columns[side], p.rows)
	if len(columns[1-side]) > 0 {
		err = j.sides[1-side].layout.Unpack(columns[1-side], p.stored...)
	}
	p.reset()
	return err
}

func (p *pairRows) reset() {
	clear(p.rows)
	clear(p.stored)
	p.rows, p.stored = p.rows[:0], p.stored[:0]
}

// A joinOutput collects the results of one call of a joiner into batches.
type joinOutput struct {
	join  *regularJoin
	nulls [2]Row // of each side

	keys joinKeys
	side int // of the rows of the call
	pairRows
	kinds  []stream.ChangeKind
	pruner pruner
	err    error
}

func newJoinOutput(j *regularJoin) joinOutput {
	nulls := [2]Row{{Batch: operator.NullRow(j.sides[0].schema)}, {Batch: operator.NullRow(j.sides[1].schema)}}
	return joinOutput{join: j, nulls: nulls, pruner: pruner{pruning: j.pruning}}
}

func (o *joinOutput) begin(keys joinKeys, side int) { o.keys, o.side = keys, side }

// emitSolo emits n copies of an incoming row without a partner. A negative n retracts them.
func (o *joinOutput) emitSolo(r Row, n int64) { o.emit(r, o.join.sides[1-o.side].nulls, n) }

// emitMatch emits the changes for one match: pairs copies of the pair, and solo copies of the stored row without a
// partner. Negative numbers retract. Where a pair replaces a padded row or the reverse, the retraction comes first.
func (o *joinOutput) emitMatch(r Row, stored column.Packed, pairs, solo int64) {
	if solo < 0 {
		o.emit(o.nulls[o.side], stored, solo)
	}
	if o.join.emitsPairs {
		o.emit(r, stored, pairs)
	}
	if solo > 0 {
		o.emit(o.nulls[o.side], stored, solo)
	}
}

func (o *joinOutput) emit(r Row, stored column.Packed, n int64) {
	kind := stream.Insert
	if n < 0 {
		kind, n = stream.Delete, -n
	}
	for range n {
		o.add(r, stored)
		o.kinds = append(o.kinds, kind)
		if len(o.kinds) == operator.OutputRows {
			o.err = o.flush()
		}
	}
}

// bytes returns the size of the collected results, each of which has its own copy of its rows.
func (o *joinOutput) bytes() (n int64) {
	for i, r := range o.rows {
		if o.join.emitsPairs || o.side == 0 {
			n += r.Bytes()
		}
		if o.join.emitsPairs || o.side == 1 {
			n += int64(len(o.stored[i]))
		}
	}
	return n
}

// flush emits what was collected, and returns the first error so far.
func (o *joinOutput) flush() error {
	if len(o.kinds) == 0 {
		return o.err
	}
	o.err = cmp.Or(o.err, o.prune())
	// A join can multiply its input, so it reserves the batch's memory before it builds it.
	if o.err != nil || !(&operator.Expansion{Reserver: o.keys}).Add(1, o.bytes()) {
		o.reset()
		o.kinds = o.kinds[:0]
		return cmp.Or(o.err, operator.ErrNoMemory)
	}
	out := column.NewBatch(o.join.out)
	err := o.moveTo(out.Columns, o.join, o.side)
	if err == nil {
		operator.EmitBatch(o.keys, out, o.kinds)
	}
	o.kinds = o.kinds[:0]
	return err
}

// residualResults has the outcome of the residual condition for some rows of a call, with each of their candidates.
type residualResults struct {
	holds  []bool
	starts []int // for each row, the index in holds of its first candidate

	pairRows       // the pairs that have yet to be tested
	at       []int // their indexes in holds
}

// maxTestedPairs is the number of pairs after which no further row is tested ahead.
const maxTestedPairs = 1 << 20

// forRow returns the outcomes from the k-th tested row's first candidate on, or nil without a condition.
func (t *residualResults) forRow(k int) []bool {
	if len(t.starts) == 0 {
		return nil
	}
	return t.holds[t.starts[k]:]
}

// testResidual evaluates the residual condition for the first rows of order, and returns how many rows it has covered.
// An error in the condition fails the job.
func (j *joiner) testResidual(keys joinKeys, side int, rows []Row, order []int32) (n int, err error) {
	t, other := &j.tests, &j.sides[1-side]
	t.holds, t.starts = t.holds[:0], t.starts[:0]
	for ; n < len(order) && len(t.holds) < maxTestedPairs && err == nil; n++ {
		t.starts = append(t.starts, len(t.holds))
		s := keys.Read(int(order[n]))
		if s == nil {
			continue
		}
		j.eachCandidate(1-side, &s.Sides[1-side].Stored, int(order[n]), func(_ int64, _ int, entry []byte) {
			if other.copiesOf(entry) > 0 {
				t.add(rows[order[n]], other.row(entry))
				t.at = append(t.at, len(t.holds))
			}
			t.holds = append(t.holds, false)
			if len(t.at) == operator.OutputRows {
				err = cmp.Or(err, j.testCollected(side))
			}
		})
	}
	return n, cmp.Or(err, j.testCollected(side))
}

func (j *joiner) testCollected(side int) error {
	t, at := &j.tests, j.tests.at
	if len(at) == 0 {
		return nil
	}
	t.at = at[:0]
	pairs := j.residual.NewInput(j.pairSchema)
	pairs.Len = len(at)
	if err := t.moveTo(pairs.Columns, j.regularJoin, side); err != nil {
		return err
	}
	hits, err := j.residual.Program.Rows(pairs)
	for _, i := range hits {
		t.holds[at[i]] = true
	}
	return err
}
