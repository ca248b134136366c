package ducksql

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

func (s *scope) subquery(x *resolve.Subquery) (v value) {
	switch q := s.query(x.Query); x.Kind {
	case resolve.Scalar:
		v = value{text: "(" + q.text(nil) + ")", typ: q.columns[0].typ}
	case resolve.Exists:
		v = value{text: "(EXISTS (" + q.text(nil) + "))", typ: boolean}
	case resolve.Any:
		v = s.compareWithAny(x, s.subselect(x.Syntax, q, idsOf(x.Query.Items)))
	}
	if x.Negated {
		v.text = "(NOT " + v.text + ")"
	}
	v.traits |= hasSubquery
	return v
}

// compareWithAny prints the comparison of values with the rows of a subquery.
func (s *scope) compareWithAny(x *resolve.Subquery, rows relation) value {
	v := derived("", boolean, s.exprs(x.Values)...)
	defer func(before *[]string) { s.guards = before }(s.guards) // which cannot read the subquery's rows
	s.guards = nil
	if sides, ok := s.comparedSides(x); ok {
		v.text = fmt.Sprintf("(%s %s ANY (SELECT %s FROM %s))", sides[0].text, x.Op, sides[1].text, rows.from)
		return v
	}
	v.text = fmt.Sprintf("CASE WHEN EXISTS (SELECT 1 FROM %[1]s WHERE %[2]s) THEN true "+
		"WHEN NOT EXISTS (SELECT 1 FROM %[1]s WHERE (%[2]s) IS NULL) THEN false END",
		rows.from, joinValues(s.exprs(x.Comparisons), " AND "))
	return v
}

// comparedSides returns the value and the subquery's column in a type in which DuckDB's own ANY can compare them.
func (s *scope) comparedSides(x *resolve.Subquery) (sides []value, ok bool) {
	e := x.Comparisons[0].Bound
	if len(x.Comparisons) > 1 || e.Op != strings.Replace(x.Op, "<>", "!=", 1) ||
		plan.Reads(e.Args[0])[x.Query.Items[0].ID.String()] {
		return nil, false
	}
	in := s.read(x.Syntax, x.Comparisons[0].Reads)
	left, right := s.finish(x.Syntax, in, e.Args[0]), s.finish(x.Syntax, in, e.Args[1])
	if t := comparedAs(left, right); t != nil {
		return convertAll(t, left, right)
	}
	return nil, false
}
