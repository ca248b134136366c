package streaming

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The codes of the binder's errors, beside those of packages syntax and expr.
const (
	UnknownTable syntax.Code = "unknown_table"
	Ambiguous    syntax.Code = "ambiguous"
	Invalid      syntax.Code = "invalid" // the statement has no meaning, in batch either
)

// MaxNodes bounds the size of the logical plan of a file.
const MaxNodes = 20_000

// A binder turns queries into logical nodes. Its methods stop at the first mistake by a panic, which try recovers.
type binder struct {
	dialect dialect.Dialect
	session dialect.Settings
	// functions are those that users have declared.
	functions expr.Functions
	// table returns the table or view of a name that is no common table expression, or nil.
	table func(t *syntax.TableName) *relation
	// asOf, unless it is nil, returns the rows of a table as a temporal join or a lookup join reads them.
	asOf func(at syntax.Node, rows *plan.Node, lookup bool) *plan.Node
	// output is the query whose rows leave the job one by one, so that their order can be seen.
	output syntax.Span

	ctes  []cte // innermost last
	nodes int
}

// A cte is a common table expression.
type cte struct {
	name string
	relation
}

// A relation is a node with the names by which a query knows its columns.
type relation struct {
	node    *plan.Node
	columns []namedColumn
}

// A namedColumn is a column as a query sees it.
type namedColumn struct {
	table []string // the qualifier, of which the last parts suffice
	name  string
	field string // the column of the node

	qualified bool // only a qualified name or star finds it, as after USING
	untyped   bool // it is the literal NULL, which the node holds as a string
}

// relationOf returns a relation with the columns of a node under their own names.
func relationOf(n *plan.Node) *relation {
	r := &relation{node: n}
	for _, name := range n.Names() {
		r.columns = append(r.columns, namedColumn{name: name, field: name})
	}
	return r
}

func (r *relation) fields() []string {
	fields := make([]string, len(r.columns))
	for i, c := range r.columns {
		fields[i] = c.field
	}
	return fields
}

func (r *relation) typeOfField(field string) *column.Type {
	return r.node.Schema.Fields[r.node.Schema.Index(field)].Type
}

// A mistake is what the binder panics with.
type mistake struct{ *syntax.Error }

// try runs f, and returns the mistake at which it stopped.
func (b *binder) try(f func()) (err *syntax.Error) {
	ctes := b.ctes
	defer func() {
		if p := recover(); p != nil {
			m, ok := p.(mistake)
			if !ok {
				panic(p)
			}
			b.ctes, err = ctes, m.Error
		}
	}()
	f()
	return nil
}

func (b *binder) fail(at syntax.Node, code syntax.Code, format string, args ...any) {
	panic(mistake{&syntax.Error{Code: code, Pos: at.Pos().From, Message: fmt.Sprintf(format, args...)}})
}

// refuse stops at valid SQL that cannot run in a streaming job.
func (b *binder) refuse(at syntax.Node, format string, args ...any) {
	b.fail(at, expr.Unsupported, format, args...)
}

// check stops at an error. One without a position gets that of a node.
func (b *binder) check(at syntax.Node, err error) {
	if err == nil {
		return
	}
	located, ok := errors.AsType[*syntax.Error](err)
	switch {
	case !ok:
		b.fail(at, Invalid, "%s", strings.TrimPrefix(err.Error(), "deltalake: "))
	case located.Pos == 0:
		located.Pos = at.Pos().From
	}
	panic(mistake{located})
}

// add returns a new node.
func (b *binder) add(at syntax.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	if b.nodes++; b.nodes > MaxNodes {
		b.fail(at, syntax.TooDeep, "the plan has more than %d nodes: split the file into several jobs", MaxNodes)
	}
	n, err := plan.New(at.Pos().From, op, inputs...)
	b.check(at, err)
	return n
}

func (b *binder) bound() dialect.Scope {
	return dialect.Scope{Dialect: b.dialect, Settings: b.session, Functions: b.functions}
}

// scalar binds an expression whose names are those of the columns of a schema.
func (b *binder) scalar(x syntax.Expr, in *column.Schema) *expr.Expr {
	e, err := b.bound().Expr(x, in)
	b.check(x, err)
	return e
}

// typeOf returns the type of an expression. That of the literal NULL is void.
func (b *binder) typeOf(at syntax.Node, e *expr.Expr, in *column.Schema) *column.Type {
	program, err := plan.Compile(e, in)
	b.check(at, err)
	if program.Type() == nil {
		b.fail(at, Invalid, "the values of %s have no common type: cast them", e.Format())
	}
	return program.Type()
}

// extend adds the values of expressions to the node of a relation, unless they are columns already. It returns the
// names of their columns.
func (b *binder) extend(at syntax.Node, r *relation, values ...*expr.Expr) []string {
	names, taken, known := make([]string, len(values)), r.node.Names(), map[string]string{}
	var added []plan.Column
	for i, e := range values {
		if b.typeOf(at, e, r.node.Schema).IsVoid() {
			e = plan.Null(column.Of(column.KindString))
		}
		text := e.Format()
		switch {
		case e.Op == "col" && len(e.Name) == 1:
			names[i] = e.Name[0]
		case known[text] != "" && !e.Volatile():
			names[i] = known[text]
		default:
			names[i] = plan.NewName(text, taken)
			known[text], taken = names[i], append(taken, names[i])
			added = append(added, plan.Column{Name: names[i], Value: plan.Formatted(e)})
		}
	}
	if added != nil {
		r.node = b.add(at, plan.Pick(r.node.Names(), added...), r.node)
	}
	return names
}

// pick returns a node with only the named columns, each once.
func (b *binder) pick(at syntax.Node, n *plan.Node, fields []string) *plan.Node {
	if fields = unique(fields); slices.Equal(fields, n.Names()) {
		return n
	}
	return b.add(at, plan.Pick(fields), n)
}

// distinct returns a node with one row for each combination of values in the named columns.
func (b *binder) distinct(at syntax.Node, n *plan.Node, fields []string) *plan.Node {
	return b.add(at, plan.Aggregate{Keys: unique(fields)}, n)
}

// apart returns a node with the rows of n, none of whose columns has a name that is taken, and a function that gives
// the new name of each.
func (b *binder) apart(at syntax.Node, n *plan.Node, taken []string) (*plan.Node, func(string) string) {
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
func (b *binder) result(at syntax.Node, r *relation) *plan.Node {
	var p plan.Project
	for _, c := range r.columns {
		if p.Value(c.name) != nil {
			b.fail(at, syntax.Duplicate, "the result has two columns named %s: give one another name with AS", c.name)
		}
		p.Columns = append(p.Columns, plan.Column{Name: c.name, Value: plan.Col(c.field)})
	}
	return b.add(at, p, r.node)
}

// cast returns the column of a relation as a value of type t.
func (b *binder) cast(at syntax.Node, r *relation, c namedColumn, t *column.Type) *expr.Expr {
	if c.untyped {
		return plan.Null(t)
	}
	e, err := b.dialect.Convert(at, plan.Col(c.field), r.typeOfField(c.field), t)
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

// fieldRef returns the syntax that reads a column of a node, and fields within it, in place of another expression.
func fieldRef(at syntax.Node, field string, within ...syntax.Ident) syntax.Expr {
	return &syntax.Column{Span: at.Pos(), Name: append(syntax.NewName(field), within...)}
}
