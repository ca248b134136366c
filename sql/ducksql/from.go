package ducksql

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// relation prints an item of FROM, and adds its columns to the scope. x may be nil.
func (s *scope) relation(x resolve.Relation) (r relation) {
	switch x := x.(type) {
	case nil:
	case *resolve.Scan:
		return s.scan(x)
	case *resolve.Derived:
		return s.derivedTable(x.At, x.Query, x.Columns)
	case *resolve.CTERef:
		if q, ok := x.CTE.Body.(*resolve.Select); ok && s.versions != nil {
			return s.derivedTable(x.Syntax, q, x.Columns)
		}
		return s.relationOver(s.ctes[x.CTE].name, s.ctes[x.CTE].selection, idsOf(x.Columns))
	case *resolve.SetOperation:
		return s.relationOver("("+s.setOperation(x)+")", shapeOf(x), idsOf(x.Columns))
	case *resolve.Values:
		return s.inlineTable(x)
	case *resolve.Join:
		return s.join(x)
	case *resolve.Generator:
		if x.Outer {
			return s.attach(relation{}, x, true)
		}
		return s.unnest(x)
	case *resolve.Windowed:
		r = s.assignWindows(s.relation(x.Input), nil, x.Window)
		s.include(&r, x.Last)
	case *resolve.Watermarked: // The watermark itself means nothing in batch.
		r = s.relation(x.Input)
		if x.Time.Name != "" {
			s.add(&r, x.Time.ID, s.column(x.Time))
		}
	case *resolve.Match:
		s.unsupported(x.Syntax, "MATCH_RECOGNIZE is not supported in batch queries: run it in a streaming job")
	default:
		panic(fmt.Sprintf("ducksql: unhandled relation %T", x))
	}
	return r
}

// include adds columns to a relation that the resolver computes from its others, by expressions that cannot fail.
func (s *scope) include(r *relation, columns ...*resolve.Column) {
	for _, c := range columns {
		v := s.column(c)
		v.traits &^= overflows
		s.add(r, c.ID, v)
	}
}

func (s *scope) derivedTable(at syntax.Node, query *resolve.Select, columns []*resolve.Column) relation {
	q := s.query(query)
	q.columns = append(q.columns, q.versions...)
	return s.subselect(at, q, append(idsOf(columns), versionColumns...))
}

// scan prints a table that the caller knows, or a call of an SQL table function.
func (s *scope) scan(x *resolve.Scan) relation {
	t, isTable := x.Handle.(*Table)
	if !isTable {
		t = &Table{From: s.callRoutine(x.Handle, x.Arguments).text}
		for _, c := range x.Columns {
			t.Columns = append(t.Columns, c.Field())
		}
	}
	from, fields, passed := t.From, t.Columns, 0
	if s.versions != nil && t.Versions != "" && t.Time != "" {
		from, passed = t.Versions, len(versionColumns)
		fields = append(slices.Clip(fields), column.Col(SequenceColumn, long), column.Col(DeletedColumn, boolean))
	}
	alias, in := s.alias(), s.inputs()
	r := relation{from: from + " " + alias}
	for _, f := range fields {
		in.add(f.Name, s.stored(alias+"."+quote(f.Name), f))
	}
	for _, op := range t.Projections {
		r.from, in = s.project(x.Syntax, r.from, in, op, passed)
	}
	ids := append(idsOf(x.Columns), versionColumns...)
	for i, v := range in.values {
		s.add(&r, ids[i], v)
	}
	if passed > 0 {
		s.versions.declare(in, t)
	}
	return r
}

// project computes the columns of a table, and passes on the last few as they are.
func (p *printer) project(at syntax.Node, from string, in *inputs, op plan.Project, passed int) (string, *inputs) {
	defer func(before string) { p.volatile = before }(p.volatile) // the query may not use the column
	s := p.scope(nil)
	s.guards = new([]string)
	columns, r := slices.Concat(op.Columns, plan.Pick(in.names[len(in.names)-passed:]).Columns), relation{from: from}
	for _, c := range columns {
		s.add(&r, p.newID(), s.finish(at, in, c.Value))
	}
	r = s.wrap(at, r, clause(" WHERE ", *s.guards, " AND "))
	out := p.inputs()
	for i, v := range s.valuesOf(r.columns) {
		out.add(columns[i].Name, v)
	}
	return r.from, out
}

// stored returns the value of a table's column. Spark pads that of a CHAR(n) column when it reads it.
func (p *printer) stored(text string, f column.Field) value {
	v := value{text: text, typ: f.Type, origin: &origin{name: f.Name}}
	if p.PadChars {
		v.text = p.padTo(v, resolve.CharWidth(f))
	}
	return v
}

// padTo appends blanks to a string that is shorter than width.
func (p *printer) padTo(v value, width int) string {
	switch {
	case width == 0:
		return v.text
	case v.has(isRandom | hasSubquery):
		once := p.alias()
		return fmt.Sprintf("list_transform([%s], lambda %s: %s)[1]", v.text, once, p.padTo(value{text: once}, width))
	}
	return fmt.Sprintf("(%s || repeat(' ', %d - length(%[1]s)))", v.text, width)
}

var joinWords = map[plan.JoinKind]string{
	plan.InnerJoin: " INNER JOIN ", plan.LeftJoin: " LEFT JOIN ", plan.RightJoin: " RIGHT JOIN ",
	plan.FullJoin: " FULL JOIN ", plan.SemiJoin: " SEMI JOIN ", plan.AntiJoin: " ANTI JOIN ",
}

// join prints a join. DuckDB finds out by itself that a side is lateral.
func (s *scope) join(x *resolve.Join) relation {
	left := s.relation(x.Left)
	if g, ok := x.Right.(*resolve.Generator); ok && x.On == nil && x.Kind <= plan.LeftJoin {
		return s.attach(left, g, g.Outer || x.Kind == plan.LeftJoin)
	}
	if x.AsOf != nil && !x.AsOfRight {
		if at := s.expr(x.AsOf); !at.has(readsClock) {
			return s.temporalJoin(left, at, x)
		}
	}
	right := s.relation(x.Right)
	if x.AsOfRight && !s.expr(x.AsOf).has(readsClock) {
		s.invalid(x.AsOf.Syntax, "FOR SYSTEM_TIME AS OF needs a time of the left side of the join")
	}
	r := joinOn(left, x.Kind, right, filter(s.conjuncts(x.On)))
	s.count(x.Syntax, r.from[len(left.from):])
	s.include(&r, x.Merged...)
	return r
}

func joinOn(left relation, kind plan.JoinKind, right relation, on []string) relation {
	r := relation{from: left.from + joinWords[kind] + right.operand(), columns: left.columns, joined: true}
	switch {
	case on != nil:
		r.from += clause(" ON ", on, " AND ")
	case kind == plan.InnerJoin:
		r.from = left.from + " CROSS JOIN " + right.operand()
	default:
		r.from += " ON true"
	}
	if kind != plan.SemiJoin && kind != plan.AntiJoin {
		r.columns = slices.Concat(left.columns, right.columns)
	}
	return r
}
