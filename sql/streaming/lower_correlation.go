package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A subquery that reads columns of the query around it is computed for all outer rows at once, and joined with them.
// If it only compares its own values with outer ones by =, those values are carried through it as keys:
//
//	(SELECT max(v) FROM b WHERE b.k = a.k)  =>  a LEFT JOIN Aggregate(max(v) by b.k) ON a.k = b.k
//
// Otherwise it is joined with its domain, the distinct values of the outer columns, which are then carried:
//
//	(SELECT max(v) FROM b WHERE b.k < a.k)  =>  a LEFT JOIN Aggregate(max(v) by d.k, b JOIN d ON b.k < d.k)
//	                                            ON a.k <=> d.k
//
// See Neumann and Kemper, "Unnesting Arbitrary Queries", 2015.

// A domain is the distinct combinations of some columns of an outer block.
type domain struct {
	outer   *block
	at      syntax.Node
	columns []*resolve.Column

	// These are set by the first use.
	node     *plan.Node
	keys     []string // the columns of node, which outer has under the same names
	keyIndex map[*resolve.Column]int
}

// has reports whether a column is one of the domain's. d may be nil.
func (d *domain) has(c *resolve.Column) bool { return d != nil && slices.Contains(d.columns, c) }

func (d *domain) build() {
	if d.node != nil {
		return
	}
	d.keyIndex = map[*resolve.Column]int{}
	for _, c := range d.columns {
		if _, done := d.keyIndex[c]; !done {
			key := d.outer.keyOf(d.outer.field(c))
			d.keys = unique(append(d.keys, key))
			d.keyIndex[c] = slices.Index(d.keys, key)
		}
	}
	d.node = d.outer.distinct(d.at, d.outer.node, d.keys)
}

// rows returns a block with just the domain's rows, whose columns are its own.
func (d *domain) rows() *block {
	d.build()
	s := d.outer.newBlock(d.at, d.node, d)
	s.carried = d.keys
	for _, c := range d.columns {
		s.fields[c] = s.field(c)
	}
	s.domain = nil
	return s
}

// tie returns the subquery of a block that carries the domain's keys, or nothing.
func (d *domain) tie(s *block) *subquery {
	sub := &subquery{block: s, equal: "<=>"}
	for i := range s.carried {
		sub.ties = append(sub.ties, tie{plan.Col(d.keys[i]), i})
	}
	return sub
}

// joinDomain pairs each row with each row of the domain, unless that is done. It returns the domain's rows under the
// names of the carried columns.
func (s *block) joinDomain() *plan.Node {
	d := s.domain
	d.build()
	if s.carried != nil {
		var p plan.Project
		for i, key := range d.keys {
			p.Columns = append(p.Columns, plan.Column{Name: s.carried[i], Value: plan.Col(key)})
		}
		return s.add(d.at, p, d.node)
	}
	rows, renamed := s.apart(d.at, d.node, s.node.Names())
	s.node, s.carried = s.add(d.at, plan.Join{}, s.node, rows), mapped(d.keys, renamed)
	return rows
}

// outerField is field for a column of the domain.
func (s *block) outerField(c *resolve.Column) string {
	if s.carried == nil {
		s.joinDomain()
	}
	s.fields[c] = s.fromKey(s.carried[s.domain.keyIndex[c]], c.Type)
	return s.fields[c]
}

// has reports whether the block's rows have the values of a column.
func (s *block) has(c *resolve.Column) bool {
	return s.fields[c] != "" || s.carried != nil && s.domain.has(c)
}

func (s *block) hasAll(columns []*resolve.Column) bool {
	return !slices.ContainsFunc(columns, func(c *resolve.Column) bool { return !s.has(c) })
}

// inputsOf returns the columns that expressions read, also within their subqueries. An expression may be nil.
func inputsOf(all ...*resolve.Expr) (inputs []*resolve.Column) {
	for _, e := range all {
		if e == nil {
			continue
		}
		for _, c := range e.Reads {
			switch def := c.Def.(type) {
			case *resolve.Subquery:
				inputs = slices.Concat(inputs, inputsOf(def.Values...), def.Query.Outer)
			case *resolve.CurrentWatermark:
				inputs = append(inputs, inputsOf(def.Of)...)
			default:
				inputs = append(inputs, c)
			}
		}
	}
	return inputs
}

// A subquery is a lowered one, with what ties its rows to those of the outer block.
type subquery struct {
	*block
	ties  []tie
	equal string // the operator of the ties
	total bool   // it has a row for each outer row
}

// A tie says that a value of the outer block equals one of the carried columns.
type tie struct {
	outer   *expr.Expr
	carried int
}

// pairWithSubquery returns the pair of the block and one of its subqueries.
func (s *block) pairWithSubquery(sub *subquery) *pair {
	p := s.pairWith(sub.at, sub.block)
	for _, t := range sub.ties {
		p.ties = append(p.ties, plan.Apply(sub.equal, t.outer, plan.Col(p.right.carried[t.carried])))
	}
	return p
}

// attach joins a subquery to the rows of the block, by its ties and further conditions, which may be nil.
func (s *block) attach(sub *subquery, kind plan.JoinKind, further ...*resolve.Expr) {
	p := s.pairWithSubquery(sub)
	p.merge(sub.at, p.on(kind, slices.Concat(mapped(further, p.conditions)...)...))
}

// An openSubquery is a subquery whose FROM is lowered.
type openSubquery struct {
	*selection
	outer             *block
	plain, correlated []*resolve.Conjunct // of WHERE
	elsewhere         bool                // another clause reads an outer column too
}

func (s *block) openSubquery(q *resolve.Select) *openSubquery {
	for _, c := range q.Outer {
		s.field(c)
	}
	sub, d := &openSubquery{outer: s}, &domain{outer: s, at: q.Query}
	// note adds the outer columns of a clause to the domain, and reports whether there are any.
	note := func(columns []*resolve.Column) (found bool) {
		for _, c := range columns {
			if s.has(c) {
				d.columns, found = append(d.columns, c), true
			}
		}
		return found
	}
	for _, c := range q.Where {
		if note(c.Outer) {
			sub.correlated = append(sub.correlated, c)
		} else {
			sub.plain = append(sub.plain, c)
		}
	}
	sub.elsewhere = note(q.OuterAfterWhere)
	note(q.Outer)
	sub.selection = s.open(q, d)
	sub.elsewhere = sub.elsewhere || sub.carried != nil
	return sub
}

// correlate lowers the rest of a subquery. With scalar, a missing row is as good as one with a null.
func (s *openSubquery) correlate(scalar bool) (sub *subquery) {
	keyless := s.Group != nil && len(s.Group.Keys) == 0 && s.Syntax.GroupBy == nil
	needsSeeds := keyless && !(scalar && isNullWithoutRows(s.Items[0].Def.(*resolve.Expr).Syntax)) ||
		slices.ContainsFunc(s.Syntax.GroupBy, mayBeEmptySet)
	notKeyed := func(c *resolve.Conjunct) bool {
		inner, _ := s.equality(c)
		return inner == nil
	}
	switch {
	case s.correlated == nil && !s.elsewhere:
		sub = &subquery{block: s.finish(s.plain), total: keyless && s.Having == nil && !s.changesRowsLate()}
	case !s.elsewhere && !needsSeeds && !slices.ContainsFunc(s.correlated, notKeyed):
		s.domain = nil
		s.filter(s.plain)
		sub = &subquery{ties: mapped(s.correlated, s.carryKey), equal: "="}
		sub.block = s.finish(nil)
	default:
		s.seeds = s.joinDomain()
		sub = s.domain.tie(s.finish(s.Where))
	}
	sub.at = s.Query
	return sub
}

// changesRowsLate reports whether a clause after HAVING drops or repeats rows.
func (s *selection) changesRowsLate() bool {
	return s.Qualify != nil || s.Generators != nil || s.Limit != resolve.NoLimit || s.Query.Limit != nil || s.Offset > 0
}

// mayBeEmptySet reports whether an item of GROUP BY has a form that can stand for a grouping set without keys.
func mayBeEmptySet(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.GroupingSets, *syntax.Row, *syntax.Keyword:
		return true
	case *syntax.Call:
		return column.ContainsFold([]string{"rollup", "cube"}, x.Name.String())
	default:
		return false
	}
}

// isNullWithoutRows reports whether a column of an aggregation is sure to be null over no rows.
func isNullWithoutRows(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Call:
		return x.Over == nil && column.ContainsFold([]string{"sum", "avg", "min", "max"}, x.Name.String())
	case *syntax.Binary:
		strict := slices.Contains([]string{"+", "-", "*", "/"}, x.Op)
		return strict && (isNullWithoutRows(x.Left) || isNullWithoutRows(x.Right))
	case *syntax.Cast:
		return isNullWithoutRows(x.X)
	default:
		return false
	}
}

// comparedAs is plan.ComparedAs, which knows only the casts of ANSI mode in UTC.
func (b *builder) comparedAs(x, y *column.Type) *column.Type {
	t := plan.ComparedAs(x, y)
	if t == nil || x.Equal(y) {
		return t
	}
	hasFloat := x.Kind == column.KindFloat || y.Kind == column.KindFloat
	if isTimestamp(t) && !b.scope.InUTC() || hasFloat && b.scope.NonANSI {
		return nil
	}
	return t
}

// equality returns the sides of a condition inner = outer that can be the key of a join, or nil.
func (s *openSubquery) equality(c *resolve.Conjunct) (inner, outer *resolve.Expr) {
	if c.Left == nil || needsNodes(c.Expr) || s.comparedAs(c.Left.Type, c.Right.Type) == nil {
		return nil, nil
	}
	for _, sides := range [][2]*resolve.Expr{{c.Left, c.Right}, {c.Right, c.Left}} {
		if !slices.ContainsFunc(sides[0].Reads, s.outer.has) && s.outer.hasAll(sides[1].Reads) {
			return sides[0], sides[1]
		}
	}
	return nil, nil
}

// carryKey makes the inner side of an equality a carried column.
func (s *openSubquery) carryKey(c *resolve.Conjunct) tie {
	inner, outer := s.equality(c)
	value := s.expr(inner)
	if t := s.comparedAs(inner.Type, outer.Type); t.Kind == column.KindDouble && !inner.Type.Equal(t) {
		value = expr.CastTo(value, t) // two values may become one
	}
	field := s.extend(c.Syntax, value)[0]
	s.carried = unique(append(s.carried, field))
	return tie{s.outer.expr(outer), slices.Index(s.carried, field)}
}
