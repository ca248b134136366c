package resolve

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

var joinKinds = map[string]plan.JoinKind{
	"INNER": plan.InnerJoin, "CROSS": plan.InnerJoin, "LEFT": plan.LeftJoin, "RIGHT": plan.RightJoin,
	"FULL": plan.FullJoin, "SEMI": plan.SemiJoin, "ANTI": plan.AntiJoin,
}

// join resolves a join whose left side is resolved already.
func (r *resolver) join(left source, x *syntax.Join, outer *scope) source {
	if !r.DuckDB && (x.Method == "ASOF" || x.Kind == "POSITIONAL") {
		unsupported(x, "%s JOIN is not supported in this dialect: use FOR SYSTEM_TIME AS OF, or the dialect duckdb",
			strings.TrimSuffix(x.Method+x.Kind, "INNER"))
	}
	j := &Join{Syntax: x, Kind: joinKinds[x.Kind], Left: left.Relation}
	right := r.scope(left.names, outer).rightSide(j)
	j.Right = right.Relation
	both := r.scope(slices.Concat(left.names, right.names), outer)
	pairs := r.usingPairs(x, both.names[:len(left.names)], both.names[len(left.names):])
	on := x.On
	for _, p := range pairs {
		on = infix(on, "AND", infix(p.left.pin(x), "=", p.right.pin(x)))
	}
	both.joinCondition(j, on)
	if j.Kind == plan.SemiJoin || j.Kind == plan.AntiJoin {
		if r.DuckDB {
			return source{j, left.names}
		}
		both.names = both.names[:len(left.names)]
	}
	for i, c := range both.names {
		padded := plan.LeftJoin
		if i < len(left.names) {
			padded = plan.RightJoin
		}
		c.Nullable = c.Nullable || j.Kind == padded || j.Kind == plan.FullJoin
	}
	return source{j, both.mergeUsing(j, pairs)}
}

// rightSide resolves the right side of a join in the scope of the left.
func (s *scope) rightSide(j *Join) source {
	switch t := j.Syntax.Right.(type) {
	case *syntax.TableName:
		if t.AsOf != nil && t.AsOf.Kind == "SYSTEM_TIME" {
			return s.versionedTable(j, *t)
		}
	case *syntax.DerivedTable:
		j.Lateral = t.Lateral
	case *syntax.TableFunc:
		j.Lateral = s.isGenerator(t.Call) || s.routine(t.Call) != nil && hasColumn(t.Call)
	}
	if j.Lateral || s.DuckDB {
		return s.table(j.Syntax.Right, s)
	}
	return s.table(j.Syntax.Right, s.outer)
}

// versionedTable resolves a table FOR SYSTEM_TIME AS OF a time.
func (s *scope) versionedTable(j *Join, t syntax.TableName) source {
	asOf := t.AsOf
	t.AsOf = nil
	right := s.table(&t, s.outer)
	if name, ok := asOf.Value.(*syntax.Column); ok && len(name.Name) == 1 {
		word := name.Name[0].Name
		j.AsOfRight = s.names.positions(nil, word) == nil && right.names.positions(nil, word) != nil
	}
	if j.AsOfRight {
		s = s.scope(right.names, nil)
	}
	j.AsOf = s.value(asOf.Value)
	return right
}

func (s *scope) joinCondition(j *Join, on syntax.Expr) {
	if on == nil || s.Partial != nil {
		j.On = s.conjuncts(on)
		return
	}
	pinned := map[syntax.Node]syntax.Node{}
	for _, part := range splitAnd(on) {
		x := s.pinNames(part)
		j.On, pinned[part] = append(j.On, s.bindConjunct(part, x)), x
	}
	j.Condition = j.On[0].Expr
	if len(j.On) > 1 {
		j.Condition = s.bind(on, syntax.Replace(on, func(n syntax.Node) syntax.Node { return pinned[n] }))
	}
}

// A usingPair is two columns that USING or NATURAL makes equal.
type usingPair struct{ left, right *named }

func (r *resolver) usingPairs(x *syntax.Join, left, right names) (pairs []usingPair) {
	shared := syntax.Names(x.Using)
	for _, c := range left {
		if x.Method == "NATURAL" && !c.hidden && !c.Open && right.positions(nil, c.name) != nil {
			shared = append(shared, c.name)
		}
	}
	for i, name := range shared {
		inLeft, inRight := left.positions(nil, name), right.positions(nil, name)
		switch {
		case r.Partial != nil:
			pairs = append(pairs, usingPair{r.guess(left, name), r.guess(right, name)})
		case len(inLeft) == 1 && len(inRight) == 1:
			pairs = append(pairs, usingPair{&left[inLeft[0]], &right[inRight[0]]})
		default:
			var at syntax.Node = x
			if i < len(x.Using) && r.nesting == 0 {
				at = &x.Using[i]
			}
			fail(at, expr.UnknownColumn, "each side of the join needs exactly one column %s, and they have %d and %d",
				name, len(inLeft), len(inRight))
		}
	}
	return pairs
}

// mergeUsing returns the columns of a join. Each pair is hidden behind one column, and those come first.
func (s *scope) mergeUsing(j *Join, pairs []usingPair) names {
	for _, p := range pairs {
		p.left.hidden, p.right.hidden = true, true
		if s.Mention != nil {
			s.Mention(nil, p.left.Column, p.right.Column)
		}
	}
	all := slices.Clone(s.names)
	for place, p := range pairs {
		merged := named{Column: p.left.Column, name: p.left.name}
		switch at := j.Syntax; j.Kind {
		case plan.RightJoin:
			merged.Column = p.right.Column
		case plan.FullJoin:
			merged.Column = s.compute(merged.name, s.value(callOf(at, "coalesce", p.left.pin(at), p.right.pin(at))))
			j.Merged = append(j.Merged, merged.Column)
		}
		if s.DuckDB { // which leaves the column where the left side has it
			place = max(slices.Index(all.columns(), p.left.Column), 0)
		}
		all = slices.Insert(all, place, merged)
	}
	return all
}
