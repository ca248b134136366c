package optimize

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// join is push for a join that has only a condition. The result may have further columns, in any order.
func (p *pusher) join(n *plan.Node, op plan.Join, above []*expr.Expr) *plan.Node {
	left, right := n.Inputs[0], n.Inputs[1]
	on := conjuncts(op.Residual)
	if slices.ContainsFunc(on, timefilter.CallsClock) {
		refuse(n, "a join tests its condition again when a row changes, and now() is the time of arrival here: %s",
			followClock)
	}
	if slices.ContainsFunc(on, (*expr.Expr).Volatile) {
		refuse(n, "a join tests its condition again when a row changes, so that must give the same result each time: "+
			"compute the value in a view of one side")
	}
	if op.Kind < plan.SemiJoin {
		keepsLeft := (op.Kind == plan.LeftJoin || op.Kind == plan.FullJoin) && !rejectsNulls(right, above)
		keepsRight := (op.Kind == plan.RightJoin || op.Kind == plan.FullJoin) && !rejectsNulls(left, above)
		op.Kind = map[[2]bool]plan.JoinKind{{true, false}: plan.LeftJoin, {false, true}: plan.RightJoin, {true, true}: plan.FullJoin}[[2]bool{keepsLeft, keepsRight}]
	}
	if op.Kind == plan.InnerJoin {
		return p.innerJoins(n, append(on, above...))
	}
	var toLeft, toRight, more []*expr.Expr
	switch op.Kind {
	case plan.LeftJoin, plan.SemiJoin, plan.AntiJoin:
		toLeft, above = split(above, left.Covers)
		if toRight, on = split(on, right.Covers); op.Kind == plan.SemiJoin {
			more, on = split(on, left.Covers)
		}
	case plan.RightJoin:
		toRight, above = split(above, right.Covers)
		toLeft, on = split(on, left.Covers)
	}
	return filter(keyedJoin(n, op.Kind, p.push(left, append(more, toLeft...)), p.push(right, toRight), on), above)
}

// both returns a node that has only the schema of the pairs of two others.
func both(left, right *plan.Node) *plan.Node {
	return &plan.Node{Schema: &column.Schema{Fields: slices.Concat(left.Schema.Fields, right.Schema.Fields)}}
}

// connection returns 2 if a join of two nodes would have a key, 1 if it would have any condition, and else 0.
func connection(left, right *plan.Node, conditions []*expr.Expr) (score int) {
	on, _ := split(conditions, both(left, right).Covers)
	for _, e := range on {
		if l, _ := keyOf(left, right, e); l != nil {
			return 2
		}
		score = 1
	}
	return score
}

// keyOf returns the sides of an equality between two nodes, with types whose equal values have equal keys, or nil.
func keyOf(left, right *plan.Node, e *expr.Expr) (l, r *expr.Expr) {
	if e.Op != "=" && e.Op != "<=>" {
		return nil, nil
	}
	if l, r = e.Args[0], e.Args[1]; !left.Covers(l) {
		l, r = r, l
	}
	l, r, _ = plan.Comparands(left, right, l, r)
	return l, r
}

// keyedJoin returns a join whose keys are the equalities among its conditions. It has further columns for keys that
// are computed.
func keyedJoin(at *plan.Node, kind plan.JoinKind, left, right *plan.Node, on []*expr.Expr) *plan.Node {
	op, taken := plan.Join{Kind: kind}, slices.Concat(left.Names(), right.Names())
	var residual []*expr.Expr
	var computed [2][]plan.Column
	name := func(side int, e *expr.Expr) string {
		if e.Op == "col" && len(e.Name) == 1 {
			return e.Name[0]
		}
		c := plan.Column{Name: plan.NewName(e.Format(), taken), Value: plan.Formatted(e)}
		taken, computed[side] = append(taken, c.Name), append(computed[side], c)
		return c.Name
	}
	for _, e := range on {
		l, r := keyOf(left, right, e)
		if l == nil {
			residual = append(residual, e)
			continue
		}
		op.LeftKeys, op.RightKeys = append(op.LeftKeys, name(0, l)), append(op.RightKeys, name(1, r))
		op.NullsMatch = append(op.NullsMatch, e.Op == "<=>")
	}
	if !slices.Contains(op.NullsMatch, true) {
		op.NullsMatch = nil
	}
	op.Residual = plan.Chain("and", residual...)
	inputs := []*plan.Node{left, right}
	for side, in := range inputs {
		if computed[side] != nil {
			inputs[side] = add(at, plan.Pick(in.Names(), computed[side]...), in)
		}
	}
	return add(at, op, inputs...)
}
