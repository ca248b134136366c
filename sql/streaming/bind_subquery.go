package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A test is EXISTS, or a comparison of a value with any row of a query. IN is = ANY, and ALL is a negated ANY.
type test struct {
	syntax.Span
	query   *syntax.Query
	value   syntax.Expr // nil for EXISTS
	op      string
	negated bool
}

var opposites = map[string]string{"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}

// testOf returns the test that an expression is, or nil.
func testOf(n syntax.Node) *test {
	switch x := n.(type) {
	case *syntax.Exists:
		return &test{Span: x.Span, query: x.Query}
	case *syntax.In:
		if x.Query != nil {
			return &test{x.Span, x.Query, x.X, "=", x.Not}
		}
	case *syntax.Unary:
		if t := testOf(x.X); t != nil && x.Op == "NOT" {
			t.negated = !t.negated
			return t
		}
	case *syntax.Binary:
		quantified, ok := x.Right.(*syntax.Quantified)
		if !ok || opposites[x.Op] == "" {
			return nil
		}
		if sub, ok := quantified.X.(*syntax.Subquery); ok && quantified.Quantifier == "ALL" {
			return &test{x.Span, sub.Query, x.Left, opposites[x.Op], true}
		} else if ok {
			return &test{x.Span, sub.Query, x.Left, x.Op, false}
		}
	}
	return nil
}

// testValues returns the resolved values that a test compares with the columns of its query.
func (s *block) testValues(t *test) (values []syntax.Expr) {
	if t.value == nil {
		return nil
	}
	items := []syntax.Expr{t.value}
	if row, ok := t.value.(*syntax.Row); ok {
		if items = row.Items; t.op != "=" {
			s.refuse(row, "several values can be compared with a subquery only by IN")
		}
	}
	for _, x := range items {
		values = append(values, s.resolve(x))
	}
	return values
}

// comparison returns the condition that compares values with the columns of a query, or TRUE for EXISTS.
func (s *block) comparison(t *test, values []syntax.Expr) func(*relation, *column.Schema) *expr.Expr {
	return func(r *relation, pairs *column.Schema) *expr.Expr {
		if values == nil {
			return plan.Bool(true)
		}
		s.checkWidth(t.query, r, len(values))
		var all []*expr.Expr
		for i, x := range values {
			all = append(all, s.scalar(&syntax.Binary{Span: t.Span, Op: t.op, Left: x, Right: r.columns[i].ref(t.query)}, pairs))
		}
		return plan.Chain("and", all...)
	}
}

func (b *binder) checkWidth(q *syntax.Query, r *relation, want int) {
	if len(r.columns) != want {
		b.fail(q, Invalid, "the subquery has %d columns, and must have %d here", len(r.columns), want)
	}
}

// semiJoin binds a conjunct of WHERE as a semi or anti join, and reports whether it could. NOT IN is none, because
// of its nulls.
func (s *block) semiJoin(x syntax.Expr) bool {
	t := testOf(x)
	if t == nil || t.negated && t.value != nil {
		return false
	}
	kind, compare := plan.SemiJoin, s.comparison(t, s.testValues(t))
	if t.negated {
		kind = plan.AntiJoin
	}
	defer s.with(t.query, s)()
	inner := s.open(t.query, s)
	plain, correlated := inner.splitWhere()
	_, elsewhere := inner.references(inner.beyondWhere()...)
	simple := !inner.isGrouped() && t.query.Limit == nil && t.query.Offset == nil && inner.Qualify == nil && inner.DistinctOn == nil &&
		calls(inner.later(), func(c *syntax.Call) bool { return c.Over != nil || isGenerator(c) }) == nil
	if !simple || correlated == nil || elsewhere != nil || slices.ContainsFunc(correlated, hasSubquery) {
		s.attach(inner.correlate(false), kind, compare)
		return true
	}
	// The rows of FROM are joined directly, with the correlated conjuncts as the condition.
	inner.filter(plain...)
	inner.bindItems()
	_, names := inner.references(inner.Where)
	inner.importOuter(names)
	sub := &subquery{at: t.query, relation: relation{inner.node, slices.Clone(inner.columns)}}
	from := len(sub.columns)
	for _, it := range inner.items {
		sub.columns = append(sub.columns, *it.bound)
	}
	s.attach(sub, kind, func(r *relation, pairs *column.Schema) *expr.Expr {
		inner.relation = relation{s.add(t.query, plan.Join{}, s.node, r.node), r.columns[:from]}
		on := []*expr.Expr{compare(&relation{r.node, r.columns[from:]}, pairs)}
		for _, x := range correlated {
			on = append(on, inner.condition(x))
		}
		return plan.Chain("and", on...)
	})
	return true
}

// subqueryValue adds the value of a subquery or a test to the rows, and returns the syntax that reads it. It returns
// nil for any other node.
func (s *block) subqueryValue(n syntax.Node) syntax.Expr {
	if x, ok := n.(*syntax.Subquery); ok {
		return s.scalarSubquery(x)
	}
	t := testOf(n)
	if t == nil {
		return nil
	}
	value := s.mark(t)
	if t.negated {
		value = plan.Apply("not", value)
	}
	return fieldRef(n, s.extend(n, &s.relation, value)[0])
}

func (s *block) scalarSubquery(x *syntax.Subquery) syntax.Expr {
	if x.Array {
		s.refuse(x, "ARRAY(query) is not supported: use collect_list in the subquery")
	}
	sub := s.subquery(x.Query, true)
	s.checkWidth(x.Query, &sub.relation, 1)
	if key := sub.node.Key; key == nil || slices.ContainsFunc(key, func(k string) bool { return !slices.Contains(sub.inner, k) }) {
		s.refuse(x, "this subquery may have more than one row: use an aggregate function such as max, add ORDER BY with LIMIT 1, or compare its table's PRIMARY KEY")
	}
	kind := plan.LeftJoin
	if sub.total {
		kind = plan.InnerJoin
	}
	return s.attach(sub, kind).columns[0].ref(x)
}

// summary attaches aggregate functions over the rows of a subquery, by its keys and some of its columns. It returns
// the columns of the keys, and then those of the calls, which are null for an outer row without a group.
func (s *block) summary(sub *subquery, keys []namedColumn, calls []plan.Call, further ...func(*relation, *column.Schema) *expr.Expr) []namedColumn {
	grouped := *sub
	grouped.columns = slices.Clone(keys)
	op := plan.Aggregate{Keys: unique(slices.Concat(sub.inner, grouped.fields()))}
	for _, c := range calls {
		c.Name = plan.NewName(c.Function+"("+c.Argument.Format()+")", slices.Concat(op.Keys, grouped.fields()))
		op.Calls, grouped.columns = append(op.Calls, c), append(grouped.columns, namedColumn{field: c.Name})
	}
	grouped.node = s.add(sub.at, op, sub.node)
	return s.attach(&grouped, plan.LeftJoin, further...).columns
}

// mark returns the three-valued result of a test, before its negation.
func (s *block) mark(t *test) *expr.Expr {
	values := s.testValues(t)
	if len(values) > 1 {
		s.refuse(t.value, "several values can be compared with a subquery only by IN, as a conjunct of WHERE: use EXISTS")
	}
	sub := s.subquery(t.query, false)
	exists := []plan.Call{{Function: "max", Argument: plan.Bool(true)}}
	isNull := func(c namedColumn) *expr.Expr { return plan.Apply("isnull", plan.Col(c.field)) }
	if values == nil {
		return plan.Apply("not", isNull(s.summary(sub, nil, exists)[0]))
	}
	s.checkWidth(t.query, &sub.relation, 1)
	own := sub.columns[0]
	calls := []plan.Call{{Function: "max", Argument: isNull(own)}}
	for _, function := range map[string][]string{"<": {"max"}, "<=": {"max"}, ">": {"min"}, ">=": {"min"}, "<>": {"min", "max"}}[t.op] {
		calls = append(calls, plan.Call{Function: function, Argument: plan.Col(own.field)})
	}
	var found []*expr.Expr
	if t.op == "=" {
		x := s.scalar(values[0], s.node.Schema)
		if as := plan.ComparedAs(s.typeOf(t.value, x, s.node.Schema), sub.typeOfField(own.field)); as != nil && !own.untyped {
			own.field = s.extend(t.query, &sub.relation, s.cast(t.query, &sub.relation, own, as))[0] // so that a value has at most one match
		}
		equal := func(r *relation, pairs *column.Schema) *expr.Expr {
			return s.comparison(t, values)(&relation{columns: r.columns[:1]}, pairs)
		}
		found = append(found, plan.Apply("not", isNull(s.summary(sub, []namedColumn{own}, exists, equal)[1])))
	}
	results := s.summary(sub, nil, calls)
	for _, extreme := range results[1:] {
		extreme.untyped = own.untyped
		found = append(found, s.comparison(t, values)(&relation{columns: []namedColumn{extreme}}, s.node.Schema))
	}
	unknown := plan.Chain("or", plan.Col(results[0].field), plan.Apply("isnull", s.scalar(values[0], s.node.Schema)))
	return plan.Apply("case", isNull(results[0]), plan.Bool(false), plan.Chain("or", found...), plan.Bool(true), unknown, plan.Null(boolean), plan.Bool(false))
}
