package resolve

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// query resolves a query that may read the columns of outer.
func (r *resolver) query(q *syntax.Query, outer *scope) *Select {
	x, isSelect := q.Body.(*syntax.Select)
	if !isSelect {
		x = selectAll(q)
	}
	return r.selectFrom(q, x, outer, func() source {
		if isSelect {
			return r.tables(x.From, outer)
		}
		body := r.body(q.Body, outer)
		if inner, ok := body.(*Select); ok {
			return r.derive(q.Body, inner)
		}
		return source{body, namesOf(body.Result())}
	})
}

func (r *resolver) body(x syntax.QueryBody, outer *scope) Body {
	switch x := x.(type) {
	case *syntax.Query:
		return r.query(x, outer)
	case *syntax.Select:
		return r.query(&syntax.Query{Span: x.Span, Body: x}, outer)
	case *syntax.Values:
		return r.values(x, outer)
	case *syntax.SetOp:
		var inputs []Body
		operands := operandsOf(x)
		for _, operand := range operands {
			inputs = append(inputs, r.body(operand, outer))
		}
		return r.setOperation(x, operands, inputs)
	case *syntax.Raw:
		if r.Partial != nil {
			r.Partial(x, true)
			return &Values{Columns: []*Column{r.openColumn()}}
		}
	}
	unsupported(x, "%.60s is not supported as a query", textOf(x))
	return nil
}

// operandsOf returns both operands of a set operation, or all of a chain of equal unions.
func operandsOf(x *syntax.SetOp) []syntax.QueryBody {
	operands, first := []syntax.QueryBody{x.Right}, x.Left
	for x.Op == "UNION" {
		link, ok := first.(*syntax.SetOp)
		if !ok || link.Op != x.Op || link.All != x.All || link.ByName != x.ByName {
			break
		}
		operands, first = append(operands, link.Right), link.Left
	}
	operands = append(operands, first)
	slices.Reverse(operands)
	return operands
}

func (r *resolver) setOperation(x *syntax.SetOp, operands []syntax.QueryBody, inputs []Body) *SetOperation {
	header := namesOf(inputs[0].Result())
	for _, in := range inputs[1:] {
		for _, c := range namesOf(in.Result()) {
			if x.ByName && header.positions(nil, c.name) == nil {
				header = append(header, c)
			}
		}
	}
	rows := make([][]*Expr, len(inputs))
	for i, in := range inputs {
		rows[i] = r.align(operands[i], in.Result(), header, x.ByName)
	}
	op := &SetOperation{Syntax: x, Inputs: inputs}
	op.Casts, op.Columns = r.unify(rows)
	copyTwins(op.Columns, inputs[0].Result())
	for i, c := range op.Columns {
		c.Name, c.Open = header[i].name, header[i].Open
		switch left := op.Casts[0][i]; x.Op {
		case "EXCEPT": // the right side only removes rows
			c.Nullable, c.From = left.Nullable, left.Reads
		case "INTERSECT":
			c.Nullable = left.Nullable && op.Casts[1][i].Nullable
		}
		if !x.All || x.Op != "UNION" {
			checkComparable(x, c.Type)
		}
	}
	return op
}

// align returns the value that an input of a set operation has for each column of the result.
func (r *resolver) align(at syntax.Node, input []*Column, header names, byName bool) (row []*Expr) {
	switch {
	case byName:
		own := r.scope(namesOf(input), nil)
		for _, wanted := range header {
			value := nullOf(at)
			if c, _ := own.find(&syntax.Column{Span: at.Pos(), Name: syntax.NewName(wanted.name)}); c != nil {
				value = c.pin(at)
			}
			row = append(row, r.bind(value, value))
		}
	case r.Partial != nil:
		return alignOpen(input, header.columns())
	case len(input) != len(header):
		invalid(at, "this query has %d columns, and the first of the set operation has %d", len(input), len(header))
	default:
		for _, c := range input {
			row = append(row, r.read(at, c))
		}
	}
	return row
}

func (r *resolver) values(x *syntax.Values, outer *scope) *Values {
	s, v := r.scope(nil, outer), &Values{Syntax: x}
	first := make([]*column.Type, len(x.Rows[0].Items)) // of the values that are not NULL
	for _, row := range x.Rows {
		if len(row.Items) != len(first) {
			invalid(row, "this row has %d values, and the first has %d", len(row.Items), len(first))
		}
		values := s.row(row.Items)
		for i, e := range values {
			switch {
			case e.Type.IsVoid():
			case first[i] == nil:
				first[i] = e.Type
			case first[i].Equal(text) != e.Type.Equal(text): // unlike in a UNION, a string is not cast
				invalid(e.Syntax, "one column has values of type %s and of type %s: cast one of them", first[i], e.Type)
			}
		}
		v.Rows = append(v.Rows, values)
	}
	v.Rows, v.Columns = r.unify(v.Rows)
	for i, c := range v.Columns {
		if !r.DuckDB {
			i++
		}
		c.Name = fmt.Sprint("col", i)
	}
	return v
}

func (s *scope) row(items []syntax.Expr) []*Expr {
	values := make([]*Expr, len(items))
	for i, x := range items {
		values[i] = s.value(x)
	}
	return values
}

// A cte is a common table expression that is in scope.
type cte struct {
	*CTE
	columns []*Column
}

// with resolves common table expressions, and brings them into scope. w may be nil.
func (r *resolver) with(w *syntax.With, outer *scope) (all []*CTE) {
	if w == nil {
		return nil
	}
	for _, x := range w.CTEs {
		if slices.ContainsFunc(all, func(c *CTE) bool { return strings.EqualFold(c.Syntax.Name.Name, x.Name.Name) }) {
			fail(x, syntax.Duplicate, "WITH defines %s twice: rename one", x.Name.Name)
		}
		c := &cte{CTE: &CTE{Syntax: x, Recursive: w.Recursive && readsItself(x)}}
		if r.DuckDB && !is[*syntax.SetOp](x.Query.Body) { // the name is that of a table
			c.Recursive = false
		}
		if c.Recursive {
			r.recursive(c, outer)
		} else {
			c.Body = r.query(x.Query, outer)
			c.columns = c.Body.Result()
		}
		r.rename(x, namesOf(c.columns), x.Columns) // checks the names of an unused one too
		all, r.ctes = append(all, c.CTE), append(slices.Clip(r.ctes), c)
	}
	return all
}

func namesCTE(t *syntax.TableName, x *syntax.CTE) bool {
	return len(t.Name) == 1 && strings.EqualFold(t.Name[0].Name, x.Name.Name)
}

func readsItself(x *syntax.CTE) (found bool) {
	syntax.Walk(x.Query, func(n syntax.Node) bool {
		t, ok := n.(*syntax.TableName)
		found = found || ok && namesCTE(t, x)
		return !found
	})
	return found
}

// recursive resolves a common table expression that reads itself. Its types widen until they hold the values of a step.
func (r *resolver) recursive(c *cte, outer *scope) {
	defer func(before []*cte) { r.ctes = before }(r.ctes)
	q := c.Syntax.Query
	union, ok := q.Body.(*syntax.SetOp)
	plain := q.With == nil && q.OrderBy == nil && q.Limit == nil && q.Offset == nil
	if !ok || r.Partial == nil && (union.Op != "UNION" || union.ByName || !plain) {
		unsupported(q, "a recursive query must have the form: first rows UNION ALL next rows")
	}
	r.with(q.With, outer)
	first := r.body(union.Left, outer)
	c.columns = r.copyColumns(first.Result())
	r.ctes = append(slices.Clip(r.ctes), c)
	for range 4 {
		r.countExpansion(q)
		op := r.setOperation(union, []syntax.QueryBody{union.Left, union.Right}, []Body{first, r.body(union.Right, outer)})
		stable := true
		for i, own := range c.columns {
			next := op.Columns[i]
			stable = stable && own.Type.Equal(next.Type)
			own.Type, own.Nullable, own.Width, own.From = next.Type, true, 0, []*Column{next}
		}
		if stable {
			c.Body = op
			return
		}
	}
	invalid(q, "the types of %s grow with each step: cast its columns", c.Syntax.Name.Name)
}

func (r *resolver) readCTE(t *syntax.TableName, c *cte) source {
	if t.AsOf != nil {
		invalid(t.AsOf, "%s is a query and has no versions", t.Name)
	}
	ref := &CTERef{Syntax: t, CTE: c.CTE, Columns: r.copyColumns(c.columns)}
	if q, ok := c.Body.(*Select); ok {
		r.noteReads(q.Outer)
	}
	return source{ref, r.rename(t, namesOf(ref.Columns), c.Syntax.Columns)}
}
