package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

const followClock = "put it into the query of a materialized view, with SET 'sql.time-filters' = 'continuous'"

// stampArrivals lets a retraction compute with the now() of its row, unless no reader compares the two.
//
//	Project(now() - ts)  =>  Project(arrived - ts, Stamp(arrived))
func (g *graph) stampArrivals() *graph {
	return g.replace(func(n *plan.Node, inputs []*plan.Node) *plan.Node {
		if len(inputs) == 1 && inputs[0].Mode == plan.Retract &&
			slices.ContainsFunc(plan.Exprs(n.Op), timefilter.CallsClock) && !g.matchedByKey(n) {
			stamp := plan.Stamp{Name: plan.NewName("arrived", slices.Concat(inputs[0].Names(), n.Names()))}
			stamped := func(e, _ *expr.Expr) *expr.Expr { return timefilter.ReplaceClock(e, stamp.Name) }
			if op := mapValues(n.Op, stamped); op != nil {
				return pick(with(n, op, add(n, stamp, inputs[0])), n.Names())
			}
		}
		if slices.Equal(inputs, n.Inputs) {
			return n
		}
		return with(n, n.Op, inputs...)
	})
}

// matchedByKey reports whether a node is the last projection of a result with a key.
func (g *graph) matchedByKey(n *plan.Node) bool {
	_, projects := n.Op.(plan.Project)
	return projects && n.Key != nil && g.isResult(n)
}

// checkVolatile refuses functions such as rand() over rows that are retracted, where the retraction would not equal the
// row. They are allowed in the last projection of a result with a key, because its rows are matched by that.
func (g *graph) checkVolatile() {
	for _, n := range g.nodes {
		i := slices.IndexFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile)
		if i < 0 || !slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return in.Mode != plan.Append }) {
			continue
		}
		if !g.matchedByKey(n) {
			if timefilter.CallsClock(plan.Exprs(n.Op)[i]) {
				refuse(n, "now() and current_date are the time of arrival here, so this condition gives another value "+
					"when its row is updated or deleted: %s", followClock)
			}
			if ids := plan.Exprs(n.Op)[i].Externals(); ids != nil {
				name, _, _ := strings.Cut(ids[0], "#")
				refuse(n, "%s may give another value when its row is updated or deleted: declare the function DETERMINISTIC if it never does, or call it where rows are only added, or in the last SELECT of a result with a key", name)
			}
			refuse(n, "%s gives another value when its row is updated or deleted: compute it where rows are only added, or in the last SELECT of a result with a key", plan.Exprs(n.Op)[i].Format())
		}
	}
}

// isResult reports whether only outputs read a node, directly or through the nodes that check and key their rows.
func (g *graph) isResult(n *plan.Node) bool {
	return !slices.ContainsFunc(g.nodes, func(reader *plan.Node) bool {
		if !slices.Contains(reader.Inputs, n) {
			return false
		}
		switch op := reader.Op.(type) {
		case plan.Upserts:
			return false
		case plan.Expect:
			return op.OnViolation == plan.DropRow || !g.isResult(reader)
		default:
			return !slices.Contains(g.roots, reader) || reader.Name == ""
		}
	})
}
