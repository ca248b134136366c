package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// setOperation binds UNION, INTERSECT and EXCEPT. The last two count each row on both sides.
func (b *binder) setOperation(x *syntax.SetOp, outer *block) *relation {
	if x.ByName {
		b.refuse(x, "%s BY NAME is not supported: list the columns in the same order", x.Op)
	}
	bodies := []syntax.QueryBody{x.Right}
	first := x.Left
	for x.Op == "UNION" { // a long chain becomes one node
		before, ok := first.(*syntax.SetOp)
		if !ok || before.Op != x.Op || before.All != x.All || before.ByName {
			break
		}
		bodies, first = append(bodies, before.Right), before.Left
	}
	bodies = append(bodies, first)
	slices.Reverse(bodies)
	out, inputs := b.aligned(bodies, outer)
	fields := out.fields()
	if x.Op == "UNION" {
		if out.node = b.add(x, plan.Union{}, inputs...); !x.All {
			out.node = b.distinct(x, out.node, fields)
		}
		return out
	}
	sides := []string{plan.NewName("in_left", fields), plan.NewName("in_right", fields)}
	counts := plan.Aggregate{Keys: fields}
	for i, side := range sides {
		marks := []plan.Column{{Name: sides[0], Value: plan.Null(boolean)}, {Name: sides[1], Value: plan.Null(boolean)}}
		marks[i].Value = plan.Bool(true)
		inputs[i] = b.add(x, plan.Pick(fields, marks...), inputs[i])
		counts.Calls = append(counts.Calls, plan.Call{Name: side, Function: "count", Argument: plan.Col(side)})
	}
	out.node = b.add(x, counts, b.add(x, plan.Union{}, inputs...))
	left, right, zero := plan.Col(sides[0]), plan.Col(sides[1]), plan.Long(0)
	switch {
	case x.All && x.Op == "EXCEPT":
		b.repeat(x, out, plan.Apply("-", left, right))
	case x.All:
		b.repeat(x, out, plan.Apply("case", plan.Apply("<", left, right), left, right))
	case x.Op == "EXCEPT":
		out.node = b.add(x, plan.Filter{Condition: plan.Apply("=", right, zero)}, out.node)
	default:
		out.node = b.add(x, plan.Filter{Condition: plan.Chain("and", plan.Apply(">", left, zero), plan.Apply(">", right, zero))}, out.node)
	}
	out.node = b.pick(x, out.node, fields)
	return out
}

func (b *binder) repeat(at syntax.Node, r *relation, times *expr.Expr) {
	op := plan.Repeat{Times: b.extend(at, r, times)[0]}
	r.node = b.add(at, op, r.node)
}

// aligned binds queries, and returns nodes of one schema with their rows. The relation has only its columns.
func (b *binder) aligned(bodies []syntax.QueryBody, outer *block) (*relation, []*plan.Node) {
	var all []*relation
	var types []*column.Type
	for _, body := range bodies {
		r := b.body(body, outer)
		if all = append(all, r); types == nil {
			types = slices.Repeat([]*column.Type{column.VoidType()}, len(r.columns))
		}
		if len(r.columns) != len(types) {
			b.fail(body, Invalid, "this query has %d columns, and the first of the set operation has %d", len(r.columns), len(types))
		}
		for i, c := range r.columns {
			if !c.untyped {
				types[i] = b.commonType(body, types[i], r.typeOfField(c.field))
			}
		}
	}
	out := new(relation)
	for i, c := range all[0].columns {
		out.columns = append(out.columns, namedColumn{name: c.name, field: plan.NewName(c.field, out.fields()), untyped: types[i].IsVoid()})
		if types[i].IsVoid() {
			types[i] = text
		}
	}
	nodes := make([]*plan.Node, len(all))
	for k, r := range all {
		var p plan.Project
		for i, c := range r.columns {
			p.Columns = append(p.Columns, plan.Column{Name: out.columns[i].field, Value: b.cast(bodies[k], r, c, types[i])})
		}
		nodes[k] = b.add(bodies[k], p, r.node)
	}
	return out, nodes
}
