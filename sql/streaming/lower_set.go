package streaming

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// setOperation lowers UNION, INTERSECT and EXCEPT. The last two count each row on both sides:
//
//	a EXCEPT b  =>  Filter(in_right = 0, Aggregate(count each side, Union(a, b)))
func (b *builder) setOperation(r *resolve.SetOperation, d *domain) *block {
	x := r.Syntax
	sources := mapped(r.Inputs, func(body resolve.Body) *block { return b.lower(body, d) })
	s := b.newBlock(x, nil, d)
	inputs := s.align(r.Columns, sources, r.Casts)
	fields := inputs[0].Names()
	if x.Op == "UNION" {
		s.node = b.add(x, plan.Union{}, inputs...)
		if !x.All {
			s.node = b.distinct(x, s.node, fields)
		}
		return s
	}
	sides := []string{plan.NewName("in_left", fields), plan.NewName("in_right", fields)}
	counts := plan.Aggregate{Keys: fields}
	for i, side := range sides {
		marks := []plan.Column{{Name: sides[0], Value: plan.Null(boolean)}, {Name: sides[1], Value: plan.Null(boolean)}}
		marks[i].Value = plan.Bool(true)
		inputs[i] = b.add(x, plan.Pick(fields, marks...), inputs[i])
		counts.Calls = append(counts.Calls, plan.Call{Name: side, Function: "count", Argument: plan.Col(side)})
	}
	s.node = b.add(x, counts, b.add(x, plan.Union{}, inputs...))
	left, right, zero := plan.Col(sides[0]), plan.Col(sides[1]), plan.Long(0)
	switch {
	case x.All && x.Op == "EXCEPT":
		s.push(x, plan.Repeat{Times: s.extend(x, plan.Apply("-", left, right))[0]})
	case x.All:
		s.push(x, plan.Repeat{Times: s.extend(x, plan.Apply("case", plan.Apply("<", left, right), left, right))[0]})
	case x.Op == "EXCEPT":
		s.push(x, plan.Filter{Condition: plan.Apply("=", right, zero)})
	default:
		s.push(x, plan.Filter{Condition: plan.Chain("and", plan.Apply(">", left, zero), plan.Apply(">", right, zero))})
	}
	s.node = b.pick(x, s.node, fields)
	return s
}

// align returns a node of one schema for each source, with its values for some columns. The block gets those columns.
func (s *block) align(columns []*resolve.Column, sources []*block, values [][]*resolve.Expr) []*plan.Node {
	var names []string
	projections := make([]plan.Project, len(sources))
	add := func(name string, value func(k int) *expr.Expr) string {
		name = plan.NewName(name, names)
		names = append(names, name)
		for k := range sources {
			projections[k].Columns = append(projections[k].Columns, plan.Column{Name: name, Value: value(k)})
		}
		return name
	}
	for i, c := range columns {
		name := c.Name
		if reads := values[0][i].Reads; len(reads) > 0 {
			name = sources[0].field(reads[0])
		}
		s.fields[c] = add(name, func(k int) *expr.Expr { return sources[k].typed(s.at, sources[k].expr(values[k][i])) })
	}
	if slices.ContainsFunc(sources, func(source *block) bool { return source.carried != nil }) {
		for _, source := range sources {
			source.joinDomain()
		}
		for i, key := range s.domain.keys {
			s.carried = append(s.carried, add(key, func(k int) *expr.Expr { return plan.Col(sources[k].carried[i]) }))
		}
	}
	nodes := make([]*plan.Node, len(sources))
	for k, source := range sources {
		nodes[k] = s.add(source.at, projections[k], source.node)
	}
	return nodes
}

// values lowers an inline table. If it has more than constants, it is a union with a SELECT for each row.
func (b *builder) values(r *resolve.Values, d *domain) *block {
	s, rows := b.newBlock(r.Syntax, nil, d), r.Rows
	varies := func(e *resolve.Expr) bool { return len(e.Reads) > 0 || e.Bound.Volatile() }
	if slices.ContainsFunc(slices.Concat(rows...), varies) {
		one := b.oneRow(s.at)
		sources := mapped(rows, func([]*resolve.Expr) *block { return b.newBlock(s.at, one, d) })
		s.node = b.add(s.at, plan.Union{}, s.align(r.Columns, sources, rows)...)
		return s
	}
	op := plan.Values{Rows: mapped(rows, func(row []*resolve.Expr) []*expr.Expr { return mapped(row, s.expr) })}
	for i, c := range r.Columns {
		s.fields[c] = fmt.Sprint("col", i+1)
		op.Columns = append(op.Columns, column.Col(s.fields[c], storedType(c.Type)))
	}
	s.node = b.add(s.at, op)
	return s
}
