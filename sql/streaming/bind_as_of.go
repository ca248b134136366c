package streaming

import (
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// asOfJoin binds a join with a table FOR SYSTEM_TIME AS OF a column of the left side. It returns nil for any other.
// An event time makes it a temporal join, and a processing time a lookup join.
func (b *binder) asOfJoin(left *relation, x *syntax.Join, kind plan.JoinKind, outer *block) *relation {
	t, ok := x.Right.(*syntax.TableName)
	if !ok || t.AsOf == nil || t.AsOf.Kind != "SYSTEM_TIME" {
		return nil
	}
	if kind > plan.LeftJoin {
		b.refuse(t.AsOf, "FOR SYSTEM_TIME AS OF needs an INNER or a LEFT JOIN")
	}
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: *left}
	table := *t
	table.AsOf = nil
	right, at := b.namedTable(&table), ""
	if !namesOwnProctime(t.AsOf.Value, left, right) {
		at = s.fieldsOf(t.AsOf.Value)[0]
	}
	lookup := at == "" || s.node.TimeOf(at) == plan.ProcessingTime
	if b.asOf != nil {
		right.node = b.asOf(t, right.node, lookup)
	}
	p := b.pair(x, &s.relation, right, outer)
	join := plan.Join{Kind: kind, Residual: p.condition()}
	if join.Residual != nil && join.Residual.Volatile() {
		b.refuse(x.On, "the condition of a join must give the same result each time: compute the value in a view of one side")
	}
	if !lookup {
		return p.join(plan.TemporalJoin{Join: join, LeftTime: at})
	}
	return p.join(plan.LookupJoin{Join: join})
}

// namesOwnProctime reports whether the time of a join is a processing time of the right side, which is that of the left
// side too.
func namesOwnProctime(at syntax.Expr, left, right *relation) bool {
	name, ok := at.(*syntax.Column)
	if !ok || len(name.Name) != 1 || left.find(nil, name.Name[0].Name) != nil {
		return false
	}
	found := right.find(nil, name.Name[0].Name)
	return len(found) == 1 && right.node.TimeOf(right.columns[found[0]].field) == plan.ProcessingTime
}
