package streaming

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// MaxNodes bounds the size of the logical plan of a file.
const MaxNodes = 20_000

// A builder makes logical nodes. Its methods stop at the first mistake by a panic, which try recovers.
type builder struct {
	advise    func(at syntax.Node, text string) // may be nil
	scope     dialect.Scope
	routines  udf.Routines
	parameter func(name string) syntax.Expr // may be nil
	// table returns the table or view of a name, or nil.
	table func(t *syntax.TableName) *relation
	// asOf, unless it is nil, returns the rows of a table as a temporal join or a lookup join reads them.
	asOf func(at syntax.Node, rows *plan.Node, lookup bool) *plan.Node
	// addWatermark, unless it is nil, returns some rows with a column as their event time.
	addWatermark func(w *syntax.Watermarked, rows *plan.Node, field string) *plan.Node
	// output is the query whose rows leave the job one by one, so that their order can be seen.
	output syntax.Span

	ctes  map[*resolve.CTE]*block // those of the current query that read no outer column
	nodes int
}

var boolean, text = column.Of(column.KindBoolean), column.Of(column.KindString)

// A relation is a table, a view or the result of a query.
type relation struct {
	node    *plan.Node
	columns []namedColumn
	onRead  func() // is called for each use in a plan; may be nil
}

// A namedColumn is a column of a relation.
type namedColumn struct {
	name    string
	field   string // the column of the node
	untyped bool   // it is the literal NULL, which the node holds as a string
}

// relationOf returns a relation with the columns of a node under their own names.
func relationOf(n *plan.Node) *relation {
	r := &relation{node: n}
	for _, name := range n.Names() {
		r.columns = append(r.columns, namedColumn{name: name, field: name})
	}
	return r
}

func fieldType(n *plan.Node, field string) *column.Type {
	return n.Schema.Fields[n.Schema.Index(field)].Type
}

// A mistake is what the builder panics with.
type mistake struct{ *syntax.Error }

// try runs f, and returns the mistake at which it stopped.
func (b *builder) try(f func()) (err *syntax.Error) {
	defer func() {
		if p := recover(); p != nil {
			m, ok := p.(mistake)
			if !ok {
				panic(p)
			}
			err = m.Error
		}
	}()
	f()
	return nil
}

func (b *builder) fail(at syntax.Node, code syntax.Code, format string, args ...any) {
	panic(mistake{&syntax.Error{Code: code, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}})
}

// cannotStream stops at a query that batch SQL answers. The message says why a stream cannot.
func (b *builder) cannotStream(at syntax.Node, format string, args ...any) {
	b.fail(at, optimize.NotStreamable, format, args...)
}

// refuse stops at a statement or a clause that jobs do not have.
func (b *builder) refuse(at syntax.Node, format string, args ...any) {
	b.fail(at, expr.Unsupported, format, args...)
}

// check stops at an error. One without a position gets that of a node.
func (b *builder) check(at syntax.Node, err error) {
	if err == nil {
		return
	}
	located, ok := errors.AsType[*syntax.Error](err)
	switch {
	case !ok:
		b.fail(at, resolve.Invalid, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	case located.Pos == 0:
		located.Pos = at.Pos().From
	}
	panic(mistake{located})
}

// add returns a new node.
func (b *builder) add(at syntax.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	if b.nodes++; b.nodes > MaxNodes {
		b.fail(at, syntax.TooDeep, "the plan has more than %d nodes: split the file into several jobs", MaxNodes)
	}
	n, err := plan.New(at.Pos().From, op, inputs...)
	b.check(at, err)
	return n
}

// declaredTypes returns what tells apart expressions that have the same text, such as n + 1 and n + 1L.
func (b *builder) declaredTypes(all ...*expr.Expr) string {
	var types []*column.Type
	var visit func(t expr.Tree)
	visit = func(t expr.Tree) {
		types = append(types, cmp.Or(t.Type, column.VoidType()))
		for _, arg := range t.Args {
			visit(arg)
		}
	}
	for _, e := range all {
		visit(e.Tree())
	}
	return fmt.Sprint(types)
}

// formula returns an expression in Spark's SQL whose columns a, b and so on stand for some columns of a node.
func (b *builder) formula(at syntax.Node, sql string, n *plan.Node, fields ...string) *expr.Expr {
	x, err := syntax.ParseExpr(sql, syntax.Spark)
	b.check(at, err)
	in := new(column.Schema)
	for i, field := range fields {
		in.Fields = append(in.Fields, column.Col(string(rune('a'+i)), fieldType(n, field)))
	}
	e, err := dialect.Scope{Dialect: dialect.Spark}.Expr(x, in)
	b.check(at, err)
	return plan.Substitute(e, func(name string) *expr.Expr { return plan.Col(fields[in.Index(name)]) })
}

// typeOf returns the type of an expression. That of the literal NULL is void.
func (b *builder) typeOf(at syntax.Node, e *expr.Expr, in *column.Schema) *column.Type {
	program, err := plan.Compile(e, in)
	b.check(at, err)
	if program.Type() == nil {
		b.fail(at, resolve.Invalid, "the values of %s have no common type: cast them", e.Format())
	}
	return program.Type()
}

// oneRow returns the input of a SELECT without FROM.
func (b *builder) oneRow(at syntax.Node) *plan.Node {
	columns := []column.Field{column.Col("row", boolean)}
	return b.add(at, plan.Values{Columns: columns, Rows: [][]*expr.Expr{{plan.Bool(true)}}})
}

// pick returns a node with only the named columns, each once.
func (b *builder) pick(at syntax.Node, n *plan.Node, fields []string) *plan.Node {
	if fields = unique(fields); slices.Equal(fields, n.Names()) {
		return n
	}
	return b.add(at, plan.Pick(fields), n)
}

// distinct returns a node with one row for each combination of values in the named columns.
func (b *builder) distinct(at syntax.Node, n *plan.Node, fields []string) *plan.Node {
	return b.add(at, plan.Aggregate{Keys: unique(fields)}, n)
}

// apart returns a node with the rows of n, none of whose columns has a name that is taken, and a function that gives
// the new name of each.
func (b *builder) apart(at syntax.Node, n *plan.Node, taken []string) (*plan.Node, func(string) string) {
	renamed, all := map[string]string{}, slices.Concat(taken, n.Names())
	var p plan.Project
	for _, name := range n.Names() {
		now := name
		if column.ContainsFold(taken, name) {
			base, _, _ := strings.Cut(name, "#")
			now = plan.NewName(base, all)
			all = append(all, now)
		}
		renamed[name] = now
		p.Columns = append(p.Columns, plan.Column{Name: now, Value: plan.Col(name)})
	}
	if len(all) > len(taken)+len(p.Columns) {
		n = b.add(at, p, n)
	}
	return n, func(name string) string { return renamed[name] }
}

// result returns a node whose columns are exactly those of a relation, under their names.
func (b *builder) result(at syntax.Node, r *relation) *plan.Node {
	var p plan.Project
	for _, c := range r.columns {
		if p.Value(c.name) != nil {
			b.fail(at, syntax.Duplicate, "the result has two columns named %s: give one another name with AS", c.name)
		}
		p.Columns = append(p.Columns, plan.Column{Name: c.name, Value: plan.Col(c.field)})
	}
	return b.add(at, p, r.node)
}

// cast returns a column of a node as a value of type t. As in Spark, a value that does not fit the column
// that stores it is an error in both modes.
func (b *builder) cast(at syntax.Node, n *plan.Node, c namedColumn, t *column.Type) *expr.Expr {
	if c.untyped {
		return plan.Null(t)
	}
	scope := b.scope
	scope.NonANSI = false
	e, err := scope.Convert(at, plan.Col(c.field), fieldType(n, c.field), t)
	b.check(at, err)
	return e
}

// unique returns the names without repetitions, in their order.
func unique(names []string) []string {
	var all []string
	seen := map[string]bool{}
	for _, name := range names {
		if !seen[name] {
			seen[name], all = true, append(all, name)
		}
	}
	return all
}

// mapped returns the result of f for each element, or nil if there are none.
func mapped[T, U any](all []T, f func(T) U) (results []U) {
	for _, x := range all {
		results = append(results, f(x))
	}
	return results
}
