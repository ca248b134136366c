package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// subqueryOf returns the subquery that a column is, or nil. c may be nil.
func subqueryOf(c *resolve.Column) *resolve.Subquery {
	if c == nil {
		return nil
	}
	q, _ := c.Def.(*resolve.Subquery)
	return q
}

func hasSubquery(c *resolve.Conjunct) bool {
	return slices.ContainsFunc(c.Reads, func(read *resolve.Column) bool { return subqueryOf(read) != nil })
}

// semiJoin lowers a conjunct as a semi or anti join, and reports whether it could. NOT IN is none, because of its
// nulls.
func (s *block) semiJoin(c *resolve.Conjunct) bool {
	test := subqueryOf(c.Column)
	if test == nil || test.Kind == resolve.Scalar || test.Kind == resolve.Any && test.Negated {
		return false
	}
	kind := plan.SemiJoin
	if test.Negated {
		kind = plan.AntiJoin
	}
	for _, value := range test.Values {
		s.expr(value)
	}
	inner := s.openSubquery(test.Query)
	conditions := mapped(inner.correlated, func(c *resolve.Conjunct) *resolve.Expr { return c.Expr })
	simple := inner.Group == nil && inner.Windows == nil && inner.TimeWindow == nil && !inner.changesRowsLate()
	if !simple || conditions == nil || inner.elsewhere || slices.ContainsFunc(conditions, needsNodes) {
		s.attach(inner.correlate(false), kind, test.Comparisons...)
		return true
	}
	// The rows of FROM are joined directly, with the correlated conjuncts as the condition.
	inner.filter(inner.plain)
	inner.items()
	inner.at = inner.Query
	s.attach(&subquery{block: inner.block}, kind, slices.Concat(test.Comparisons, conditions)...)
	return true
}

// subqueryField adds the value of a subquery to the rows, and returns its column.
func (s *block) subqueryField(q *resolve.Subquery) string {
	var value *expr.Expr
	switch q.Kind {
	case resolve.Scalar:
		return s.scalarSubquery(q)
	case resolve.Exists:
		value = isNotNull(s.summary(s.openSubquery(q.Query).correlate(false), nil, nil, anyRow())[0])
	case resolve.Any:
		value = s.compareWithAny(q)
	}
	if q.Negated {
		value = plan.Apply("not", value)
	}
	return s.extend(q.Syntax, value)[0]
}

func isNull(field string) *expr.Expr    { return plan.Apply("isnull", plan.Col(field)) }
func isNotNull(field string) *expr.Expr { return plan.Apply("not", isNull(field)) }

// anyRow returns a call that is true for each group.
func anyRow() plan.Call { return plan.Call{Function: "max", Argument: plan.Bool(true)} }

// scalarSubquery joins the only row of a subquery. If its key does not prove that there is at most one, they are
// counted.
func (s *block) scalarSubquery(q *resolve.Subquery) string {
	sub, item := s.openSubquery(q.Query).correlate(true), q.Query.Items[0]
	notCarried := func(field string) bool { return !slices.Contains(sub.carried, field) }
	switch {
	case sub.node.Key == nil || slices.ContainsFunc(sub.node.Key, notCarried):
		const only = "CASE WHEN a > 1 THEN raise_error('a scalar subquery has more than one row: " +
			"use an aggregate function, or ORDER BY with LIMIT 1') ELSE b END"
		results := s.summary(sub, nil, nil,
			plan.Call{Function: "count", Argument: plan.Bool(true)},
			plan.Call{Function: "min", Argument: plan.Col(sub.keyOf(sub.fields[item]))})
		return s.fromKey(s.extend(q.Syntax, s.formula(q.Syntax, only, s.node, results...))[0], item.Type)
	case sub.total:
		s.attach(sub, plan.InnerJoin)
	default:
		s.attach(sub, plan.LeftJoin)
	}
	return s.fields[item]
}

// summary attaches aggregate functions over the rows of a subquery, and returns their columns, which are null for an
// outer row without a group. Unless key is nil, it groups by that column too, and joins the group that meets a
// condition.
func (s *block) summary(sub *subquery, key *resolve.Column, on *resolve.Expr, calls ...plan.Call) []string {
	grouped, op := *sub, plan.Aggregate{Keys: sub.carried}
	grouped.block = sub.as(nil, nil, nil)
	if key != nil {
		grouped.fields[key] = sub.fields[key]
		op.Keys = unique(append(slices.Clip(op.Keys), sub.fields[key]))
	}
	taken := slices.Clone(op.Keys)
	var results []*resolve.Column
	for _, c := range calls {
		c.Name = plan.NewName(c.Function+"("+c.Argument.Format()+")", taken)
		result := new(resolve.Column)
		grouped.fields[result] = c.Name
		op.Calls, taken, results = append(op.Calls, c), append(taken, c.Name), append(results, result)
	}
	grouped.push(sub.at, op)
	s.attach(&grouped, plan.LeftJoin, on)
	return mapped(results, s.field)
}

// extremesFor has the values of a subquery that decide a comparison with any of them.
var extremesFor = map[string][]string{"<": {"max"}, "<=": {"max"}, ">": {"min"}, ">=": {"min"}, "<>": {"min", "max"}}

// compareWithAny returns the three-valued result of x = ANY (query), or of another operator:
//
//	CASE WHEN it has no rows THEN false WHEN a row matches THEN true WHEN x or a row is null THEN null ELSE false END
func (s *block) compareWithAny(q *resolve.Subquery) *expr.Expr {
	x, item, comparison := q.Values[0], q.Query.Items[0], *q.Comparisons[0]
	as := s.comparedAs(x.Type, item.Type)
	if len(q.Values) > 1 || as == nil && convertsItem(q) {
		return s.compareWithEach(q)
	}
	value := s.expr(x)
	sub := s.openSubquery(q.Query).correlate(false)
	own := sub.fields[item]
	calls := []plan.Call{{Function: "max", Argument: isNull(own)}}
	for _, function := range extremesFor[q.Op] {
		calls = append(calls, plan.Call{Function: function, Argument: plan.Col(own)})
	}
	var found []*expr.Expr
	if q.Op == "=" {
		if as != nil && !item.Type.IsVoid() && !as.Equal(item.Type) { // so that a value has at most one match
			sub.fields[item] = sub.extend(sub.at, s.cast(sub.at, sub.node, namedColumn{field: own}, as))[0]
			comparison.Bound = plan.Apply("=", comparison.Bound.Args[0], plan.Col(item.ID.String()))
		}
		found = append(found, isNotNull(s.summary(sub, item, &comparison, anyRow())[0]))
	}
	results := s.summary(sub, nil, nil, calls...)
	for _, extreme := range results[1:] {
		s.fields[item] = extreme
		found = append(found, s.expr(&comparison))
	}
	unknown := plan.Chain("or", plan.Col(results[0]), plan.Apply("isnull", value))
	return plan.Apply("case", isNull(results[0]), plan.Bool(false), plan.Chain("or", found...), plan.Bool(true),
		unknown, plan.Null(boolean), plan.Bool(false))
}

// convertsItem reports whether a comparison converts the values of its subquery, which may change their order and make
// two of them equal, as it does for the strings '1' and '01'.
func convertsItem(q *resolve.Subquery) bool {
	x, item := q.Values[0].Type, q.Query.Items[0].Type
	if x.IsVoid() || item.IsVoid() || !item.Primitive() && !item.IsVariant() || item.IsInterval() {
		return false
	}
	operands := q.Comparisons[0].Bound.Args
	return len(operands) != 2 || operands[1].Op != "col"
}

// compareWithEach is compareWithAny for any comparison. It compares each distinct outer value with each row.
func (s *block) compareWithEach(q *resolve.Subquery) *expr.Expr {
	d := &domain{outer: s, at: q.Query.Query, columns: slices.Concat(inputsOf(q.Values...), q.Query.Outer)}
	rows := s.lower(q.Query, d)
	equal := plan.Chain("and", mapped(q.Comparisons, rows.expr)...)
	rows.push(d.at, plan.Filter{Condition: plan.Apply("not", plan.Apply("<=>", equal, plan.Bool(false)))})
	matches := plan.Call{Function: "max", Argument: plan.Apply("<=>", equal, plan.Bool(true))}
	best := s.summary(d.tie(rows), nil, nil, matches)[0]
	return plan.Apply("case", isNull(best), plan.Bool(false), plan.Col(best), plan.Bool(true), plan.Null(boolean))
}
