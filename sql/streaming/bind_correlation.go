package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A subquery that reads columns of the query around it is computed for all outer rows at once, and joined with them.
// If it only compares its own values with outer ones by =, those values are carried through it as keys. Otherwise it
// is joined with its domain, the distinct values of the outer columns, which are then carried. See Neumann and
// Kemper, "Unnesting Arbitrary Queries", 2015.

// A subquery is a bound one, with what ties its rows to those of the outer block.
type subquery struct {
	relation
	at         syntax.Node
	inner      []string     // columns of the node
	outer      []*expr.Expr // their values in the outer block
	nullsMatch bool
	total      bool // it has a row for each outer row
}

func hasSubquery(x syntax.Expr) (found bool) {
	syntax.Walk(x, func(n syntax.Node) bool {
		_, isQuery := n.(*syntax.Query)
		found = found || isQuery
		return !found
	})
	return found
}

// references reports whether syntax reads columns of the block's FROM, and returns the names in it that are those
// of outer columns. It may return names too that a nested subquery resolves by itself.
func (s *block) references(in ...syntax.Node) (own bool, outer []*syntax.Column) {
	for _, x := range in {
		syntax.Walk(x, func(n syntax.Node) bool {
			name, ok := n.(*syntax.Column)
			if !ok {
				return true
			}
			var isOwn, isOuter bool
			if s.try(func() { _, _, isOwn = s.own(name) }) != nil || isOwn {
				own = true
				return false
			}
			if s.outer != nil && s.try(func() { isOuter = s.outer.readable(name) }) == nil && isOuter {
				outer = append(outer, name)
			}
			return false
		})
	}
	return own, outer
}

// readable reports whether a name is a column that the block's rows have now.
func (s *block) readable(x *syntax.Column) bool {
	_, _, ok := s.lookup(x)
	return ok && s.try(func() { s.resolve(x) }) == nil
}

// beyondWhere returns the clauses of a block other than FROM and WHERE.
func (s *block) beyondWhere() []syntax.Node {
	all := s.later()
	for _, x := range s.GroupBy {
		all = append(all, x)
	}
	return all
}

// splitWhere returns the conjuncts of WHERE that read no outer column, and the others. plain is not nil.
func (s *block) splitWhere() (plain, correlated []syntax.Expr) {
	plain = []syntax.Expr{}
	for _, x := range conjuncts(s.Where) {
		if _, outer := s.references(x); outer == nil {
			plain = append(plain, x)
		} else {
			correlated = append(correlated, x)
		}
	}
	return plain, correlated
}

// subquery binds a subquery of the block. With scalar, a missing row is as good as one with a null.
func (s *block) subquery(q *syntax.Query, scalar bool) *subquery {
	defer s.with(q, s)()
	return s.open(q, s).correlate(scalar)
}

// correlate binds the rest of a subquery whose FROM is bound.
func (s *block) correlate(scalar bool) *subquery {
	sub := &subquery{at: s.query}
	plain, correlated := s.splitWhere()
	_, elsewhere := s.references(s.beyondWhere()...)
	keyless := s.GroupBy == nil && s.isGrouped()
	needsSeeds := keyless && !(scalar && s.nullWithoutRows()) || slices.ContainsFunc(s.GroupBy, hasEmptySet)
	switch {
	case correlated == nil && elsewhere == nil:
		sub.total = keyless && s.Having == nil && s.Qualify == nil && s.query.Limit == nil
	case elsewhere == nil && !needsSeeds && s.isKeyed(correlated):
		s.filter(plain...)
		s.carryKeys(sub, correlated)
		plain = plain[:0]
	default:
		s.joinDomain(sub, elsewhere)
		plain = nil
	}
	sub.relation = *s.finish(plain)
	return sub
}

// hasEmptySet reports whether an item of GROUP BY may stand for a grouping set without keys.
func hasEmptySet(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.GroupingSets, *syntax.Row, *syntax.Keyword:
		return true
	case *syntax.Call:
		return column.ContainsFold([]string{"rollup", "cube"}, x.Name.String())
	default:
		return false
	}
}

// nullWithoutRows reports whether the only column of an aggregation without keys is sure to be null over no rows.
func (s *block) nullWithoutRows() bool {
	var isNull func(x syntax.Expr) bool
	isNull = func(x syntax.Expr) bool {
		switch x := x.(type) {
		case *syntax.Call:
			return x.Over == nil && column.ContainsFold([]string{"sum", "avg", "min", "max"}, x.Name.String())
		case *syntax.Binary:
			return slices.Contains([]string{"+", "-", "*", "/"}, x.Op) && (isNull(x.Left) || isNull(x.Right))
		case *syntax.Cast:
			return isNull(x.X)
		default:
			return false
		}
	}
	return len(s.items) == 1 && isNull(s.items[0].x)
}

// equality returns the sides of a condition that is inner = outer, with the type in which they are compared, or nil.
func (s *block) equality(x syntax.Expr) (inner, outer *expr.Expr, t *column.Type) {
	equal, ok := x.(*syntax.Binary)
	if !ok || equal.Op != "=" || !s.isPlain(x) {
		return nil, nil, nil
	}
	for _, sides := range [][2]syntax.Expr{{equal.Left, equal.Right}, {equal.Right, equal.Left}} {
		_, foreign := s.references(sides[0])
		if own, _ := s.references(sides[1]); foreign == nil && !own {
			inner, outer = s.expr(sides[0]), s.outer.expr(sides[1])
			return inner, outer, plan.ComparedAs(s.typeOf(x, inner, s.node.Schema), s.typeOf(x, outer, s.outer.node.Schema))
		}
	}
	return nil, nil, nil
}

func (s *block) isKeyed(correlated []syntax.Expr) bool {
	return !slices.ContainsFunc(correlated, func(x syntax.Expr) bool {
		_, _, t := s.equality(x)
		return t == nil
	})
}

// carryKeys makes the inner sides of equalities the carried columns.
func (s *block) carryKeys(sub *subquery, correlated []syntax.Expr) {
	for _, x := range correlated {
		inner, outer, t := s.equality(x)
		if own := s.typeOf(x, inner, s.node.Schema); t.Kind == column.KindDouble && !own.Equal(t) { // two may become one
			inner = expr.CastTo(inner, t)
		}
		sub.inner, sub.outer = append(sub.inner, s.extend(x, &s.relation, inner)[0]), append(sub.outer, outer)
	}
	s.carried = unique(sub.inner)
}

// joinDomain pairs the rows of FROM with each combination of the outer values that the subquery reads.
func (s *block) joinDomain(sub *subquery, names []*syntax.Column) {
	_, inWhere := s.references(s.Where)
	fields := s.importOuter(append(inWhere, names...))
	domain, renamed := s.apart(s.query, s.distinct(s.query, s.outer.node, fields), s.node.Names())
	for _, field := range fields {
		s.carried, sub.outer = append(s.carried, renamed(field)), append(sub.outer, plan.Col(field))
	}
	for from, field := range s.imported {
		s.imported[from] = renamed(field)
	}
	s.node, s.domain = s.add(s.query, plan.Join{}, s.node, domain), domain
	sub.inner, sub.nullsMatch = s.carried, true
}

// importOuter lets the block read outer columns under the names that they have in the outer node, and returns those.
func (s *block) importOuter(names []*syntax.Column) (fields []string) {
	s.imported = map[string]string{}
	for _, name := range names {
		c, within, _ := s.outer.lookup(name)
		field := c.field
		if !c.untyped || s.outer.node.Schema.Index(field) < 0 {
			whole := &syntax.Column{Span: name.Span, Name: name.Name[:len(name.Name)-len(within)]}
			field = s.outer.fieldsOf(whole)[0]
		}
		s.imported[c.field], fields = field, append(fields, field)
	}
	return unique(fields)
}

// attach joins a subquery to the rows of the block, and returns its columns as the join has them. further are
// conditions over the subquery's columns.
func (s *block) attach(sub *subquery, kind plan.JoinKind, further ...func(columns *relation, pairs *column.Schema) *expr.Expr) *relation {
	node, renamed := s.apart(sub.at, sub.node, s.node.Names())
	out := &relation{node, slices.Clone(sub.columns)}
	for i, c := range out.columns {
		out.columns[i].field = renamed(c.field)
	}
	equal := "="
	if sub.nullsMatch {
		equal = "<=>"
	}
	var on []*expr.Expr
	for i, field := range sub.inner {
		on = append(on, plan.Apply(equal, sub.outer[i], plan.Col(renamed(field))))
	}
	pairs, err := plan.Pairs(s.node, node)
	s.check(sub.at, err)
	for _, condition := range further {
		on = append(on, condition(out, pairs))
	}
	s.node = s.add(sub.at, plan.Join{Kind: kind, Residual: plan.Chain("and", on...)}, s.node, node)
	return out
}
