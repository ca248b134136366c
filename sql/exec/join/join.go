package join

import (
	"cmp"
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A joinSide is one input of a join.
type joinSide struct {
	name        string
	schema      *column.Schema
	layout      *column.Layout
	keys        []int
	nonNullKeys []int         // the keys in which a null matches nothing
	nulls       column.Packed // the row that stands for a missing one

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
			left.nonNullKeys, right.nonNullKeys = append(left.nonNullKeys, left.keys[i]), append(right.nonNullKeys, right.keys[i])
		}
	}
	return left, right, nil
}

// stateSignature says what the stored rows of the side depend on.
func (s *joinSide) stateSignature() string {
	return fmt.Sprint(s.name, " ", rowkey.LayoutOf(s.schema), " by ", s.keys)
}

// pack returns a row in memory of its own, unless the join copies it. A row with a null key matches nothing. It is
// dropped unless the result has such rows, and otherwise gets a key that no row of the other side can have.
func (s *joinSide) pack(p *operator.RowPacker, r Row, unmatched bool) (operator.KeyedRow, bool) {
	null := rowkey.AnyNull(r, s.nonNullKeys)
	if null && !unmatched {
		return operator.KeyedRow{}, false
	}
	p.Buf = s.layout.Append(p.Buf[:0], r.Batch.Columns, int(r.At))
	size := len(p.Buf)
	if null {
		p.Buf = append(append(p.Buf, s.name...), p.Buf[:size]...)
	} else {
		p.Buf = rowkey.Append(p.Buf, r.Batch.Columns, s.keys, int(r.At))
	}
	var both string
	if s.copied {
		both = p.Keep(p.Buf)
	} else {
		both = string(p.Buf)
	}
	return operator.KeyedRow{Key: both[size:], Row: column.Packed(both[:size])}, true
}

// A pair is a result of a join.
//
// Stored: schemas have the name pair and its exported fields. Never rename them.
type pair struct{ Left, Right column.Packed }

// AddRegular adds the operators of a join that keeps its rows until they are retracted or their TTL is over.
func AddRegular(b *operator.Builder, n *plan.Node, op plan.Join, in []Rows) (Rows, error) {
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
		return addRegularOperator(b, n, op, m, bounds, in, residual), nil
	}
	// A filter over columns costs less than a test of each pair, and follows the error policy.
	all := addRegularOperator(b, n, op, m, bounds, in, nil)
	holds := func(run record.Run) ([]int32, error) { return residual.Program.Rows(run.Pick(residual.Reads)) }
	b.Seeds[n] = func(seed *plan.Node) Rows {
		part := operator.SeedPart(seed)
		if part != "" {
			return stream.Seed(all, seed.Name, part)
		}
		return b.Filter(stream.Seed(all, seed.Name, ""), seed.Name+" condition", nil, holds)
	}
	return b.Filter(all, n.Name+" condition", nil, holds), nil
}

// pairCondition returns a residual condition as a function of two rows. An error in it fails the job.
func pairCondition(residual *operator.Term, pairs *column.Schema, left, right *joinSide) func(l, r column.Packed) bool {
	rows, split := operator.NewScratches(pairs), len(left.schema.Fields)
	return func(l, r column.Packed) bool {
		row := rows.Get()
		defer rows.Put(row)
		row.Len = 1
		operator.Must(cmp.Or(left.layout.Unpack(row.Columns[:split], l), right.layout.Unpack(row.Columns[split:], r)))
		holds, err := residual.Program.Rows(row.Batch)
		operator.Must(err)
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
	return operator.UnpackCounted(results, n.Name, n.Schema, kind, bytes, func(to []*column.Vector, results []T) error {
		err := operator.UnpackEach(to[:split], left.layout, results, func(r *T) column.Packed { return pairOf(r).Left })
		if err != nil || len(to) == split { // a semi or anti join
			return err
		}
		return operator.UnpackEach(to[split:], right.layout, results, func(r *T) column.Packed {
			return pairOf(r).Right
		})
	})
}

// A matcher is the part of a join that does not depend on when rows are kept.
type matcher struct {
	left, right *joinSide
	kind        plan.JoinKind

	// These are nil without a residual condition.
	residual   *operator.Term
	pairSchema *column.Schema // the columns of both sides, which it reads
	on         func(l, r column.Packed) bool
}

func newMatcher(n *plan.Node, op plan.Join) (*matcher, error) {
	left, right, err := joinSides(n, op)
	m := &matcher{left: left, right: right, kind: op.Kind}
	if err != nil || op.Residual == nil {
		return m, err
	}
	m.pairSchema, err = plan.Pairs(n.Inputs[0], n.Inputs[1])
	if err != nil {
		return nil, err
	}
	m.residual, err = operator.Compile(op.Residual, m.pairSchema)
	m.on = pairCondition(m.residual, m.pairSchema, left, right)
	return m, err
}

// stateSignature says what the state of a join depends on.
func (m *matcher) stateSignature(op plan.Signed) string {
	return fmt.Sprint(op.Signature(), ", ", m.left.stateSignature(), ", ", m.right.stateSignature())
}

func (m *matcher) matches(l, r column.Packed) bool {
	return m.on == nil || m.on(l, r)
}

// addUnpack adds the operator that turns pairs into rows.
func (m *matcher) addUnpack(pairs stream.Stream[pair], n *plan.Node) Rows {
	return unpackPairs(pairs, n, m.left, m.right, nil, func(p *pair) *pair { return p })
}
