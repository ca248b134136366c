package ducksql

import (
	"fmt"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// subquery returns the value of an expression that is a subquery or compares with one.
func (s *scope) subquery(x syntax.Expr) (value, bool) {
	switch x := x.(type) {
	case *syntax.Subquery:
		q := s.query(x.Query, s)
		if x.Array || len(q.columns) != 1 {
			s.invalid(x, "a subquery that is a value must have one column, and cannot follow ARRAY")
		}
		return value{text: "(" + q.text(nil) + ")", typ: q.columns[0].typ, traits: hasSubquery}, true
	case *syntax.Exists:
		return value{text: "(EXISTS (" + s.query(x.Query, s).text(nil) + "))", typ: boolean, traits: hasSubquery}, true
	case *syntax.In:
		if x.Query != nil {
			return s.some(x.X, "=", x.Query, x.Not), true
		}
	case *syntax.Binary:
		quantified, ok := x.Right.(*syntax.Quantified)
		if !ok {
			break
		}
		sub, ok := quantified.X.(*syntax.Subquery)
		if !ok || opposites[x.Op] == "" {
			s.unsupported(quantified, "%s needs a comparison before it and a subquery after it", quantified.Quantifier)
		}
		if quantified.Quantifier == "ALL" {
			return s.some(x.Left, opposites[x.Op], sub.Query, true), true
		}
		return s.some(x.Left, x.Op, sub.Query, false), true
	}
	return value{}, false
}

var opposites = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

// some prints left op ANY (query), or its negation. left may be a row.
func (s *scope) some(left syntax.Expr, op string, query *syntax.Query, not bool) value {
	items := []syntax.Expr{left}
	if row, ok := left.(*syntax.Row); ok {
		items = row.Items
	}
	r := s.subselect(query, s.query(query, s))
	if len(r.columns) != len(items) || len(items) > 1 && op != "=" {
		s.invalid(query, "the subquery has %d columns to compare with %d values, and several can only be equal", len(r.columns), len(items))
	}
	values, comparisons := make([]value, len(items)), make([]value, len(items))
	for i, item := range items {
		values[i] = s.value(item)
		comparisons[i] = s.compare(item, values[i], op, r.columns[i].value)
	}
	v := derived("", boolean, values...)
	v.traits |= hasSubquery
	if t := plan.ComparedAs(values[0].typ, r.columns[0].typ); len(items) == 1 && t != nil && t.Primitive() {
		v.text = fmt.Sprintf("(%s %s ANY (SELECT %s FROM %s))", s.cast(left, values[0], t).text, op, s.cast(query, r.columns[0].value, t).text, r.from)
	} else {
		v.text = fmt.Sprintf("CASE WHEN EXISTS (SELECT 1 FROM %[1]s WHERE %[2]s) THEN true WHEN NOT EXISTS (SELECT 1 FROM %[1]s WHERE (%[2]s) IS NULL) THEN false END",
			r.from, joinValues(comparisons, " AND "))
	}
	if not {
		v.text = "(NOT " + v.text + ")"
	}
	return v
}
