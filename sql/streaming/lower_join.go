package streaming

import (
	"cmp"
	"maps"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A pair is the two sides of a join, whose nodes have no name of a column in common.
type pair struct {
	left, right *block
	ties        []*expr.Expr // conditions beside the written one, which match the carried columns of the right side
}

// pairWith returns the pair of the block and a copy of another.
func (s *block) pairWith(at syntax.Node, other *block) *pair {
	node, renamed := s.apart(at, other.node, s.node.Names())
	right := s.newBlock(other.at, node, other.domain)
	right.carried = mapped(other.carried, renamed)
	for c, field := range other.fields {
		right.fields[c] = renamed(field)
	}
	return &pair{left: s, right: right}
}

// expr returns an expression over the pairs of rows. The sides must have computed all that it reads.
func (p *pair) expr(e *resolve.Expr) *expr.Expr {
	return p.left.overFields(e.Reads, e.Bound, func(c *resolve.Column) string {
		if field, ok := p.right.fields[c]; ok {
			return field
		}
		return p.left.field(c)
	})
}

// on returns a join by the ties and further conditions.
func (p *pair) on(kind plan.JoinKind, conditions ...*expr.Expr) plan.Join {
	return plan.Join{Kind: kind, Residual: plan.Chain("and", slices.Concat(p.ties, conditions)...)}
}

// merge makes the left side the join of both.
func (p *pair) merge(at syntax.Node, op plan.Op) {
	s := p.left
	s.node = s.add(at, op, s.node, p.right.node)
	for c, field := range p.right.fields {
		if s.node.Schema.Index(field) >= 0 && !p.right.domain.has(c) {
			s.fields[c] = field
		}
	}
}

func (b *builder) join(r *resolve.Join, d *domain) *block {
	s := b.lower(r.Left, d)
	if !r.Lateral {
		s.order = nil
	}
	if slices.ContainsFunc(inputsOf(r.Condition), d.has) {
		s.joinDomain()
	}
	switch {
	case r.Lateral:
		s.lateralJoin(r)
	case r.AsOf != nil:
		s.asOfJoin(r)
	default:
		s.regularJoin(r)
	}
	s.define(r.Syntax, r.Merged...)
	return s
}

// regularJoin joins the block with the right side of r. Within a subquery, it joins them for each outer value.
func (s *block) regularJoin(r *resolve.Join) {
	right := s.lower(r.Right, s.domain)
	keepsRight := r.Kind == plan.RightJoin || r.Kind == plan.FullJoin
	if right.carried != nil || s.carried != nil && keepsRight {
		s.joinDomain()
		right.joinDomain()
	}
	filters := r.Kind == plan.InnerJoin && r.Condition != nil && needsNodes(r.Condition)
	var condition *resolve.Expr
	if !filters {
		condition = s.prepare(r, right)
	}
	p := s.pairWith(r.Syntax, right)
	var either []*expr.Expr
	for i, field := range p.right.carried {
		own, other := plan.Col(s.carried[i]), plan.Col(field)
		p.ties = append(p.ties, plan.Apply("<=>", own, other))
		either = append(either, plan.Apply("case", plan.Apply("isnull", own), other, own))
	}
	p.merge(r.Syntax.Right, p.on(r.Kind, p.conditions(condition)...))
	if keepsRight && either != nil {
		s.carried = s.extend(r.Syntax, either...)
		maps.DeleteFunc(s.fields, func(c *resolve.Column, _ string) bool { return s.domain.has(c) })
	}
	if filters {
		s.filter(r.On)
	}
}

// conditions returns those that a written condition, which may be nil, stands for.
func (p *pair) conditions(e *resolve.Expr) []*expr.Expr {
	if e == nil {
		return nil
	}
	return []*expr.Expr{p.expr(e)}
}

// prepare lets the block and the right side of a join compute the subqueries of its condition. It returns the condition
// by which they are then joined, or nil.
func (s *block) prepare(r *resolve.Join, right *block) *resolve.Expr {
	if r.Condition == nil {
		return nil
	}
	for _, c := range r.Condition.Reads {
		switch inputs := inputsOf(&resolve.Expr{Reads: resolve.Reads{c}}); {
		case s.hasAll(inputs):
			s.field(c)
		case right.hasAll(inputs):
			right.field(c)
		default:
			return s.findMatches(r, right)
		}
	}
	return r.Condition
}

// findMatches is prepare for a subquery that reads both sides. Each right row is repeated for each combination of left
// values that it matches, and the join only compares those:
//
//	l FULL JOIN r ON f(l.x, r.y)  =>  l FULL JOIN (r LEFT JOIN m ON r.y <=> m.y) ON l.x <=> m.x AND m.matched
//	                                  where m = Filter(f(x, y), Join(distinct x, distinct y))
func (s *block) findMatches(r *resolve.Join, right *block) *resolve.Expr {
	at, ofLeft, ofRight := r.Syntax, &domain{outer: s, at: r.Syntax}, &domain{outer: right, at: r.Syntax}
	inputs := inputsOf(r.Condition)
	if s.carried != nil {
		inputs = append(inputs, s.domain.columns...)
	}
	for _, c := range inputs {
		if s.has(c) {
			ofLeft.columns = append(ofLeft.columns, c)
		}
		if !s.has(c) || right.has(c) {
			ofRight.columns = append(ofRight.columns, c)
		}
	}
	matches := ofRight.rows()
	both := matches.pairWith(at, ofLeft.rows())
	for _, c := range ofLeft.columns {
		if ofRight.has(c) { // an outer value, which both sides carry
			own, other := matches.carried[ofRight.keyIndex[c]], both.right.carried[ofLeft.keyIndex[c]]
			both.ties = append(both.ties, plan.Apply("<=>", plan.Col(own), plan.Col(other)))
		}
	}
	both.merge(at, both.on(plan.InnerJoin))
	matches.filter(r.On)

	condition := new(resolve.Expr)
	found := matches.as(nil, nil, nil)
	read := func(side *block, field string) *expr.Expr {
		c := &resolve.Column{ID: resolve.ColumnID(len(condition.Reads)), Type: fieldType(side.node, field)}
		side.fields[c], condition.Reads = field, append(condition.Reads, c)
		return plan.Col(c.ID.String())
	}
	all := []*expr.Expr{read(found, found.extend(at, plan.Bool(true))[0])}
	for i, key := range ofLeft.keys {
		all = append(all, plan.Apply("<=>", read(s, key), read(found, both.right.carried[i])))
	}
	condition.Bound = plan.Chain("and", all...)
	right.attach(ofRight.tie(found), plan.LeftJoin)
	return condition
}

// lateralJoin lowers a join whose right side reads columns of the block.
func (s *block) lateralJoin(r *resolve.Join) {
	always := r.Condition == nil || r.Condition.Bound.Op == "lit" && r.Condition.Bound.Val == column.BoolOf(true)
	plain := r.Kind == plan.InnerJoin || r.Kind == plan.LeftJoin && always
	var sub *subquery
	switch right := r.Right.(type) {
	case *resolve.Derived:
		sub = s.openSubquery(right.Query).correlate(false)
		sub.block = sub.as(right.Query.Items, right.Columns, nil)
	case *resolve.Generator:
		if plain {
			s.generate(right, right.Outer || r.Kind == plan.LeftJoin)
			break
		}
		d := &domain{outer: s, at: right.At, columns: inputsOf(right.Value)}
		sub = d.tie(s.lower(right, d).as(right.Columns, right.Columns, nil))
	default:
		sub = &subquery{block: s.lower(right, nil)}
	}
	switch {
	case !plain:
		s.attach(sub, r.Kind, s.prepare(r, sub.block))
	case sub != nil:
		s.attach(sub, r.Kind)
	}
	if r.Kind == plan.InnerJoin {
		s.filter(r.On)
	}
}

// asOfJoin lowers FOR SYSTEM_TIME AS OF. An event time makes it a temporal join, and a processing time a lookup join.
func (s *block) asOfJoin(r *resolve.Join) {
	x, right, time := r.Syntax, s.lower(r.Right, s.domain), ""
	switch {
	case right.carried != nil, r.Condition != nil && (needsNodes(r.Condition) || r.Condition.Bound.Volatile()):
		s.cannotStream(cmp.Or[syntax.Node](x.On, x), "a join FOR SYSTEM_TIME AS OF never revises a result, so its "+
			"condition must give the same result each time: compute the value in a view of one side")
	case !r.AsOfRight:
		time = s.fieldOf(r.AsOf)
	case right.node.TimeOf(right.fields[r.AsOf.Column]) != plan.ProcessingTime:
		s.cannotStream(r.AsOf.Syntax, "FOR SYSTEM_TIME AS OF needs a time attribute of the left side: name one")
	}
	lookup := time == "" || s.node.TimeOf(time) == plan.ProcessingTime
	if s.asOf != nil {
		right.node = s.asOf(x.Right, right.node, lookup)
	}
	condition := s.prepare(r, right)
	p := s.pairWith(x, right)
	join := p.on(r.Kind, p.conditions(condition)...)
	if lookup {
		p.merge(x.Right, plan.LookupJoin{Join: join})
	} else {
		p.merge(x.Right, plan.TemporalJoin{Join: join, LeftTime: time})
	}
}
