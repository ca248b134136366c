package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// from binds the FROM clause of a SELECT.
func (b *binder) from(x *syntax.Select, outer *block) *relation {
	if len(x.From) == 0 {
		return &relation{node: b.oneRow(x)}
	}
	r := b.tableRef(x.From[0], outer)
	for _, t := range x.From[1:] {
		r = b.joinTo(r, &syntax.Join{Span: t.Pos(), Right: t, Kind: "CROSS"}, outer)
	}
	return r
}

func (b *binder) tableRef(t syntax.Table, outer *block) *relation {
	switch t := t.(type) {
	case *syntax.TableName:
		return b.namedTable(t)
	case *syntax.DerivedTable:
		return b.aliased(t, b.queryIn(t.Query, outer), t.Alias)
	case *syntax.Join:
		return b.joinTo(b.tableRef(t.Left, outer), t, outer)
	case *syntax.LateralView:
		return b.generate(b.tableRef(t.Left, outer), generator{call: t.Call, alias: t.Alias, outer: t.Outer}, outer)
	case *syntax.MatchRecognize:
		return b.matchRecognize(t, outer)
	case *syntax.TableFunc:
		return b.tableFunction(t, outer)
	default:
		b.refuse(t, "%.60s is not supported in FROM: declare a table with CREATE TABLE", syntax.Print(t, syntax.Spark))
		return nil
	}
}

func (b *binder) tableFunction(t *syntax.TableFunc, outer *block) *relation {
	if resolve.IsWindowTable(t.Call) {
		return b.windowTable(t, outer)
	}
	if !isGenerator(t.Call) {
		b.refuse(t, "there is no table function %s", t.Call.Name)
	}
	return b.generate(&relation{node: b.oneRow(t)}, generatorOf(t), outer)
}

func (b *binder) namedTable(t *syntax.TableName) *relation {
	if t.AsOf != nil {
		b.refuse(t.AsOf, "a streaming job follows the current version of a table: remove %s AS OF, or make the table the right side of a join FOR SYSTEM_TIME AS OF", t.AsOf.Kind)
	}
	var r *relation
	for _, c := range b.ctes {
		if len(t.Name) == 1 && strings.EqualFold(c.name, t.Name[0].Name) {
			r = &c.relation
		}
	}
	if r == nil {
		r = b.table(t)
	}
	if r == nil {
		b.fail(t, UnknownTable, "there is no table or view %s: declare it with CREATE TABLE before this statement", t.Name)
	}
	r = b.aliased(t, r, t.Alias)
	for i := range r.columns {
		if t.Alias.Name.Name == "" {
			r.columns[i].table = t.Name.Parts()
		}
	}
	return r
}

// aliased returns a copy of a relation under another name, and with other names for its columns.
func (b *binder) aliased(at syntax.Node, r *relation, alias syntax.Alias) *relation {
	out := &relation{r.node, slices.Clone(r.columns)}
	if alias.Columns != nil && len(alias.Columns) != len(out.columns) {
		b.fail(at, Invalid, "%s names %d columns, but there are %d", alias.Name.Name, len(alias.Columns), len(out.columns))
	}
	for i := range out.columns {
		if out.columns[i].table = nil; alias.Name.Name != "" {
			out.columns[i].table = []string{alias.Name.Name}
		}
		if alias.Columns != nil {
			out.columns[i].name = alias.Columns[i].Name
		}
	}
	return out
}

var joinKinds = map[string]plan.JoinKind{
	"INNER": plan.InnerJoin, "CROSS": plan.InnerJoin, "LEFT": plan.LeftJoin, "RIGHT": plan.RightJoin, "FULL": plan.FullJoin,
	"SEMI": plan.SemiJoin, "ANTI": plan.AntiJoin,
}

// joinTo binds a join whose left side is bound already.
func (b *binder) joinTo(left *relation, x *syntax.Join, outer *block) *relation {
	kind, known := joinKinds[x.Kind]
	if !known || x.Method != "" && x.Method != "NATURAL" {
		b.refuse(x, "%s JOIN is not supported", strings.TrimSpace(x.Method+" "+x.Kind))
	}
	if r := b.lateralJoin(left, x, kind, outer); r != nil {
		return r
	}
	if r := b.asOfJoin(left, x, kind, outer); r != nil {
		return r
	}
	p := b.pair(x, left, b.tableRef(x.Right, outer), outer)
	if kind == plan.InnerJoin && hasSubquery(x.On) {
		p.filter(x.On)
		return &p.relation
	}
	return p.join(plan.Join{Kind: kind, Residual: p.condition()})
}

// A pair is the scope of the condition of a join. Its node is the cross join of both sides.
type pair struct {
	block
	syntax      *syntax.Join
	left, right *relation // with different names for all their fields
	using       [][2]int  // the columns that USING or NATURAL makes equal
}

func (b *binder) pair(x *syntax.Join, left, right *relation, outer *block) *pair {
	node, renamed := b.apart(x, right.node, left.node.Names())
	right = &relation{node, slices.Clone(right.columns)}
	for i, c := range right.columns {
		right.columns[i].field = renamed(c.field)
	}
	p := &pair{syntax: x, left: left, right: right}
	p.block = block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer}
	p.relation = relation{b.add(x.Right, plan.Join{}, left.node, node), slices.Concat(left.columns, right.columns)}
	names := x.Using
	for _, c := range left.columns {
		if x.Method == "NATURAL" && !c.qualified && right.find(nil, c.name) != nil {
			names = append(names, syntax.Ident{Span: x.Span, Name: c.name})
		}
	}
	for _, name := range names {
		l, r := left.find(nil, name.Name), right.find(nil, name.Name)
		if len(l) != 1 || len(r) != 1 {
			b.fail(&name, expr.UnknownColumn, "each side of the join needs exactly one column %s, and they have %d and %d", name.Name, len(l), len(r))
		}
		p.using = append(p.using, [2]int{l[0], len(left.columns) + r[0]})
	}
	return p
}

// condition binds ON or USING. It is nil for a cross join.
func (p *pair) condition() *expr.Expr {
	x := p.syntax
	if hasSubquery(x.On) {
		p.refuse(x.On, "the condition of a %s JOIN cannot have a subquery: move it into a view of one side", x.Kind)
	}
	if x.On != nil {
		return p.expr(x.On)
	}
	var all []*expr.Expr
	for _, u := range p.using {
		equal := &syntax.Binary{Span: x.Span, Op: "=", Left: p.columns[u[0]].ref(x), Right: p.columns[u[1]].ref(x)}
		all = append(all, p.scalar(equal, p.node.Schema))
	}
	return plan.Chain("and", all...)
}

// join adds the node of a join of both sides, and returns it with the columns that the query sees.
func (p *pair) join(op plan.Op) *relation {
	out := &relation{node: p.add(p.syntax.Right, op, p.left.node, p.right.node)}
	kind := joinKinds[p.syntax.Kind]
	if kind >= plan.SemiJoin {
		out.columns = p.left.columns
		return out
	}
	for _, u := range p.using {
		l, r := &p.columns[u[0]], &p.columns[u[1]]
		merged := namedColumn{name: l.name, field: l.field, untyped: l.untyped && r.untyped}
		switch kind {
		case plan.RightJoin:
			merged.field = r.field
		case plan.FullJoin:
			either := &syntax.Call{Span: p.Span, Name: syntax.NewName("coalesce"), Args: []syntax.Expr{l.ref(p.syntax), r.ref(p.syntax)}}
			merged.field = p.extend(p.syntax, out, p.scalar(either, out.node.Schema))[0]
		}
		l.qualified, r.qualified = true, true
		out.columns = append(out.columns, merged)
	}
	out.columns = append(out.columns, p.columns...)
	return out
}
