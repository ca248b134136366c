package streaming

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// query binds a query that reads no column of another.
func (b *binder) query(q *syntax.Query) *relation { return b.queryIn(q, nil) }

// queryIn binds a query that may not read the columns of outer, which only improves the message if it does.
func (b *binder) queryIn(q *syntax.Query, outer *block) *relation {
	defer b.with(q, outer)()
	return b.open(q, outer).finish(nil)
}

// with binds the common table expressions of a query, and returns the function that ends their scope.
func (b *binder) with(q *syntax.Query, outer *block) (end func()) {
	before := b.ctes
	end = func() { b.ctes = before }
	if q.With == nil {
		return end
	}
	if q.With.Recursive {
		b.refuse(q.With, "WITH RECURSIVE cannot run incrementally: join a fixed number of levels, or give the view a full refresh")
	}
	for _, c := range q.With.CTEs {
		if slices.ContainsFunc(b.ctes[len(before):], func(other cte) bool { return strings.EqualFold(other.name, c.Name.Name) }) {
			b.fail(c, syntax.Duplicate, "WITH defines %s twice: rename one", c.Name.Name)
		}
		r := b.aliased(c, b.queryIn(c.Query, outer), syntax.Alias{Name: c.Name, Columns: c.Columns})
		b.ctes = append(slices.Clip(b.ctes), cte{c.Name.Name, *r})
	}
	return end
}

// open binds the FROM clause of a query. Any body other than a SELECT is read as SELECT * FROM (body).
func (b *binder) open(q *syntax.Query, outer *block) *block {
	s := &block{binder: b, query: q, outer: outer}
	if body, ok := q.Body.(*syntax.Select); ok {
		s.Select, s.relation = body, *b.from(body, outer)
	} else {
		s.Select = &syntax.Select{Span: q.Span, Items: []*syntax.SelectItem{{Span: q.Span, X: &syntax.Star{Span: q.Span}}}}
		s.relation = *b.body(q.Body, outer)
	}
	s.expandItems()
	return s
}

func (b *binder) body(x syntax.QueryBody, outer *block) *relation {
	switch x := x.(type) {
	case *syntax.Query:
		return b.queryIn(x, outer)
	case *syntax.Select:
		return b.queryIn(&syntax.Query{Span: x.Span, Body: x}, outer)
	case *syntax.Values:
		return b.values(x, outer)
	case *syntax.SetOp:
		return b.setOperation(x, outer)
	default:
		b.refuse(x, "%.60s is not supported as a query", syntax.Print(x, syntax.Spark))
		return nil
	}
}

// oneRow returns the input of a SELECT without FROM.
func (b *binder) oneRow(at syntax.Node) *plan.Node {
	return b.add(at, plan.Values{Columns: []column.Field{column.Col("row", boolean)}, Rows: [][]*expr.Expr{{plan.Bool(true)}}})
}

var boolean, text = column.Of(column.KindBoolean), column.Of(column.KindString)

func (b *binder) values(x *syntax.Values, outer *block) *relation {
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: relation{node: b.oneRow(x)}}
	none := s.node
	var op plan.Values
	types := slices.Repeat([]*column.Type{column.VoidType()}, len(x.Rows[0].Items))
	for _, row := range x.Rows {
		if len(row.Items) != len(types) {
			b.fail(row, Invalid, "this row has %d values, and the first has %d", len(row.Items), len(types))
		}
		values := make([]*expr.Expr, len(types))
		for i, item := range row.Items {
			if values[i] = s.expr(item); s.node != none || values[i].Volatile() {
				b.refuse(item, "VALUES takes only constants: use SELECT with UNION ALL")
			}
			types[i] = b.commonType(item, types[i], b.typeOf(item, values[i], none.Schema))
		}
		op.Rows = append(op.Rows, values)
	}
	r := new(relation)
	for i, t := range types {
		c := namedColumn{name: fmt.Sprint("col", i+1), field: fmt.Sprint("col", i+1), untyped: t.IsVoid()}
		if c.untyped {
			t = text
		}
		op.Columns, r.columns = append(op.Columns, column.Col(c.field, t)), append(r.columns, c)
	}
	r.node = b.add(x, op)
	return r
}

// commonType returns the type of a column that holds values of two types.
func (b *binder) commonType(at syntax.Node, x, y *column.Type) *column.Type {
	t := b.dialect.CommonType(x, y)
	if t == nil {
		b.fail(at, Invalid, "one column has values of type %s and of type %s: cast one of them", x, y)
	}
	return t
}

// count returns the number of LIMIT or OFFSET.
func (b *binder) count(x syntax.Expr) int {
	program, err := plan.Compile(b.scalar(x, new(column.Schema)), new(column.Schema))
	b.check(x, err)
	n, err := program.Value()
	b.check(x, err)
	if n.Kind != column.IntScalar || n.Int < 0 || n.Int > math.MaxInt32 {
		b.fail(x, Invalid, "a number of rows must be a whole number from 0 to %d", math.MaxInt32)
	}
	return int(n.Int)
}
