package resolve

import "github.com/weirstream/weir/internal/syntax"

var opposites = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

// A subqueryTest is EXISTS, or a comparison of a value with any row of a query.
type subqueryTest struct {
	at      syntax.Node
	query   *syntax.Query
	value   syntax.Expr // nil for EXISTS
	op      string
	negated bool
}

// testOf returns the test that an expression is, or nil.
func testOf(x syntax.Expr) *subqueryTest {
	switch x := x.(type) {
	case *syntax.Exists:
		return &subqueryTest{at: x, query: x.Query}
	case *syntax.In:
		if x.Query != nil {
			return &subqueryTest{x, x.Query, x.X, "=", x.Not}
		}
	case *syntax.Unary:
		if t := testOf(x.X); t != nil && x.Op == "NOT" {
			t.negated = !t.negated
			return t
		}
	case *syntax.Binary:
		quantified, ok := x.Right.(*syntax.Quantified)
		if !ok {
			return nil
		}
		sub, ok := quantified.X.(*syntax.Subquery)
		if !ok || opposites[x.Op] == "" {
			unsupported(quantified, "%s needs a comparison before it and a subquery after it", quantified.Quantifier)
		}
		if quantified.Quantifier == "ALL" {
			return &subqueryTest{x, sub.Query, x.Left, opposites[x.Op], true}
		}
		return &subqueryTest{x, sub.Query, x.Left, x.Op, false}
	}
	return nil
}

// subquery returns the column of an expression that is a subquery or a test, and otherwise nil.
func (s *scope) subquery(x syntax.Expr) *Column {
	if x, ok := x.(*syntax.Subquery); ok {
		if x.Array {
			unsupported(x, "ARRAY(query) is not supported: use collect_list in the subquery")
		}
		q := s.query(x.Query, s)
		checkWidth(q, 1)
		sub := &Subquery{Syntax: x, Kind: Scalar, Query: q}
		c := s.copyColumns(q.Items)[0]
		c.Nullable, c.Width, c.Def = true, 0, sub
		return c
	}
	t := testOf(x)
	if t == nil {
		return nil
	}
	sub := &Subquery{Syntax: x, Kind: Exists, Query: s.query(t.query, s), Negated: t.negated, Op: t.op}
	c := s.newColumn(Column{Name: "subquery", Type: boolean, Def: sub})
	if t.value == nil {
		return c
	}
	sub.Kind = Any
	if only, ok := sub.Query.Syntax.Items[0].X.(*syntax.Literal); ok && only.Kind == syntax.String &&
		textOf(t.query) == "SELECT "+textOf(only) {
		s.Scope.WarnOfSpark("it reads SELECT 'text' after IN as a typed literal, unless the text has an alias")
	}
	for i, value := range t.values(sub.Query) {
		left, right := s.promoteStrings(s.pinNames(value), sub.Query.Items[i].pin(t.query))
		compare := &syntax.Binary{Span: t.at.Pos(), Op: t.op, Left: left, Right: right}
		comparison := s.bind(compare, compare)
		sub.Values, sub.Comparisons = append(sub.Values, s.bind(value, left)), append(sub.Comparisons, comparison)
		c.Nullable, c.From = c.Nullable || comparison.Nullable, append(c.From, comparison.Reads...)
	}
	return c
}

// promoteStrings casts a value and a subquery's column to strings if that is their common type, as it is without ANSI
// mode. Unlike =, Spark's IN compares them in that type.
func (r *resolver) promoteStrings(left, right syntax.Expr) (syntax.Expr, syntax.Expr) {
	if !r.Scope.NonANSI {
		return left, right
	}
	a, b := r.bind(left, left), r.bind(right, right)
	if t := r.Scope.CommonType(a.Type, b.Type); t == nil || !t.Equal(text) || a.Type.Equal(b.Type) {
		return left, right
	}
	return r.inline("value", r.cast(a, text)).pin(left), r.inline("column", r.cast(b, text)).pin(right)
}

// values returns one for each column of the test's query.
func (t *subqueryTest) values(q *Select) []syntax.Expr {
	values := itemsOf(t.value)
	if call, ok := t.value.(*syntax.Call); ok && nameOf(call) == "struct" && len(q.Items) > 1 {
		values = call.Args
	}
	if len(values) > 1 && t.op != "=" {
		unsupported(t.value, "several values can be compared with a subquery only by IN")
	}
	checkWidth(q, len(values))
	return values
}

func checkWidth(q *Select, want int) {
	if len(q.Items) != want {
		invalid(q.Query, "the subquery has %d columns, and must have %d here", len(q.Items), want)
	}
}
