package streaming

import (
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A block is one SELECT while it is bound. Each clause replaces its node by one above it. Until GROUP BY, these only
// add columns.
type block struct {
	*binder
	*syntax.Select
	relation // of FROM
	query    *syntax.Query

	items   []item
	aliases int                         // the number of items whose names are visible
	starred map[syntax.Node]namedColumn // the columns that stand for stars

	groups   *groups                // nil before GROUP BY
	computed map[syntax.Node]string // the columns with the results of aggregate and window functions

	groupWindow *groupWindow // nil if the block has none

	outer    *block
	imported map[string]string // by a column of outer, the column that has its value here
	// carried are the columns that tie a row to one of outer. Groups, partitions and limits are per value of them.
	carried []string
	domain  *plan.Node // has each value of carried once, if an aggregate must have a row for each
}

// finish binds all clauses after FROM. where replaces WHERE unless it is nil. The node of the result has the carried
// columns too.
func (s *block) finish(where []syntax.Expr) *relation {
	if s.DistinctOn != nil {
		s.refuse(s.DistinctOn[0], "DISTINCT ON is not supported: filter on ROW_NUMBER() OVER (PARTITION BY .. ORDER BY ..) = 1")
	}
	if where == nil {
		where = conjuncts(s.Where)
	}
	s.filter(where...)
	s.generators()
	s.computed, s.aliases = map[syntax.Node]string{}, len(s.items)
	s.findGroupWindow()
	if s.isGrouped() {
		s.group()
	}
	s.filter(s.Having)
	s.overWindows()
	s.filter(s.Qualify)
	s.bindItems()
	out := new(relation)
	for _, it := range s.items {
		out.columns = append(out.columns, namedColumn{name: it.name, field: it.bound.field, untyped: it.bound.untyped})
	}
	kept := slices.Concat(out.fields(), s.carried)
	order := s.orderBy(kept)
	if s.Distinct {
		s.node = s.distinct(s.Select, s.node, kept)
	}
	s.limit(order, kept)
	out.node = s.pick(s.Select, s.node, kept)
	return out
}

// later returns the expressions that are computed after GROUP BY.
func (s *block) later() []syntax.Node {
	all := []syntax.Node{s.Having, s.Qualify}
	for _, it := range s.items {
		all = append(all, it.x)
	}
	for _, w := range s.Windows {
		all = append(all, w)
	}
	for _, o := range s.query.OrderBy {
		all = append(all, o)
	}
	return all
}

// calls returns the calls within expressions that match, but none within those or in a subquery.
func calls(in []syntax.Node, match func(*syntax.Call) bool) (found []*syntax.Call) {
	for _, x := range in {
		syntax.Walk(x, func(n syntax.Node) bool {
			if call, ok := n.(*syntax.Call); ok && match(call) {
				found = append(found, call)
				return false
			}
			_, isQuery := n.(*syntax.Query)
			return !isQuery
		})
	}
	return found
}

func conjuncts(x syntax.Expr) (all []syntax.Expr) {
	for x != nil {
		and, ok := x.(*syntax.Binary)
		if !ok || and.Op != "AND" {
			all = append(all, x)
			break
		}
		right := conjuncts(and.Right)
		slices.Reverse(right)
		all, x = append(all, right...), and.Left
	}
	slices.Reverse(all)
	return all
}

// filter keeps the rows for which conditions are true, which may be nil. Those without subqueries come first, so that
// the optimizer finds the join conditions directly above the joins.
func (s *block) filter(conditions ...syntax.Expr) {
	var plain []*expr.Expr
	var nested, marked []syntax.Expr
	var at syntax.Expr
	for _, condition := range conditions {
		for _, x := range conjuncts(condition) {
			if hasSubquery(x) {
				nested = append(nested, x)
			} else {
				plain, at = append(plain, s.condition(x)), x
			}
		}
	}
	if plain != nil {
		s.node = s.add(at, plan.Filter{Condition: plan.Chain("and", plain...)}, s.node)
	}
	for _, x := range nested {
		if !s.semiJoin(x) {
			marked = append(marked, x)
		}
	}
	for _, x := range marked {
		op := plan.Filter{Condition: s.condition(x)}
		s.node = s.add(x, op, s.node)
	}
}

func (s *block) condition(x syntax.Expr) *expr.Expr {
	e := s.expr(x)
	if t := s.typeOf(x, e, s.node.Schema); t.Kind != column.KindBoolean && !t.IsVoid() && !t.IsVariant() {
		s.fail(x, Invalid, "a condition is needed here, and this is a %s: compare it with a value", t)
	}
	return e
}

// expr binds an expression. It may add columns to the node, for subqueries.
func (s *block) expr(x syntax.Expr) *expr.Expr {
	resolved := s.resolve(x)
	return s.scalar(resolved, s.node.Schema)
}

// fieldsOf makes columns of expressions.
func (s *block) fieldsOf(xs ...syntax.Expr) []string {
	if len(xs) == 0 {
		return nil
	}
	values := make([]*expr.Expr, len(xs))
	for i, x := range xs {
		values[i] = s.expr(x)
	}
	return s.extend(xs[0], &s.relation, values...)
}

// resolve returns an expression that reads only columns of the node.
func (s *block) resolve(x syntax.Expr) syntax.Expr { return syntax.Replace(x, s.replacement) }

// replacement returns what stands for a part of an expression, or nil if its own parts are to be resolved.
func (s *block) replacement(n syntax.Node) syntax.Node {
	if field, ok := s.computed[n]; ok {
		return fieldRef(n, field)
	}
	if value := s.windowValue(n); value != nil {
		return value
	}
	if key := s.groups.keyOf(s, n); key != nil {
		return key
	}
	switch x := n.(type) {
	case *syntax.Column:
		return s.column(x)
	case *syntax.Call:
		switch {
		case x.Over != nil:
			s.fail(x, Invalid, "a window function is not allowed here: compute it in the SELECT list of a subquery")
		case s.isAggregate(x):
			s.fail(x, Invalid, "the aggregate function %s is not allowed here: use it in the SELECT list or in HAVING, and not within another", x.Name)
		case isGenerator(x):
			s.refuse(x, "%s must be a whole column of a SELECT without GROUP BY: use it in FROM", x.Name)
		}
	}
	if value := s.subqueryValue(n); value != nil {
		return value
	}
	return nil
}

// generators moves a call such as explode(items) from the SELECT list into FROM.
func (s *block) generators() {
	for i, it := range s.items {
		call, ok := it.x.(*syntax.Call)
		if !ok || !isGenerator(call) || s.isGrouped() {
			continue
		}
		made := s.generate(&s.relation, generator{call: call}, s.outer)
		added := made.columns[len(s.columns):]
		if it.aliased && len(added) > 1 {
			s.fail(call, Invalid, "%s makes %d columns, which one alias cannot name: use LATERAL VIEW", call.Name, len(added))
		}
		var items []item
		for _, c := range added {
			if !it.aliased {
				it.name = c.name
			}
			items = append(items, item{x: fieldRef(call, c.name), name: it.name, aliased: it.aliased})
			s.starred[items[len(items)-1].x] = c
		}
		s.node, s.items = made.node, slices.Replace(s.items, i, i+1, items...)
		for k := range s.items {
			s.items[k].index = k
		}
		return
	}
}

// itemRef returns the syntax that reads an item of the SELECT list, which it computes if no one has.
func (s *block) itemRef(it *item) syntax.Expr {
	if it.bound == nil {
		s.bindEach(it)
	}
	return it.bound.ref(it.x)
}

func (s *block) bindItems() {
	var all []*item
	for i := range s.items {
		if s.items[i].bound == nil {
			all = append(all, &s.items[i])
		}
	}
	s.bindEach(all...)
}

// bindEach makes columns of items. Each sees the aliases of those before it.
func (s *block) bindEach(items ...*item) {
	visible := s.aliases
	values := make([]*expr.Expr, len(items))
	for i, it := range items {
		s.aliases = it.index
		values[i] = s.expr(it.x)
	}
	s.aliases = visible
	for i, it := range items {
		if it.bound != nil { // a later item has read it
			values[i] = plan.Col(it.bound.field)
		} else {
			it.bound = &namedColumn{untyped: s.typeOf(it.x, values[i], s.node.Schema).IsVoid()}
		}
	}
	for i, field := range s.extend(s.Select, &s.relation, values...) {
		items[i].bound.field = field
	}
}

// itemAt returns the item that a number in GROUP BY or ORDER BY stands for, or nil for another expression.
func (s *block) itemAt(x syntax.Expr) *item {
	number, ok := x.(*syntax.Literal)
	if !ok || number.Kind != syntax.Number || strings.Trim(number.Value, "0123456789") != "" {
		return nil
	}
	n, err := strconv.Atoi(number.Value)
	if err != nil || n < 1 || n > len(s.items) {
		s.fail(x, Invalid, "the SELECT list has no column %s: it has %d", number.Value, len(s.items))
	}
	return &s.items[n-1]
}

// sortKey returns the order of a column. Nulls are less than all values, in Spark as in Flink.
func sortKey(field string, o *syntax.Order) plan.SortKey {
	descending := o.Direction == "DESC"
	return plan.SortKey{Column: field, Order: column.Order{Descending: descending, NullsLast: o.Nulls == "LAST" || o.Nulls == "" && descending}}
}

// orderBy binds ORDER BY, in which the names of the SELECT list come first.
func (s *block) orderBy(selected []string) (keys []plan.SortKey) {
	for _, o := range s.query.OrderBy {
		if all, ok := o.X.(*syntax.Keyword); ok && all.Word == "ALL" {
			for _, it := range s.items {
				keys = append(keys, sortKey(it.bound.field, o))
			}
			continue
		}
		field := s.orderField(o.X)
		if s.Distinct && !slices.Contains(selected, field) {
			s.fail(o, Invalid, "SELECT DISTINCT can be ordered only by its columns: add this one, or name it by its alias")
		}
		keys = append(keys, sortKey(field, o))
	}
	return keys
}

func (s *block) orderField(x syntax.Expr) (field string) {
	if it := s.itemAt(x); it != nil {
		return it.bound.field
	}
	name, isName := x.(*syntax.Column)
	for _, it := range s.items {
		named := isName && len(name.Name) == 1 && strings.EqualFold(it.name, name.Name[0].Name)
		if named && field != "" && field != it.bound.field {
			s.fail(x, Ambiguous, "two columns of the SELECT list are named %s: rename one", it.name)
		}
		if named || !isName && syntax.Print(x, syntax.Spark) == syntax.Print(it.x, syntax.Spark) {
			field = it.bound.field
		}
	}
	if field != "" {
		return field
	}
	return s.fieldsOf(x)[0]
}

// limit binds LIMIT and OFFSET. Without them an order has an effect only on an output, because a table has none.
func (s *block) limit(order []plan.SortKey, selected []string) {
	q := s.query
	if all, ok := q.Limit.(*syntax.Keyword); q.Limit == nil || ok && all.Word == "ALL" {
		if q.Offset != nil {
			s.refuse(q.Offset, "OFFSET needs a LIMIT in a streaming job")
		}
		if order != nil && q.Span == s.output {
			s.node = s.add(q.OrderBy[0], plan.Sort{Order: order}, s.node)
		}
		return
	}
	op := plan.TopN{Partition: s.carried, Order: order, N: s.count(q.Limit)}
	if op.N == 0 {
		s.node = s.add(q.Limit, plan.Filter{Condition: plan.Bool(false)}, s.node)
		return
	}
	for _, field := range unique(selected) {
		if order == nil && s.typeOfField(field).Ordered() { // any rows will do, but the same in every run
			op.Order = append(op.Order, plan.SortKey{Column: field})
		}
	}
	if q.Offset == nil {
		s.node = s.add(q.Limit, op, s.node)
		return
	}
	skipped := s.count(q.Offset)
	op.N, op.Number = op.N+skipped, plan.NewName("row_number", s.node.Names())
	after := plan.Filter{Condition: plan.Apply(">", plan.Col(op.Number), plan.Long(int64(skipped)))}
	s.node = s.add(q.Offset, after, s.add(q.Limit, op, s.node))
}
