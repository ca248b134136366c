package exec

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A matcher is the part of a join that does not depend on when rows are kept.
type matcher struct {
	left, right *joinSide
	kind        plan.JoinKind

	// These are nil without a residual condition.
	residual *term
	both     *column.Schema // the columns of both sides, which it reads
	on       func(l, r column.Packed) bool
}

func newMatcher(n *plan.Node, op plan.Join) (*matcher, error) {
	left, right, err := joinSides(n, op)
	m := &matcher{left: left, right: right, kind: op.Kind}
	if err != nil || op.Residual == nil {
		return m, err
	}
	m.both, err = plan.Pairs(n.Inputs[0], n.Inputs[1])
	if err != nil {
		return nil, err
	}
	m.residual, err = compile(op.Residual, m.both)
	m.on = pairCondition(m.residual, m.both, left, right)
	return m, err
}

// keeps says what the state of a join depends on.
func (m *matcher) keeps(op plan.Signed) string {
	return fmt.Sprint(op.Signature(), ", ", m.left.keeps(), ", ", m.right.keeps())
}

func (m *matcher) holds(l, r column.Packed) bool {
	return m.on == nil || m.on(l, r)
}

// rows adds the operator that turns pairs into rows.
func (m *matcher) rows(pairs stream.Stream[pair], n *plan.Node) Rows {
	return unpackPairs(pairs, n, m.left, m.right, nil, func(p *pair) *pair { return p })
}
