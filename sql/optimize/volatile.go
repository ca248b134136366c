package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// checkVolatile refuses functions such as now() over rows that are retracted, where the retraction would not equal the
// row. They are allowed in the last projection of a result with a key, because its rows are matched by that.
func (g *graph) checkVolatile() {
	for _, n := range g.nodes {
		i := slices.IndexFunc(plan.Exprs(n.Op), (*expr.Expr).Volatile)
		if i < 0 || !slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return in.Mode != plan.Append }) {
			continue
		}
		if _, projects := n.Op.(plan.Project); !projects || n.Key == nil || !g.isResult(n) {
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
