package join

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// This file builds the output of interval, temporal and lookup joins. The join adds candidates: pairs with equal keys,
// and rows padded with nulls. A flush evaluates the residual condition for all of them at once, sets the "matched"
// marks of the rows that passed, and emits the results as one batch, in the order of addition.
//
// Candidates point to rows and marks inside B+ tree pages, so those trees must not change until the flush. A mark is
// only certain to be up to date after the flush.

// A pairOutput collects the candidates of one subtask.
type pairOutput struct {
	join *timedJoin
	keys btree.TimedKeys
	key  int // the index of the current key, whose event time the next results get

	rows       [2][]column.Packed
	candidates []candidate
	bytes      int64 // of rows
	found      byte  // the mark of the left row that is being looked up
	tested     []column.Packed
	pruner     pruner
	err        error
}

type candidate struct {
	leftMark, rightMark *byte // a match sets them to 1; nil if not needed
	key                 int32
	kind                candidateKind
}

type candidateKind uint8

const (
	ifMatching  candidateKind = iota // a pair that is a result if the residual condition holds
	ifUnmatched                      // a padded left row that is a result if none of its lookup pairs matched
	padded
)

// addPair adds two rows that match if the residual condition holds.
func (o *pairOutput) addPair(l, r column.Packed, leftMark, rightMark *byte) {
	o.add(l, r, leftMark, rightMark, ifMatching)
}

// pad adds a row without a partner.
func (o *pairOutput) pad(side int, row column.Packed) {
	rows := [2]column.Packed{o.join.left.nulls, o.join.right.nulls}
	rows[side] = row
	o.add(rows[0], rows[1], nil, nil, padded)
}

// addLookupPair adds a pair of a lookup. The pairs of one left row must be adjacent, and followed by endLookup.
func (o *pairOutput) addLookupPair(l, r column.Packed) { o.addPair(l, r, &o.found, nil) }

// endLookup ends the pairs of a left row. A left join pads the row if none of them matches.
func (o *pairOutput) endLookup(l column.Packed) {
	if o.join.kind == plan.LeftJoin {
		o.add(l, o.join.right.nulls, nil, nil, ifUnmatched)
	}
}

func (o *pairOutput) add(l, r column.Packed, leftMark, rightMark *byte, kind candidateKind) {
	o.rows[0] = append(o.rows[0], l)
	o.rows[1] = append(o.rows[1], r)
	o.candidates = append(o.candidates, candidate{leftMark, rightMark, int32(o.key), kind})
	o.bytes += int64(len(l) + len(r))
	if len(o.candidates) == operator.OutputRows || o.bytes > operator.HeldBytes {
		o.err = o.flush()
	}
}

// flush sets the marks, emits the results, and returns the first error so far.
func (o *pairOutput) flush() error {
	if o.err == nil && len(o.candidates) > 0 {
		o.err = o.emit()
		// emit has switched keys, and the caller may be in the middle of one. Make that current again.
		o.keys.Read(o.key)
	}
	clear(o.rows[0])
	clear(o.rows[1])
	clear(o.candidates)
	o.rows[0], o.rows[1], o.candidates, o.bytes = o.rows[0][:0], o.rows[1][:0], o.candidates[:0], 0
	return o.err
}

func (o *pairOutput) emit() error {
	if !(&operator.Expansion{Reserver: o.keys}).Add(1, o.bytes) {
		return operator.ErrNoMemory
	}
	hits, err := o.testResidual()
	if err != nil {
		return err
	}
	n, err := o.prune(o.selectResults(hits))
	if n == 0 {
		return err
	}
	out := column.NewBatch(o.join.out)
	out.Len = n
	for side, rows := range o.rows {
		if err := o.unpack(out, side, rows[:n]); err != nil {
			return err
		}
	}
	for i := range n {
		// Selecting the key gives the result the event time of that key's row or timer.
		o.keys.Read(int(o.candidates[i].key))
		o.keys.Emit(Row{Batch: out, At: int32(i)})
	}
	return nil
}

// unpack fills the columns of one side, of which a semi or anti join has only the left.
func (o *pairOutput) unpack(to *column.Batch, side int, rows []column.Packed) error {
	switch split := len(o.join.left.schema.Fields); {
	case side == 0:
		return o.join.left.layout.Unpack(to.Columns[:split], rows...)
	case len(to.Columns) > split:
		return o.join.right.layout.Unpack(to.Columns[split:], rows...)
	}
	return nil
}

// testResidual returns which of the ifMatching candidates meet the residual condition, as indexes among those
// candidates. An error in the condition fails the job.
func (o *pairOutput) testResidual() (hits []int32, err error) {
	residual := o.join.residual
	if residual == nil || !slices.ContainsFunc(o.candidates, func(c candidate) bool { return c.kind == ifMatching }) {
		return nil, nil
	}
	pairs := residual.NewInput(o.join.pairSchema)
	for side, rows := range o.rows {
		o.tested = o.tested[:0]
		for i, row := range rows {
			if o.candidates[i].kind == ifMatching {
				o.tested = append(o.tested, row)
			}
		}
		if err := o.unpack(pairs, side, o.tested); err != nil {
			return nil, err
		}
	}
	pairs.Len = len(o.tested)
	clear(o.tested)
	return residual.Program.Rows(pairs)
}

// selectResults moves the results to the front of the candidates, and returns their number.
func (o *pairOutput) selectResults(hits []int32) (n int) {
	if o.join.kind == plan.InnerJoin && o.join.residual == nil {
		return len(o.candidates)
	}
	tested := int32(0)
	for i := range o.candidates {
		c, chosen := &o.candidates[i], true
		switch c.kind {
		case ifUnmatched:
			chosen, o.found = o.found == 0, 0
		case ifMatching:
			hit := len(hits) > 0 && hits[0] == tested
			if hit {
				hits = hits[1:]
			}
			tested++
			chosen = (hit || o.join.residual == nil) && o.markMatch([2]*byte{c.leftMark, c.rightMark})
		}
		if !chosen {
			continue
		}
		if n < i {
			o.rows[0][n], o.rows[1][n], o.candidates[n] = o.rows[0][i], o.rows[1][i], *c
		}
		n++
	}
	return n
}

// markMatch sets the marks of a matching pair, and reports whether the pair is a result. A semi join emits only the
// first match of a left row, and an anti join none.
func (o *pairOutput) markMatch(marks [2]*byte) bool {
	result := o.join.kind < plan.SemiJoin || o.join.kind == plan.SemiJoin && *marks[0] == 0
	for _, mark := range marks {
		if mark != nil {
			*mark = 1
		}
	}
	return result
}
