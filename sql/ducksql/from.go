package ducksql

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

func (p *printer) tables(tables []syntax.Table, outer *scope) (r relation) {
	for i, t := range tables {
		if i == 0 {
			r = p.table(t, outer)
		} else {
			r = p.join(r, &syntax.Join{Span: t.Pos(), Right: t, Kind: "CROSS"}, outer)
		}
	}
	return r
}

// table prints an item of FROM. It may read the columns of outer.
func (p *printer) table(t syntax.Table, outer *scope) relation {
	switch t := t.(type) {
	case *syntax.TableName:
		if t.AsOf != nil && t.AsOf.Kind == "SYSTEM_TIME" {
			p.invalid(t.AsOf, "FOR SYSTEM_TIME AS OF is only for the right side of a join")
		}
		return p.as(t, p.namedTable(t), t.Alias, t.Name.Parts())
	case *syntax.TableFile:
		return p.as(t, p.lookup(t), t.Alias, nil)
	case *syntax.DerivedTable:
		return p.as(t, p.subselect(t, p.query(t.Query, outer)), t.Alias, nil)
	case *syntax.Join:
		return p.join(p.table(t.Left, outer), t, outer)
	case *syntax.LateralView:
		left := p.table(t.Left, outer)
		return p.attach(left, p.as(t, p.scope(left, outer).generate(t.Call, len(t.Alias.Columns), false), t.Alias, nil), t.Outer || keepsEmpty(t.Call))
	case *syntax.TableFunc:
		return p.as(t, p.tableFunction(t, outer), t.Alias, nil)
	case *syntax.Pivot:
		return p.as(t, p.pivot(t, outer), t.Alias, nil)
	case *syntax.Unpivot:
		return p.as(t, p.unpivot(t, outer), t.Alias, nil)
	case *syntax.Sample:
		return p.sample(t, outer)
	case *syntax.Watermarked:
		return p.watermarked(t, outer)
	case *syntax.MatchRecognize:
		p.unsupported(t, "MATCH_RECOGNIZE is not supported in batch queries: run it in a streaming job")
	}
	p.unsupported(t, "%.60s is not supported in FROM", syntax.Print(t, syntax.Spark))
	return relation{}
}

func (p *printer) tableFunction(t *syntax.TableFunc, outer *scope) relation {
	switch {
	case isGenerator(t.Call):
		r := p.scope(relation{}, outer).generate(t.Call, len(t.Alias.Columns), t.Ordinality)
		if keepsEmpty(t.Call) {
			return p.attach(relation{}, r, true)
		}
		return r
	case t.Ordinality:
		p.unsupported(t, "WITH ORDINALITY is only for UNNEST")
	case resolve.IsWindowTable(t.Call):
		return p.windowTable(t, outer)
	case p.routine(t.Call) != nil:
		return p.routineTable(t.Call, outer)
	}
	return p.lookup(t)
}

// watermarked adds the column that Spark's WATERMARK may compute. The watermark itself means nothing in batch.
func (p *printer) watermarked(t *syntax.Watermarked, outer *scope) relation {
	r := p.table(t.Table, outer)
	v := p.scope(r, outer).value(t.X)
	if t.As.Name != "" {
		r.columns = append(slices.Clip(r.columns), named{value: v, name: t.As.Name, table: r.columns[0].table})
	}
	return r
}

// as gives a relation an alias, or else the name that it has.
func (p *printer) as(at syntax.Node, r relation, alias syntax.Alias, name []string) relation {
	if alias.Name.Name != "" {
		name = []string{alias.Name.Name}
	}
	r.columns = p.renamed(at, r.columns, alias.Columns)
	for i := range r.columns {
		r.columns[i].table, r.columns[i].qualified = name, false
	}
	return r
}

func (p *printer) namedTable(t *syntax.TableName) relation {
	for _, c := range slices.Backward(p.ctes) {
		if len(t.Name) > 1 || !strings.EqualFold(c.Name.Name, t.Name[0].Name) {
			continue
		}
		if t.AsOf != nil {
			p.invalid(t.AsOf, "%s is a query and has no versions", t.Name)
		}
		if p.versions != nil {
			return p.view(t, c.Query, c.Columns, c.scope)
		}
		r := p.relationOver(c.text, c.columns)
		r.ranked = c.ranked
		return r
	}
	return p.lookup(t)
}

// view prints a query in the place of its name.
func (p *printer) view(at syntax.Node, q *syntax.Query, names []syntax.Ident, ctes []*cte) relation {
	if p.depth++; p.depth > maxDepth {
		p.stop(syntax.TooDeep, at, "views are nested more than %d deep, or one reads itself", []any{maxDepth})
	}
	defer func(before []*cte) { p.ctes, p.depth = before, p.depth-1 }(p.ctes)
	p.ctes = ctes
	s := p.query(q, nil)
	s.columns = p.renamed(at, s.columns, names)
	return p.subselect(at, s)
}

// lookup prints a table that the caller knows.
func (p *printer) lookup(x syntax.Table) relation {
	t, err := p.Table(x)
	if err != nil {
		panic(stopped{err})
	}
	defer p.blame(x)
	if t.View != nil {
		return p.view(x, t.View, t.Names, nil)
	}
	from, fields := t.From, t.Columns
	versioned := p.versions != nil && t.Versions != "" && t.Time != ""
	if versioned {
		from, fields = t.Versions, append(slices.Clip(fields), column.Col(SequenceColumn, long), column.Col(DeletedColumn, boolean))
	}
	alias := p.alias()
	r := relation{from: from + " " + alias}
	for _, f := range fields {
		r.columns = append(r.columns, named{name: f.Name, value: p.stored(alias+"."+quote(f.Name), f)})
	}
	for _, op := range t.Projections {
		r = p.project(x, r, op, len(fields)-len(t.Columns))
	}
	if versioned {
		p.versions.declare(r, t)
	}
	return r
}

// project computes the columns of a table, and passes on the last few as they are.
func (p *printer) project(at syntax.Node, r relation, op plan.Project, passed int) relation {
	defer func(before string) { p.volatile = before }(p.volatile) // the query may not use the column
	var guards []string
	s := &scope{printer: p, guards: &guards}
	out := r.all()
	out.columns = nil
	for _, c := range op.Columns {
		in := p.inputs()
		for _, from := range r.columns {
			in.add(from.name, from.value)
		}
		out.columns = append(out.columns, named{name: c.Name, value: s.finish(at, in, c.Value)})
	}
	out.columns = append(out.columns, r.columns[len(r.columns)-passed:]...)
	out.tail += clause(" WHERE ", guards, " AND ")
	return p.subselect(at, out)
}

// blame moves the position of a mistake in a table's definition, which is another text, to the table's name.
func (p *printer) blame(x syntax.Table) {
	stop := recover()
	if s, ok := stop.(stopped); ok {
		if mistake, ok := errors.AsType[*syntax.Error](s.err); ok && mistake.Line == 0 {
			mistake.Pos = x.Pos().From
		}
	}
	if stop != nil {
		panic(stop)
	}
}

// attach joins a relation that reads the columns of left. With keep, a row of left without a partner stays.
func (p *printer) attach(left, right relation, keep bool) relation {
	if left.from == "" {
		left.from = "(SELECT 1) " + p.alias()
	}
	r := relation{from: left.from + " CROSS JOIN " + right.operand(), columns: slices.Concat(left.columns, right.columns), joined: true}
	if keep {
		r.from = left.from + " LEFT JOIN " + right.operand() + " ON true"
	}
	return r
}

func (r relation) operand() string {
	if r.joined {
		return "(" + r.from + ")"
	}
	return r.from
}

func isLateral(t syntax.Table) bool {
	function, _ := t.(*syntax.TableFunc)
	derived, _ := t.(*syntax.DerivedTable)
	return function != nil && isGenerator(function.Call) || derived != nil && derived.Lateral
}

// join prints a join whose left side is printed already. DuckDB finds out by itself that a side is lateral.
func (p *printer) join(left relation, x *syntax.Join, outer *scope) relation {
	if x.Method == "ASOF" || x.Kind == "POSITIONAL" {
		p.unsupported(x, "%s JOIN is DuckDB's: use FOR SYSTEM_TIME AS OF, or the dialect duckdb", strings.TrimSuffix(x.Method+x.Kind, "INNER"))
	}
	var right relation
	if t, ok := x.Right.(*syntax.TableName); ok && t.AsOf != nil && t.AsOf.Kind == "SYSTEM_TIME" {
		current := *t
		current.AsOf = nil
		if at := p.scope(left, outer).value(t.AsOf.Value); !at.has(readsClock) {
			return p.temporalJoin(left, at, &current, x, outer)
		}
		right = p.table(&current, outer)
	} else if isLateral(x.Right) {
		right = p.table(x.Right, p.scope(left, outer))
	} else {
		right = p.table(x.Right, outer)
	}
	r := relation{columns: slices.Concat(left.columns, right.columns), joined: true}
	on, shared := p.using(x, r.columns[:len(left.columns)], r.columns[len(left.columns):])
	on = append(on, filter(p.scope(r, outer).conjuncts(x.On))...)
	switch {
	case on == nil && (x.Kind == "CROSS" || x.Kind == "INNER"):
		r.from = left.from + " CROSS JOIN " + right.operand()
	case on == nil:
		on = []string{"true"}
		fallthrough
	default:
		r.from = left.from + " " + strings.Replace(x.Kind, "CROSS", "INNER", 1) + " JOIN " + right.operand() + clause(" ON ", on, " AND ")
	}
	p.count(x, r.from[len(left.from):])
	r.columns = append(shared, r.columns...)
	if x.Kind == "SEMI" || x.Kind == "ANTI" {
		r.columns = left.columns
	}
	return r
}

// using returns the conditions of USING or NATURAL and the columns that both sides share. It hides those of the sides.
func (p *printer) using(x *syntax.Join, left, right []named) (on []string, shared []named) {
	find := func(side []named, name syntax.Ident) *named {
		c, _ := p.scope(relation{columns: side}, nil).find(&syntax.Column{Span: name.Span, Name: syntax.Name{name}})
		return c
	}
	names := x.Using
	for _, c := range left {
		if name := (syntax.Ident{Span: x.Span, Name: c.name}); x.Method == "NATURAL" && !c.qualified && find(right, name) != nil {
			names = append(names, name)
		}
	}
	for _, name := range names {
		l, r := find(left, name), find(right, name)
		if l == nil || r == nil {
			p.invalid(&name, "each side of the join needs a column %s", name.Name)
		}
		on = append(on, p.compare(&name, l.value, "=", r.value).text)
		c := named{name: l.name, value: l.value}
		switch x.Kind {
		case "RIGHT":
			c.value = r.value
		case "FULL":
			in := p.inputs()
			either := &syntax.Call{Span: x.Span, Name: syntax.NewName("coalesce"), Args: []syntax.Expr{in.ref(x, "left", l.value), in.ref(x, "right", r.value)}}
			c.value = in.print(in.bind(x, in.parse(either)), 0)
		}
		l.qualified, r.qualified, shared = true, true, append(shared, c)
	}
	return on, shared
}
