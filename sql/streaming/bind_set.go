package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/rel"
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
		if out.node = b.add(x, rel.Union{}, inputs...); !x.All {
			out.node = b.distinct(x, out.node, fields)
		}
		return out
	}
	sides := []string{rel.NewName("in_left", fields), rel.NewName("in_right", fields)}
	counts := rel.Aggregate{Keys: fields}
	for i, side := range sides {
		marks := []rel.Column{{Name: sides[0], Value: rel.Null(boolean)}, {Name: sides[1], Value: rel.Null(boolean)}}
		marks[i].Value = rel.Bool(true)
		inputs[i] = b.add(x, rel.Pick(fields, marks...), inputs[i])
		counts.Calls = append(counts.Calls, rel.Call{Name: side, Function: "count", Argument: rel.Col(side)})
	}
	out.node = b.add(x, counts, b.add(x, rel.Union{}, inputs...))
	left, right, zero := rel.Col(sides[0]), rel.Col(sides[1]), rel.Long(0)
	switch {
	case x.All && x.Op == "EXCEPT":
		b.repeat(x, out, rel.Apply("-", left, right))
	case x.All:
		b.repeat(x, out, rel.Apply("case", rel.Apply("<", left, right), left, right))
	case x.Op == "EXCEPT":
		out.node = b.add(x, rel.Filter{Condition: rel.Apply("=", right, zero)}, out.node)
	default:
		out.node = b.add(x, rel.Filter{Condition: rel.Chain("and", rel.Apply(">", left, zero), rel.Apply(">", right, zero))}, out.node)
	}
	out.node = b.pick(x, out.node, fields)
	return out
}

func (b *binder) repeat(at syntax.Node, r *relation, times *expr.Expr) {
	op := rel.Repeat{Times: b.extend(at, r, times)[0]}
	r.node = b.add(at, op, r.node)
}

// aligned binds queries, and returns nodes of one schema with their rows. The relation has only its columns.
func (b *binder) aligned(bodies []syntax.QueryBody, outer *block) (*relation, []*rel.Node) {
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
		out.columns = append(out.columns, namedColumn{name: c.name, field: rel.NewName(c.field, out.fields()), untyped: types[i].IsVoid()})
		if types[i].IsVoid() {
			types[i] = text
		}
	}
	nodes := make([]*rel.Node, len(all))
	for k, r := range all {
		var p rel.Project
		for i, c := range r.columns {
			p.Columns = append(p.Columns, rel.Column{Name: out.columns[i].field, Value: b.cast(bodies[k], r, c, types[i])})
		}
		nodes[k] = b.add(bodies[k], p, r.node)
	}
	return out, nodes
}
