package exec

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A joinSide is one input of a join.
type joinSide struct {
	name   string
	schema *column.Schema
	layout *column.Layout
	keys   []int
	strict []int         // the keys in which a null matches nothing
	nulls  column.Packed // the row that stands for a missing one

	copied bool // the join copies the rows that it keeps
}

func newJoinSide(name string, in *plan.Node, keys []string) (*joinSide, error) {
	s := &joinSide{name: name, schema: in.Schema, layout: column.NewLayout(in.Schema)}
	nulls := column.NewBatch(in.Schema)
	for _, v := range nulls.Columns {
		v.AppendNull()
	}
	var err error
	s.keys, err = in.Indexes(keys)
	s.nulls = column.Packed(s.layout.Append(nil, nulls.Columns, 0))
	return s, err
}

func joinSides(n *plan.Node, op plan.Join) (left, right *joinSide, err error) {
	left, leftErr := newJoinSide("left", n.Inputs[0], op.LeftKeys)
	right, rightErr := newJoinSide("right", n.Inputs[1], op.RightKeys)
	if err := cmp.Or(leftErr, rightErr); err != nil {
		return nil, nil, err
	}
	for i := range op.LeftKeys {
		if op.NullsMatch == nil || !op.NullsMatch[i] {
			left.strict, right.strict = append(left.strict, left.keys[i]), append(right.strict, right.keys[i])
		}
	}
	return left, right, nil
}

// keeps says what the stored rows of the side depend on.
func (s *joinSide) keeps() string { return fmt.Sprint(s.name, " ", layoutOf(s.schema), " by ", s.keys) }

func anyNull(r Row, columns []int) bool {
	return slices.ContainsFunc(columns, func(c int) bool { return r.Batch.Columns[c].Null(int(r.At)) })
}

// pack returns a row in memory of its own, unless the join copies it. A row with a null key matches nothing. It is
// dropped unless the result has such rows, and otherwise gets a key that no row of the other side can have.
func (s *joinSide) pack(p *rowPacker, r Row, unmatched bool) (keyedRow, bool) {
	null := anyNull(r, s.strict)
	if null && !unmatched {
		return keyedRow{}, false
	}
	p.buf = s.layout.Append(p.buf[:0], r.Batch.Columns, int(r.At))
	size := len(p.buf)
	if null {
		p.buf = append(append(p.buf, s.name...), p.buf[:size]...)
	} else {
		p.buf = appendKey(p.buf, r.Batch.Columns, s.keys, int(r.At))
	}
	var both string
	if s.copied {
		both = p.Keep(p.buf)
	} else {
		both = string(p.buf)
	}
	return keyedRow{both[size:], column.Packed(both[:size])}, true
}

// A pair is a result of a join.
type pair struct{ Left, Right column.Packed }

func addRegularJoin(b *opBuilder, n *plan.Node, op plan.Join, in []Rows) (Rows, error) {
	m, err := newMatcher(n, op)
	if err != nil {
		return Rows{}, err
	}
	bounds, err := boundsOf(n.Inputs, op.Residual)
	if err != nil {
		return Rows{}, err
	}
	residual := m.residual
	if residual == nil || op.Kind != plan.InnerJoin {
		return addUnbounded(b, n, op, m, bounds, in, residual), nil
	}
	// A filter over columns costs less than a test of each pair, and follows the error policy.
	all := addUnbounded(b, n, op, m, bounds, in, nil)
	holds := func(run record.Run) ([]int32, error) { return residual.program.Rows(run.Pick(residual.need)) }
	b.seeds[n] = func(seed *plan.Node) Rows {
		part := partOf(seed)
		if part != "" {
			return stream.Seed(all, seed.Name, part)
		}
		return b.keep(stream.Seed(all, seed.Name, ""), seed.Name+" condition", nil, holds)
	}
	return b.keep(all, n.Name+" condition", nil, holds), nil
}

// pairCondition returns a residual condition as a function of two rows. An error in it fails the job.
func pairCondition(residual *term, pairs *column.Schema, left, right *joinSide) func(l, r column.Packed) bool {
	rows, split := newScratches(pairs), len(left.schema.Fields)
	return func(l, r column.Packed) bool {
		row := rows.get()
		defer rows.Put(row)
		row.Len = 1
		must(cmp.Or(left.layout.Unpack(row.Columns[:split], l), right.layout.Unpack(row.Columns[split:], r)))
		holds, err := residual.program.Rows(row.Batch)
		must(err)
		return len(holds) > 0
	}
}

func unpackPairs[T any](results stream.Stream[T], n *plan.Node, left, right *joinSide, kind func(T) stream.ChangeKind, pairOf func(*T) *pair) Rows {
	split := len(left.schema.Fields)
	bytes := func(results []T) (sum int64) {
		for i := range results {
			p := pairOf(&results[i])
			sum += int64(len(p.Left) + len(p.Right))
		}
		return sum
	}
	return unpackCounted(results, n.Name, n.Schema, kind, bytes, func(to []*column.Vector, results []T) error {
		err := unpackEach(to[:split], left.layout, results, func(r *T) column.Packed { return pairOf(r).Left })
		if err != nil || len(to) == split { // a semi or anti join
			return err
		}
		return unpackEach(to[split:], right.layout, results, func(r *T) column.Packed { return pairOf(r).Right })
	})
}
