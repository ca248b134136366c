package optimize

import (
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A joinTree is the inputs of some inner joins, and the conditions that no node applies yet.
type joinTree struct {
	tables     []joinTable
	conditions []*expr.Expr
}

type joinTable struct {
	node, join *plan.Node
	narrowed   bool // an equality with a constant has chosen its rows
}

// innerJoins orders a tree of inner joins. After joinNarrowed, it keeps the order in which the tables are written, but
// puts off a table until a condition connects it to those before.
func (p *pusher) innerJoins(n *plan.Node, conditions []*expr.Expr) *plan.Node {
	t := &joinTree{conditions: conditions}
	p.collect(t, n)
	for i, table := range t.tables {
		var own []*expr.Expr
		own, t.conditions = split(t.conditions, table.node.Covers)
		for _, e := range t.conditions {
			if part := implied(table.node, e); e.Op == "or" && part != nil {
				own = append(own, part)
			}
		}
		t.tables[i].node, t.tables[i].narrowed = p.push(table.node, own), slices.ContainsFunc(own, equalsConstant)
	}
	// A regular join ends time attributes, so another order could turn a join in time into one that keeps all rows.
	if !slices.ContainsFunc(t.tables, func(t joinTable) bool { return hasTime(t.node) }) {
		t.joinNarrowed()
	}
	for len(t.tables) > 1 {
		next, best := 1, 0
		for i := 1; i < len(t.tables); i++ {
			if score := connection(t.tables[0].node, t.tables[i].node, t.conditions); score > best {
				next, best = i, score
			}
		}
		t.merge(0, next)
	}
	return t.tables[0].node
}

func (p *pusher) collect(t *joinTree, join *plan.Node) {
	for _, in := range join.Inputs {
		if op, ok := in.Op.(plan.Join); ok && op.Kind == plan.InnerJoin && op.LeftKeys == nil && !p.shared(in) && (op.Residual == nil || !op.Residual.Volatile()) {
			t.conditions = append(conjuncts(op.Residual), t.conditions...)
			p.collect(t, in)
		} else {
			t.tables = append(t.tables, joinTable{node: in, join: join})
		}
	}
}

// merge replaces table i by its join with table k, which comes later.
func (t *joinTree) merge(i, k int) {
	left, right := &t.tables[i], t.tables[k]
	var on []*expr.Expr
	on, t.conditions = split(t.conditions, both(left.node, right.node).Covers)
	left.node = pick(keyedJoin(right.join, plan.InnerJoin, left.node, right.node, on), slices.Concat(left.node.Names(), right.node.Names()))
	left.narrowed = left.narrowed || right.narrowed
	t.tables = slices.Delete(t.tables, k, k+1)
}

// mostReordered is the number of tables up to which joinNarrowed runs. Its time grows with the cube of that.
const mostReordered = 32

// joinNarrowed joins each narrowed table that has a key to only one other with that one, and goes on from the result.
// It starts at the last table, because dimensions are mostly written last. Later joins then store only the chosen rows.
func (t *joinTree) joinNarrowed() {
	for i := len(t.tables) - 1; i >= 0 && len(t.tables) > 2 && len(t.tables) <= mostReordered; {
		partner := t.onlyPartner(i)
		if !t.tables[i].narrowed || partner < 0 {
			i--
			continue
		}
		t.merge(min(i, partner), max(i, partner))
		if i = min(i, partner); t.onlyPartner(i) < 0 {
			i = len(t.tables) - 1
		}
	}
}

// onlyPartner returns the one table with which table i has a key, or -1.
func (t *joinTree) onlyPartner(i int) int {
	partner := -1
	for k, other := range t.tables {
		if k == i || connection(t.tables[i].node, other.node, t.conditions) < 2 {
			continue
		}
		if partner >= 0 {
			return -1
		}
		partner = k
	}
	return partner
}

// equalsConstant reports whether a condition holds only for some given values of an expression.
func equalsConstant(e *expr.Expr) bool {
	switch e.Op {
	case "=":
		return len(plan.Reads(e.Args[0])) == 0 != (len(plan.Reads(e.Args[1])) == 0)
	case "and":
		return slices.ContainsFunc(plan.Operands("and", e), equalsConstant)
	case "or":
		return !slices.ContainsFunc(plan.Operands("or", e), func(e *expr.Expr) bool { return !equalsConstant(e) })
	default:
		return false
	}
}

func hasTime(n *plan.Node) bool {
	return slices.ContainsFunc(n.Names(), func(name string) bool { return n.TimeOf(name) != plan.NotTime })
}
