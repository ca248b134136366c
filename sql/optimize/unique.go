package optimize

import (
	"slices"

	"github.com/weirstream/weir/sql/plan"
)

// UniqueKeys has, by the name of a source that only appends, columns in which its user promises that no two rows are
// equal. The Key of such a node is no promise.
type UniqueKeys map[string][]string

// markJoin sets the Unique of a join.
//
//	orders JOIN customers ON customer = id  =>  an order is kept only until its customer has arrived
func (u UniqueKeys) markJoin(_ *graph, n *plan.Node) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Join:
		op.Unique = u.uniqueInput(n, op)
		if op.Unique != plan.NoInput {
			return with(n, op, n.Inputs...)
		}
	case plan.IntervalJoin:
		op.Join.Unique = u.uniqueInput(n, op.Join)
		if op.Join.Unique != plan.NoInput {
			return with(n, op, n.Inputs...)
		}
	}
	return n
}

func (u UniqueKeys) uniqueInput(n *plan.Node, op plan.Join) plan.JoinInput {
	switch left, right := n.Inputs[0], n.Inputs[1]; {
	case op.Kind >= plan.SemiJoin || left.Mode != plan.Append || right.Mode != plan.Append:
	case u.identify(right, op.RightKeys):
		return plan.RightInput
	case u.identify(left, op.LeftKeys):
		return plan.LeftInput
	}
	return plan.NoInput
}

// identify reports whether no two rows of a node are equal in those of some columns that it has.
func (u UniqueKeys) identify(n *plan.Node, columns []string) bool {
	switch op := n.Op.(type) {
	case plan.Scan, plan.Input:
		given := names{}.with(columns...)
		lacks := func(key string) bool { return !given.has(key) || n.Schema.Index(key) < 0 }
		return len(u[n.Name]) > 0 && !slices.ContainsFunc(u[n.Name], lacks)
	case plan.Filter, plan.Expect, plan.Watermark:
		return u.identify(n.Inputs[0], columns)
	case plan.Project:
		var below []string
		for _, name := range columns {
			if e := op.Value(name); e != nil && e.Op == "col" && len(e.Name) == 1 {
				below = append(below, e.Name[0])
			}
		}
		return u.identify(n.Inputs[0], below)
	case plan.Join: // a row with at most one partner is not repeated
		return op.Kind == plan.InnerJoin && (op.Unique.Is(1) && u.identify(n.Inputs[0], columns) ||
			op.Unique.Is(0) && u.identify(n.Inputs[1], columns))
	}
	return false
}
