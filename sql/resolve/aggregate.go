package resolve

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

func isGrouping(x *syntax.Call) bool { return nameOf(x) == "grouping" || nameOf(x) == "grouping_id" }

func (r *resolver) isAggregate(n syntax.Node) bool {
	x, ok := n.(*syntax.Call)
	return ok && x.Over == nil && (isGrouping(x) || r.Scope.IsAggregate(x.Name) && r.routine(x) == nil)
}

// aggregate returns the column of a call of an aggregate function, which it adds to the block's Group.
func (s *scope) aggregate(x *syntax.Call) *Column {
	g := s.groups
	if g == nil && s.belongsToOuter(x) {
		defer func(before []*Select) { s.blocks = before }(s.blocks)
		s.blocks = s.blocks[:s.outer.depth]
		return s.outer.aggregate(x)
	}
	if g == nil {
		invalid(x, "the aggregate function %s is not allowed here: "+
			"use it in the SELECT list or in HAVING, and not within another", x.Name)
	}
	c := s.block.calls[x]
	switch {
	case c != nil:
		return c
	case isGrouping(x):
		c = g.grouping(x)
	default:
		below := *g.below
		below.aliases, below.anyAlias = nil, true
		c = below.aggregation(x)
		if c.From != nil && !slices.ContainsFunc(c.From, func(read *Column) bool { return read.depth >= c.depth }) {
			unsupported(x, "%s reads only columns of an outer query: compute it there, in a subquery of FROM", x.Name)
		}
	}
	s.block.calls[x], g.Aggregates = c, append(g.Aggregates, c)
	return c
}

// belongsToOuter reports whether an aggregate reads only columns of the enclosing query, which has groups.
//
//	HAVING EXISTS (SELECT * FROM b WHERE b.id = max(a.id))
func (s *scope) belongsToOuter(x *syntax.Call) bool {
	columns := search(is[*syntax.Column], x)
	return columns != nil && !slices.ContainsFunc(columns, func(n syntax.Node) bool {
		at, _, _ := s.lookup(n.(*syntax.Column))
		return at == nil || at != s.outer || at.groups == nil
	})
}

// aggregation returns a column that is an *Aggregate. It does not look at OVER.
func (s *scope) aggregation(x *syntax.Call) *Column {
	in, call := s.inputs(x), s.expandArguments(x)
	call.Over = nil
	call = in.present(s.pinParts(call)).(*syntax.Call)
	bound, err := s.Scope.Aggregate(call, &in.schema)
	described := bound
	if marked := in.markedSchema(); marked != nil && err == nil {
		described, err = s.Scope.Aggregate(call, marked)
	}
	check(x, err)
	a := &Aggregate{Syntax: x, Name: nameOf(x), Aggregation: bound, Reads: in.reads}
	var results column.Schema
	var values []*expr.Expr
	for i, c := range PlanCalls(a.Calls) {
		f := column.Col(fmt.Sprint("result", i), callType(x, c, &in.schema))
		a.Types, results.Fields, values = append(a.Types, f.Type), append(results.Fields, f), append(values, plan.Col(f.Name))
		a.Calls[i].Argument, a.Calls[i].Filter = in.identify(c.Argument), in.identify(c.Filter)
	}
	t := a.Types[0]
	if a.Result != nil {
		t = typeOf(x, a.Result(values), &results)
	}
	c := s.newColumn(Column{Name: textOf(x), Type: t, Nullable: described.Field.Nullable, Def: a, From: a.Reads})
	if !t.Primitive() {
		c.marked = described.Field.Type
	}
	return c
}

// callType returns the type of the result of a basic aggregate function.
func callType(at syntax.Node, c plan.Call, in *column.Schema) *column.Type {
	if c.Argument != nil {
		argument := typeOf(at, c.Argument, in)
		if c.Distinct {
			checkComparable(at, argument)
		}
		if argument.IsVoid() { // which a plan cannot hold
			f, err := expr.NewAggregate(expr.AggregateCall{Function: c.Function, Argument: argument})
			check(at, err)
			return f.Type
		}
	}
	f, err := c.Bind(&plan.Node{Schema: in})
	check(at, err)
	return f.Type
}

func (g *groups) grouping(x *syntax.Call) *Column {
	bits := &Grouping{Syntax: x}
	for _, arg := range x.Args {
		if it := g.below.lateralAlias(arg); it != nil {
			arg = it.x
		}
		i := g.position(arg)
		if i < 0 {
			invalid(arg, "%s takes expressions of GROUP BY", x.Name)
		}
		bits.Keys = append(bits.Keys, i)
	}
	for i := 0; len(x.Args) == 0 && i < len(g.keys); i++ {
		bits.Keys = append(bits.Keys, i)
	}
	if len(bits.Keys) == 0 || len(bits.Keys) > 63 {
		invalid(x, "%s takes from 1 to 63 expressions of GROUP BY", x.Name)
	}
	t := bigint
	if nameOf(x) == "grouping" && !g.below.Scope.Rules().BigintRanks {
		t = tinyint
	}
	return g.below.newColumn(Column{Name: textOf(x), Type: t, Def: bits})
}
