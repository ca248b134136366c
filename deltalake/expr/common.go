package expr

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// CASE x WHEN, BETWEEN and inlined aliases repeat an operand:
//
//	CASE lower(s) WHEN 'a' THEN 1 WHEN 'b' THEN 2 END => CASE WHEN lower(s) = 'a' THEN 1 WHEN lower(s) = 'b' THEN 2 END
//
// A repetition takes its values from the first occurrence, if that has been computed for the whole chunk. Otherwise it
// computes them itself, so that no row raises an error that it would not raise anyway.

// A subexpression is the first occurrence of an operation.
type subexpression struct {
	expr     *Expr
	node     *node
	repeated bool
}

// maxSubexpressions bounds the time that compiling spends on the search for repetitions.
const maxSubexpressions = 64

// share returns n, the node of e, which it connects to an earlier occurrence of e.
func (c *compiler) share(e *Expr, n *node) *node {
	switch n.kind {
	case mixed, column.OtherScalar, column.NullScalar, column.BoolScalar:
		return n
	}
	if n.value != nil || n.external || len(n.args) == 0 {
		return n
	}
	i := slices.IndexFunc(c.common, func(s subexpression) bool { return sameTree(s.expr, e) })
	if i < 0 {
		if len(c.common) < maxSubexpressions && !e.Volatile() {
			c.common = append(c.common, subexpression{expr: e, node: n})
		}
		return n
	}
	first, compute := c.common[i].node, n.run
	if !c.common[i].repeated {
		c.common[i].repeated = true
		noteResults(first)
	}
	view := c.node(n.typ) // its vec shares text with the first, so nothing may be computed in it
	n.run = func(f *frame, s *step, pick []int32) (*vec, error) {
		known := f.step(first)
		if known.whole == nil || known.wholeAt != f.chunks {
			return compute(f, s, pick)
		}
		out := &f.step(view).out
		out.selectFrom(known.whole, pick)
		return out, nil
	}
	return n
}

// noteResults makes a node set step.whole.
func noteResults(n *node) {
	compute := n.run
	n.run = func(f *frame, s *step, pick []int32) (*vec, error) {
		v, err := compute(f, s, pick)
		s.whole = nil
		if pick == nil && err == nil {
			s.whole, s.wholeAt = v, f.chunks
		}
		return v, err
	}
}

// selectFrom takes the rows that pick selects from a vec of numbers, times or texts.
func (v *vec) selectFrom(src *vec, pick []int32) {
	v.valid = nil
	if src.valid != nil {
		v.valid = selected(src.valid, pick, &v.ownValid)
	}
	switch v.kind {
	case column.FloatScalar:
		v.reals = selected(src.reals, pick, &v.own.reals)
	case column.DecimalScalar:
		v.decs = selected(src.decs, pick, &v.own.decs)
	case column.TextScalar:
		v.from, v.to, v.data = selected(src.from, pick, &v.own.from), selected(src.to, pick, &v.own.to), src.data
	default:
		v.ints = selected(src.ints, pick, &v.own.ints)
	}
}
