package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// A condition may read the current time through a column of a subquery. It then gets that column's expression, and the
// subquery passes the operands on:
//
//	FROM (SELECT datediff(now(), ts) AS age FROM t) WHERE age < 7
//	=>  FROM (SELECT .., ts AS operand FROM t) WHERE datediff(now(), operand) < 7

// inline returns an expression over some nodes in which no column depends on the clock. It replaces the nodes in the
// slice by ones that have the operands.
func (f *follower) inline(e *expr.Expr, inputs []*plan.Node) *expr.Expr {
	known := map[string]*expr.Expr{}
	e = plan.Substitute(e, func(name string) *expr.Expr {
		if known[name] == nil {
			side := sideOf(inputs, name)
			inputs[side], known[name] = f.definition(inputs[side], name)
		}
		return known[name]
	})
	if e == nil || len(e.Text) > 100*longestInlined {
		f.refuse("it reads the time from a struct, or through too many subqueries: write now() in the condition itself")
	}
	return e
}

func sideOf(inputs []*plan.Node, name string) int {
	return slices.IndexFunc(inputs, func(in *plan.Node) bool { return in.Schema.Index(name) >= 0 })
}

// definition is inline for one column of one node.
func (f *follower) definition(n *plan.Node, name string) (*plan.Node, *expr.Expr) {
	if f.of(n)[strings.ToLower(name)] == noClock {
		return n, plan.Col(name)
	}
	inputs, side := slices.Clone(n.Inputs), sideOf(n.Inputs, name)
	switch op := n.Op.(type) {
	case plan.Project:
		e, operands := f.overOperands(f.inline(op.Value(name), inputs))
		op.Columns = slices.Concat(op.Columns, operands)
		return with(n, op, inputs...), e
	case plan.Union:
		return f.unionDefinition(n, name)
	case plan.Aggregate, plan.Match:
		side = -1
	}
	if side < 0 {
		f.refuse("%s is computed from the time before rows are grouped or generated: "+
			"apply now() afterwards, as in datediff(now(), max(ts))", name)
	}
	e := f.inline(plan.Col(name), inputs)
	if op, ok := n.Op.(plan.Join); ok && isOptional(op.Kind, side) {
		matched := plan.Column{Name: f.newName("matched"), Value: plan.Bool(true)}
		inputs[side] = add(n, plan.Pick(inputs[side].Names(), matched), inputs[side])
		e = plan.Apply("case", plan.Col(matched.Name), e, nullLike(n, name))
	}
	return with(n, n.Op, inputs...), e
}

func nullLike(n *plan.Node, name string) *expr.Expr {
	return plan.Null(n.Schema.Fields[n.Schema.Index(name)].Type)
}

// overOperands returns an expression that reads copies of its columns, and those copies.
func (f *follower) overOperands(e *expr.Expr) (_ *expr.Expr, operands []plan.Column) {
	e = plan.Substitute(e, func(name string) *expr.Expr {
		i := slices.IndexFunc(operands, func(c plan.Column) bool { return c.Value.Name[0] == name })
		if i < 0 {
			i, operands = len(operands), append(operands, plan.Column{Name: f.newName("operand"), Value: plan.Col(name)})
		}
		return plan.Col(operands[i].Name)
	})
	return e, operands
}

// unionDefinition returns a CASE with a branch for each input. The operands of the other inputs are null.
func (f *follower) unionDefinition(n *plan.Node, name string) (*plan.Node, *expr.Expr) {
	inputs, added := slices.Clone(n.Inputs), make([][]plan.Column, len(n.Inputs))
	var cases []*expr.Expr
	for i := range inputs {
		e, operands := f.overOperands(f.inline(plan.Col(name), inputs[i:i+1]))
		branch := f.newName("branch")
		cases = append(cases, plan.Col(branch), e)
		for k := range inputs {
			added[k] = append(added[k], plan.Column{Name: branch, Value: plan.Bool(k == i)})
			for _, c := range operands {
				if k != i {
					c.Value = nullLike(inputs[i], c.Value.Name[0])
				}
				added[k] = append(added[k], c)
			}
		}
	}
	for i, in := range inputs {
		inputs[i] = add(n, plan.Pick(n.Names(), added[i]...), in)
	}
	return with(n, n.Op, inputs...), plan.Apply("case", append(cases, nullLike(n, name))...)
}

// withoutConstantRow replaces a join with one row of the current time, which would keep all rows in one subtask.
//
//	FROM t, (SELECT current_date - 7 AS since)  =>  FROM (SELECT *, current_date - 7 AS since FROM t)
func (f *follower) withoutConstantRow(n *plan.Node) *plan.Node {
	op, joins := n.Op.(plan.Join)
	if !joins || op.LeftKeys != nil {
		return n
	}
	on := conjuncts(op.Residual)
	for side, in := range n.Inputs {
		row, other := f.constantRow(in), n.Inputs[1-side]
		matches := op.Kind == plan.InnerJoin || op.Kind == plan.LeftJoin && side == 1 && on == nil
		if matches && slices.ContainsFunc(plan.Exprs(row), timefilter.CallsClock) {
			return filter(add(n, plan.Pick(other.Names(), row.Columns...), other), on)
		}
	}
	return n
}

// constantRow returns the columns of a node that has one row, made of constants and the clock. Otherwise it has none.
func (f *follower) constantRow(n *plan.Node) (row plan.Project) {
	var values []*expr.Expr
	switch op := n.Op.(type) {
	case plan.Values:
		if len(op.Rows) == 1 {
			values = op.Rows[0]
		}
	case plan.Project:
		if below := f.constantRow(n.Inputs[0]); below.Columns != nil && !f.isInput(n) {
			for _, c := range op.Columns {
				values = append(values, plan.Substitute(c.Value, below.Value))
			}
		}
	}
	for i, e := range values {
		if e == nil || len(e.Text) > longestInlined || timefilter.ReplaceClock(e, plan.ClockColumn).Volatile() {
			return plan.Project{}
		}
		field := n.Schema.Fields[i]
		if t, err := plan.TypeOf(e, n.Schema); err != nil || !t.Equal(field.Type) {
			e = plan.Formatted(expr.CastTo(e, field.Type))
		}
		row.Columns = append(row.Columns, plan.Column{Name: field.Name, Value: e})
	}
	return row
}

// withoutUnusedCalls makes those columns null that call the clock and were only read by conditions. Rows need some
// column, so pruneColumns might keep one of them, and with it a plan.Stamp.
func (u *ClockUses) withoutUnusedCalls(root *plan.Node) *plan.Node {
	wanted := map[*plan.Node]names{root: names{}.with(root.Names()...)}
	for _, n := range slices.Backward(u.nodes(root)) {
		_, read := narrow(n, wanted[n])
		for _, in := range n.Inputs {
			own, _ := split(in.Names(), func(name string) bool { return read == nil || read.has(name) })
			wanted[in] = wanted[in].with(own...)
		}
	}
	return u.rewrite(root, func(n *plan.Node, inputs []*plan.Node) *plan.Node {
		op, _ := n.Op.(plan.Project)
		switch {
		case slices.ContainsFunc(plan.Exprs(op), timefilter.CallsClock):
		case slices.Equal(inputs, n.Inputs):
			return n
		default:
			return with(n, n.Op, inputs...)
		}
		op.Columns = slices.Clone(op.Columns)
		for i, c := range op.Columns {
			if timefilter.CallsClock(c.Value) && !wanted[n].has(c.Name) {
				op.Columns[i].Value = nullLike(n, c.Name)
			}
		}
		return with(n, op, inputs...)
	})
}
