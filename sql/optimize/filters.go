package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A pusher moves conditions as far towards the sources as they can go.
type pusher struct {
	*graph
	done map[*plan.Node]*plan.Node // the shared nodes
}

func (g *graph) pushFilters() *graph {
	p := &pusher{g, map[*plan.Node]*plan.Node{}}
	roots := make([]*plan.Node, len(g.roots))
	for i, n := range g.roots {
		roots[i] = p.push(n, nil)
	}
	return newGraph(roots)
}

// push returns a node with the columns of n, and those of its rows for which all conditions are true.
func (p *pusher) push(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	if !p.shared(n) {
		return p.into(n, conditions)
	}
	if p.done[n] == nil {
		p.done[n] = p.into(n, nil)
	}
	return filter(p.done[n], conditions)
}

func (p *pusher) into(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Filter:
		volatile, stable := split(conjuncts(op.Condition), (*expr.Expr).Volatile)
		if volatile != nil {
			return filter(p.push(n.Inputs[0], stable), append(volatile, conditions...))
		}
		return p.push(n.Inputs[0], append(stable, conditions...))
	case plan.Join:
		if op.LeftKeys == nil {
			return pick(p.join(n, op, conditions), n.Names())
		}
	case plan.TemporalJoin, plan.LookupJoin:
		return p.pushIntoProbe(n, conditions)
	}
	var below, above []*expr.Expr
	for _, e := range conditions {
		if moved := plan.Substitute(e, func(name string) *expr.Expr { return source(n, name) }); moved != nil && len(plan.Reads(e)) > 0 {
			below = append(below, moved)
		} else if moved := towardsWatermark(n, e); moved != nil {
			below = append(below, moved)
		} else {
			above = append(above, e)
		}
	}
	inputs := make([]*plan.Node, len(n.Inputs))
	for i, in := range n.Inputs {
		inputs[i] = p.push(in, below)
	}
	if !slices.Equal(inputs, n.Inputs) {
		n = with(n, n.Op, inputs...)
	}
	return filter(n, above)
}

// source returns what a column of a node is in each of its inputs, if a condition on it gives the same result below
// the node as above. Otherwise it returns nil.
func source(n *plan.Node, name string) *expr.Expr {
	passes := false
	switch op := n.Op.(type) {
	case plan.Project:
		if e := op.Value(name); e.Op == "col" {
			return e
		}
	case plan.During, plan.Union, plan.Repeat:
		passes = true
	case plan.Watermark: // in Spark, the rows that such a condition removes do not advance the watermark
		passes = op.Batched && !strings.EqualFold(name, op.Column)
	case plan.Explode, plan.Periods:
		passes = n.Inputs[0].Schema.Index(name) >= 0
	case plan.Aggregate:
		passes = column.ContainsFold(op.Keys, name)
	case plan.Windows:
		passes = column.ContainsFold(op.Partition, name) || op.Window.Gap == 0 && n.Inputs[0].Schema.Index(name) >= 0
	case plan.Over:
		passes = column.ContainsFold(op.Partition, name)
	case plan.TopN:
		passes = column.ContainsFold(op.Partition, name)
	}
	if !passes {
		return nil
	}
	return plan.Col(name)
}

func split[T any](all []T, test func(T) bool) (yes, no []T) {
	for _, x := range all {
		if test(x) {
			yes = append(yes, x)
		} else {
			no = append(no, x)
		}
	}
	return yes, no
}

// conjuncts returns conditions that are all true exactly if e is. What all branches of an OR have becomes one of
// them: that is often the condition of a join.
func conjuncts(e *expr.Expr) (all []*expr.Expr) {
	for _, c := range plan.Operands("and", e) {
		switch {
		case c.Op == "lit" && c.Val == column.BoolOf(true):
		case c.Op == "or" && !c.Volatile():
			all = append(all, factor(c)...)
		default:
			all = append(all, c)
		}
	}
	return all
}

func factor(or *expr.Expr) []*expr.Expr {
	branches, in := plan.Operands("or", or), map[string]int{}
	for i, branch := range branches {
		for _, c := range plan.Operands("and", branch) {
			if text := c.Format(); in[text] == i {
				in[text]++
			}
		}
	}
	isCommon := func(c *expr.Expr) bool { return in[c.Format()] == len(branches) }
	common, _ := split(plan.Operands("and", branches[0]), isCommon)
	if common == nil {
		return []*expr.Expr{or}
	}
	rest := make([]*expr.Expr, len(branches))
	for i, branch := range branches {
		_, own := split(plan.Operands("and", branch), isCommon)
		if own == nil {
			return common
		}
		rest[i] = plan.Chain("and", own...)
	}
	return append(common, plan.Chain("or", rest...))
}

// implied returns a condition over the columns of n that follows from an OR over several inputs, or nil. It uses only
// comparisons of columns and constants, which cannot fail for rows that the OR would not have seen.
func implied(n *plan.Node, or *expr.Expr) *expr.Expr {
	var isSimple func(e *expr.Expr) bool
	isSimple = func(e *expr.Expr) bool {
		return slices.Contains([]string{"col", "lit", "and", "or", "not", "isnull", "=", "!=", "<", "<=", ">", ">="}, e.Op) &&
			!slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return !isSimple(a) })
	}
	var branches []*expr.Expr
	for _, branch := range plan.Operands("or", or) {
		own, _ := split(plan.Operands("and", branch), func(e *expr.Expr) bool { return n.Covers(e) && isSimple(e) })
		if own == nil {
			return nil
		}
		branches = append(branches, plan.Chain("and", own...))
	}
	return plan.Chain("or", branches...)
}

// nullWithout reports whether an expression is sure to be null where all columns of n are.
func nullWithout(n *plan.Node, e *expr.Expr) bool {
	switch e.Op {
	case "col":
		return n.Schema.Index(e.Name[0]) >= 0
	case "=", "!=", "<", "<=", ">", ">=", "+", "-", "*", "/", "%", "neg", "cast", "like", "not":
		return slices.ContainsFunc(e.Args, func(a *expr.Expr) bool { return nullWithout(n, a) })
	case "and", "or":
		return nullWithout(n, e.Args[0]) && nullWithout(n, e.Args[1])
	default:
		return false
	}
}

// rejectsNulls reports whether some condition cannot be true where all columns of n are null.
func rejectsNulls(n *plan.Node, conditions []*expr.Expr) bool {
	return slices.ContainsFunc(conditions, func(e *expr.Expr) bool {
		if e.Op == "not" && e.Args[0].Op == "isnull" {
			e = e.Args[0].Args[0]
		}
		return nullWithout(n, e)
	})
}
