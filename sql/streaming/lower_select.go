package streaming

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A selection is a SELECT while it is lowered. Until GROUP BY, its clauses only add columns.
type selection struct {
	*block
	*resolve.Select
	// seeds has each value of the carried columns once, if an aggregate without keys needs a row for each.
	seeds *plan.Node
}

// open lowers WITH and FROM.
func (b *builder) open(q *resolve.Select, d *domain) *selection {
	for _, cte := range q.With {
		if cte.Recursive {
			b.cannotStream(q.Query.With, "WITH RECURSIVE cannot run incrementally, because the graph of a job has "+
				"no cycles: join a fixed number of levels, or give the view a SCHEDULE")
		}
		if len(cte.Body.(*resolve.Select).Outer) == 0 {
			b.ctes[cte] = b.lower(cte.Body, nil)
		}
	}
	if q.From == nil {
		return &selection{block: b.newBlock(q.Syntax, b.oneRow(q.Syntax), d), Select: q}
	}
	s := &selection{block: b.lower(q.From, d), Select: q}
	s.at = q.Syntax
	return s
}

// finish lowers all clauses after FROM, with some of the conjuncts of WHERE.
func (s *selection) finish(where []*resolve.Conjunct) *block {
	s.filter(where)
	if s.Group == nil {
		s.generators()
		s.timeWindow()
	} else {
		s.group()
		s.filter(s.Having)
		s.generators()
	}
	s.overWindows()
	s.filter(s.Qualify)
	kept := slices.Concat(s.items(), s.carried)
	s.orderBy()
	if s.Distinct {
		s.node = s.distinct(s.at, s.node, slices.Concat(kept, s.orderFields()))
	}
	s.limit(kept)
	s.node = s.pick(s.at, s.node, slices.Concat(kept, s.orderFields()))
	return s.as(s.Items, s.Items, s.domain)
}

// filter keeps the rows for which conditions are true. Those without subqueries come first, so that the optimizer
// finds the join conditions directly above the joins.
func (s *block) filter(conditions []*resolve.Conjunct) {
	var plain []*expr.Expr
	var nested []*resolve.Conjunct
	var at syntax.Node
	for _, c := range conditions {
		if hasSubquery(c) {
			nested = append(nested, c)
		} else {
			plain, at = append(plain, s.expr(c.Expr)), c.Syntax
		}
	}
	if plain != nil {
		s.push(at, plan.Filter{Condition: plan.Chain("and", plain...)})
	}
	for _, c := range slices.DeleteFunc(nested, s.semiJoin) {
		s.push(c.Syntax, plan.Filter{Condition: s.expr(c.Expr)})
	}
}

func (s *selection) generators() {
	for _, g := range s.Generators {
		s.generate(g, g.Outer)
	}
}

// timeWindow returns the time column of the block's window, if it has one. It adds fixed windows at once. Sessions need
// the keys of GROUP BY first.
func (s *selection) timeWindow() (time string) {
	w := s.TimeWindow
	if w == nil {
		return ""
	}
	time = s.extend(w.Call, s.expr(w.Time))[0]
	if w.Lengths.Gap == 0 {
		s.addWindows(w.Call, w, time, nil)
	}
	return time
}

// items returns the columns of the SELECT list. One node computes all those that nothing has read by their alias.
func (s *selection) items() []string {
	values := mapped(s.Items, func(c *resolve.Column) *expr.Expr { return s.expr(c.Def.(*resolve.Expr)) })
	for i, c := range s.Items {
		if field, ok := s.fields[c]; ok {
			values[i] = plan.Col(field)
		}
	}
	fields := s.extend(s.at, values...)
	for i, c := range s.Items {
		s.fields[c] = fields[i]
	}
	return fields
}

func (s *selection) orderBy() {
	if s.OrderBy != nil || s.Distinct {
		s.order = nil
	}
	for _, k := range s.OrderBy {
		field := s.fields[k.Value.Column]
		if !slices.Contains(s.Items, k.Value.Column) {
			field = s.fieldOf(k.Value)
		}
		s.order = append(s.order, plan.SortKey{Column: field, Order: k.Order})
	}
}

func (s *block) orderFields() []string {
	return mapped(s.order, func(k plan.SortKey) string { return k.Column })
}

// limit lowers LIMIT and OFFSET. Without them an order has an effect only on an output, because a table has none.
//
//	LIMIT 3 OFFSET 2  =>  Filter(row_number > 2, TopN(5))
//	OFFSET 2          =>  Filter(row_number > 2, Over(row_number))
func (s *selection) limit(selected []string) {
	at, number := cmp.Or[syntax.Node](s.Query.Limit, s.at), ""
	limited := s.Limit != resolve.NoLimit
	if s.Offset > 0 || limited && s.Query.Offset != nil {
		number = plan.NewName("row_number", s.node.Names())
	}
	switch {
	case s.Limit == 0:
		s.push(at, plan.Filter{Condition: plan.Bool(false)})
		return
	case limited:
		n := min(s.Limit, math.MaxInt32) + min(s.Offset, math.MaxInt32)
		s.push(at, plan.TopN{Partition: s.carried, Order: s.limitOrder(selected), N: int(n), Number: number})
	case number != "":
		calls := []plan.OverCall{{Call: plan.Call{Name: number, Function: "row_number"}}}
		s.push(at, plan.Over{Partition: s.carried, Order: s.limitOrder(selected), Calls: calls})
	case s.OrderBy != nil && s.Query.OrderBy != nil && s.Query.Span == s.output:
		s.push(s.Query.OrderBy[0], plan.Sort{Order: s.order})
	}
	if number != "" {
		after := plan.Apply(">", plan.Col(number), plan.Long(s.Offset))
		s.push(cmp.Or[syntax.Node](s.Query.Offset, at), plan.Filter{Condition: after})
	}
}

// limitOrder returns the order in which rows are counted. Without ORDER BY any will do, but it is the same in every
// run.
func (s *selection) limitOrder(selected []string) (order []plan.SortKey) {
	if s.order != nil {
		return s.order
	}
	for _, field := range unique(selected) {
		if fieldType(s.node, field).Ordered() {
			order = append(order, plan.SortKey{Column: field})
		}
	}
	if order == nil {
		return []plan.SortKey{{Column: s.keyOf(selected[0])}}
	}
	return order
}
