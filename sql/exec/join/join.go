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

// This file has what all kinds of join share: the description of an input (joinSide), the compiled condition (matcher),
// and the conversion of result pairs into rows. It also has AddRegular, the entry point for regular.go.
//
//	SELECT * FROM l JOIN r ON l.id = r.id AND l.x < r.y
//
// Both inputs are partitioned by the equality keys (id). The rest of the condition (l.x < r.y) is the residual
// condition, which is tested on pairs with equal keys. A null key matches nothing, unless it is compared with <=>.
// Joins keep rows packed, that is, encoded as byte strings. Side 0 is the left input and side 1 the right one.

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
	nonNullKeys []int         // the key columns in which a null matches nothing
	nulls       column.Packed // a row of nulls, which pads an unmatched row of the other input

	copied bool // the join copies the rows that it stores, so packed rows may share a buffer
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
			left.nonNullKeys = append(left.nonNullKeys, left.keys[i])
			right.nonNullKeys = append(right.nonNullKeys, right.keys[i])
		}
	}
	return left, right, nil
}

// stateSignature describes the layout of the side's stored rows. State is restored only if it is unchanged.
func (s *joinSide) stateSignature() string {
	return fmt.Sprint(s.name, " ", rowkey.LayoutOf(s.schema), " by ", s.keys)
}

// pack encodes a row and its key. A row with a null key matches nothing. It is dropped, unless unmatched says that the
// join emits such rows. In that case it gets a key that no row of the other side can have.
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
	// An inner join leaves its residual condition to a filter behind it. There, an error in the condition follows the
	// job's error policy.
	all := addRegularOperator(b, n, op, m, bounds, in, nil)
	holds := func(run record.Run) ([]int32, error) { return residual.Program.Rows(run.Pick(residual.Reads)) }
	// Pairs that are replayed from state (seed.go) must pass the filter too. The rows of a single side must not.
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

// unpackPairs adds the operator that turns packed pairs into rows. kind is nil if all results are insertions.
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

// A matcher is the compiled condition of a join. It is independent of how long the join keeps rows.
type matcher struct {
	left, right *joinSide
	kind        plan.JoinKind

	// These are nil without a residual condition.
	residual   *operator.Term
	pairSchema *column.Schema // the columns of both sides, over which residual is compiled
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

// stateSignature describes what the join's state depends on. State is restored only if it is unchanged.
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
