package optimize

import (
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A query finds the highest rows of each window by a join of all rows with their own maximum. Only the contenders for
// that maximum can match, so the join need not keep the others. The same holds for a minimum.

// An origin is the value of a column in the nearest node below that is no projection.
type origin struct {
	node  *plan.Node
	value string // the text of its expression; "" if it is not known
}

func originOf(n *plan.Node, e *expr.Expr) origin {
	for op, ok := n.Op.(plan.Project); ok; op, ok = n.Op.(plan.Project) {
		if e = plan.Substitute(e, op.Value); e == nil || e.Volatile() || len(e.Text) > longestInlined {
			return origin{}
		}
		n = n.Inputs[0]
	}
	return origin{n, e.Format()}
}

// isColumn reports whether a column of one node has the values of a column of another, row by row.
func isColumn(a *plan.Node, name string, b *plan.Node, other *expr.Expr) bool {
	o := originOf(a, plan.Col(name))
	return o.value != "" && o == originOf(b, other)
}

// keepContenders puts a plan.Contenders below such a join. n is the join, or the filter that has the
// rest of its condition.
func keepContenders(g *graph, n *plan.Node) *plan.Node {
	join, conditions := n, []*expr.Expr(nil)
	if op, ok := n.Op.(plan.Filter); ok && !g.shared(n.Inputs[0]) {
		join, conditions = n.Inputs[0], plan.Operands("and", op.Condition)
	}
	var keys plan.Join
	switch op := join.Op.(type) {
	case plan.WindowJoin:
		keys = op.Join
	case plan.IntervalJoin:
		keys = op.Join
	default:
		return n
	}
	for i, key := range keys.LeftKeys {
		conditions = append(conditions, plan.Apply("=", plan.Col(key), plan.Col(keys.RightKeys[i])))
	}
	for side, rows := range join.Inputs {
		op, ok := contendersOf(join, side, conditions)
		if !ok || keys.Kind != plan.InnerJoin {
			continue
		}
		inputs := slices.Clone(join.Inputs)
		if inputs[side] = add(rows, op, rows); join == n {
			return with(n, n.Op, inputs...)
		}
		return with(n, n.Op, with(join, join.Op, inputs...))
	}
	return n
}

// contendersOf returns the contenders among the rows of one input of a join, if the other input is their extreme and
// the conditions ask for it.
func contendersOf(join *plan.Node, side int, conditions []*expr.Expr) (op plan.Contenders, ok bool) {
	rows, extremes := join.Inputs[side], join.Inputs[1-side]
	below := originOf(extremes, plan.Bool(true)).node
	groups, isAggregate := below.Op.(plan.Aggregate)
	if !isAggregate || groups.Window == nil || rows.Mode != plan.Append || extremes.Mode != plan.Append {
		return op, false
	}
	// compared returns a column of rows that has the values of an expression over the aggregated rows, and that a
	// condition compares with a result of the aggregation: by = or by the operator given.
	compared := func(value *expr.Expr, result, by string) string {
		mirrored := map[string]string{">=": "<=", "<=": ">=", "=": "="}
		for _, e := range conditions {
			if mirrored[e.Op] == "" {
				continue
			}
			own, other, operator := e.Args[0], e.Args[1], e.Op
			if !rows.Covers(own) {
				own, other, operator = other, own, mirrored[operator]
			}
			if (operator == "=" || operator == by) && own.Op == "col" && len(own.Name) == 1 && rows.Covers(own) && extremes.Covers(other) &&
				isColumn(below, result, extremes, other) && isColumn(rows, own.Name[0], below.Inputs[0], value) {
				return own.Name[0]
			}
		}
		return ""
	}
	for _, c := range groups.Calls {
		if by := map[string]string{"max": ">=", "min": "<="}[c.Function]; by != "" && c.Filter == nil && op.Column == "" {
			op.Column, op.Least = compared(c.Argument, c.Name, by), c.Function == "min"
		}
	}
	for _, key := range groups.Keys {
		op.Keys = append(op.Keys, compared(plan.Col(key), key, "="))
	}
	if op.Column == "" || slices.Contains(op.Keys, "") {
		return op, false
	}
	if w := groups.Window; !w.Assigned {
		op.Window, op.Margin = ownWindow(join, side, below, w)
		return op, op.Window != nil
	}
	return op, true
}

// ownWindow returns the windows of an aggregation over the time of the rows of one input of a join, if the join pairs
// each row only with its own window, except for rows within a margin of a bound. Otherwise it returns nil.
func ownWindow(join *plan.Node, side int, aggregation *plan.Node, w *plan.Window) (_ *plan.Window, margin time.Duration) {
	op, ok := join.Op.(plan.IntervalJoin)
	row, window := op.Left, op.Right
	if side == 1 {
		row, window = window, row
	}
	if !ok || !w.Tumbles() || w.Zone != "" || row == nil || window == nil ||
		row.Time != window.Column || row.Column != window.Time ||
		!isColumn(join.Inputs[side], row.Column, aggregation.Inputs[0], plan.Col(w.Time)) {
		return nil, 0
	}
	// The only time attribute of the aggregation is its window's end, so row.Time is that minus a constant.
	early := join.Inputs[1-side].TimeAttribute(row.Time).Lag - aggregation.TimeAttribute(w.End).Lag
	if margin = max(0, row.Offset+early-w.Size, window.Offset-early); margin >= w.Size/2 {
		return nil, 0
	}
	return &plan.Window{Time: row.Column, Size: w.Size, Offset: w.Offset}, margin
}
