package pgwire

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// An exprRewriter gives the casts of a statement in DuckDB's dialect PostgreSQL's meaning. It does the same for the
// operators unless the connection has chosen DuckDB's. differences.go has the rule for writes.
//
// It walks the syntax tree, operands first, and edits the tokens. What it writes is plain SQL of DuckDB's, so a view
// can store it.
type exprRewriter struct {
	*editor
	request
	ctx   context.Context
	c     *conn
	scope *scope
	err   error

	postgres  bool                   // operators get PostgreSQL's meaning
	undecided bool                   // the statement writes, and nobody has chosen a meaning
	stored    bool                   // it defines a view or a function, whose rows are not known yet
	written   *syntax.Query          // whose rows it writes, or nil
	wide      bool                   // rewrites may make decimals with numericScale places
	types     map[syntax.Expr]string // as far as they were needed
}

// withPostgresExpressions returns the text of a request with its expressions rewritten.
func (c *conn) withPostgresExpressions(ctx context.Context, r request) (string, error) {
	w := &exprRewriter{editor: newEditor(r.text, syntax.DuckDB), request: r, ctx: ctx, c: c}
	if w.insertsConstants() {
		return r.text, nil
	}
	chosen := c.settings.operators()
	w.postgres, w.types = chosen == postgresOperators || chosen == "" && !w.writes(), map[syntax.Expr]string{}
	w.undecided = chosen == "" && !w.postgres && !r.dry
	w.wide = w.postgres
	for i := range w.toks {
		w.wide = w.wide || w.castsTo(i, "numeric", "decimal")
	}
	w.statement(0)
	return w.String(), w.err
}

// writes reports whether a statement stores rows or a query, also in a temporary table, or within EXPLAIN ANALYZE.
func (w *exprRewriter) writes() bool {
	for i := range w.toks {
		startsStatement := i == 0 || w.is(i-1, ")", "analyze", "analyse")
		if startsStatement && w.is(i, "insert", "update", "delete", "merge", "create", "replace", "alter") &&
			!w.is(i+1, "(") { // SELECT * EXCLUDE (a) REPLACE (..)
			return true
		}
	}
	return false
}

// insertsConstants recognizes the statements of a load, which are long or many, without parsing them.
func (w *exprRewriter) insertsConstants() bool {
	for i, t := range w.toks {
		if t.Kind == syntax.SymbolToken && !w.is(i, "(", ")", ",", ".", "-", "::") || t.Kind == syntax.WordToken &&
			w.is(i, "select", "from", "float", "numeric", "decimal", "like", "ilike", "similar", "is", "in", "at") {
			return false
		}
	}
	return w.is(0, "insert")
}

// statement rewrites the statement that begins at a token. Rules of tables, such as constraints, are left alone.
func (w *exprRewriter) statement(first int) {
	from := w.at(first).From
	text := []byte(strings.Repeat(" ", from) + w.src[from:])
	for i := first; i < len(w.toks); i++ {
		if w.is(i, "*") && w.is(i-1, "~", "!~") { // the parser knows ~, but not ~*
			text[w.toks[i].From] = ' '
		}
	}
	statement, _ := syntax.Parse(string(text), syntax.DuckDB) // the session reports the error
	switch n := statement.(type) {
	case *syntax.CreateView, *syntax.AlterView, *syntax.CreateSQLFunction:
		w.stored = true
	case *syntax.Insert:
		w.written = n.Query
	case *syntax.Query:
		w.written = n
	}
	switch n := statement.(type) {
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge, *syntax.Explain:
		w.visit(n, nil)
	case *syntax.CreateSQLFunction:
		w.function(n)
	case *syntax.Raw:
		if w.is(first+1, "function") || w.is(first+1, "or") && w.is(first+3, "function") {
			w.macro(n)
		} else if !w.is(first, "create", "drop") { // an index, for example
			w.visit(n, nil)
		}
	case *syntax.CreateTable, *syntax.CreateView, *syntax.AlterView, *syntax.Describe:
		for _, child := range children(n) {
			if q, ok := child.(*syntax.Query); ok {
				w.written = q
				w.visit(q, n)
			}
		}
	case *syntax.Local:
		as := slices.IndexFunc(w.toks, func(t syntax.Token) bool { return t.Is("as") })
		if as > first && (n.Kind == "TABLE" || n.Kind == "VIEW") {
			w.statement(as + 1)
		} else if as > first && (n.Kind == "MACRO" || n.Kind == "FUNCTION") {
			w.macro(n)
		}
	}
}

// function rewrites the defaults and the body of an SQL function, which sees its parameters like the columns of a row.
func (w *exprRewriter) function(n *syntax.CreateSQLFunction) {
	var columns []string
	for _, p := range n.Parameters {
		if p.Default != nil {
			w.visit(p.Default, p)
		}
		columns = append(columns, "CAST(NULL AS "+w.sql(p.Type)+") AS "+p.Name.Of(w.src))
	}
	if columns != nil {
		w.scope = &scope{from: "(SELECT " + strings.Join(columns, ", ") + ") AS " + n.Name[len(n.Name)-1].Of(w.src)}
	}
	if n.Query != nil {
		w.visit(n.Query, n)
	} else {
		w.visit(n.Value, n)
	}
}

// macro handles the definition of a macro like other syntax that only DuckDB has. Its parameters have no types, on
// which PostgreSQL's meaning of an operator depends.
func (w *exprRewriter) macro(n syntax.Node) { w.visit(&syntax.Raw{Span: n.Pos()}, nil) }

func children(parent syntax.Node) (all []syntax.Node) {
	syntax.Walk(parent, func(n syntax.Node) bool {
		if n != parent {
			all = append(all, n)
		}
		return n == parent
	})
	return all
}

// visit rewrites a node. Its WITH and FROM come first, because the types of the other parts depend on them.
func (w *exprRewriter) visit(n, parent syntax.Node) {
	outer := w.scope
	defer func() { w.scope = outer }()
	var rest []syntax.Node
	around := outer
	for _, child := range children(n) {
		switch child := child.(type) {
		case *syntax.With:
			w.enterWith(child)
			around = w.scope
		case syntax.Table:
			w.visit(child, n)
			w.scope = &scope{outer: w.scope, from: w.sql(child)} // later tables may refer to this one
		default:
			rest = append(rest, child)
		}
	}
	w.scope = around
	w.enter(n)
	if item, ok := n.(*syntax.SelectItem); ok {
		defer w.keepName(item, w.sql(item.X))
	}
	for _, child := range rest {
		w.visit(child, n)
		if q, ok := n.(*syntax.Query); ok && child == q.Body {
			w.enter(child) // for ORDER BY
		}
	}
	w.array(n, parent)
	w.number(n, parent)
	if w.postgres || w.undecided {
		w.operator(n, parent)
	}
}

// keepName gives an item without an alias the name that it had before it was rewritten.
func (w *exprRewriter) keepName(item *syntax.SelectItem, before string) {
	_, star := item.X.(*syntax.Star)
	if item.Alias.Name != "" || star || w.sql(item.X) == before || strings.Contains(strings.ToLower(before), "columns(") {
		return
	}
	name := w.describe(before).Name
	if name == "" || len(w.params) > 0 { // the name of a parameter would depend on its value
		name = before
	}
	w.appendTo(item, " AS "+syntax.QuoteName(name, syntax.DuckDB))
}

// tokens returns the first and the last token of a node.
func (e *editor) tokens(n syntax.Node) (first, last int) {
	starts := func(t syntax.Token, at int) int { return t.From - at }
	first, _ = slices.BinarySearchFunc(e.toks, n.Pos().From, starts)
	last, _ = slices.BinarySearchFunc(e.toks, n.Pos().To, starts)
	return first, last - 1
}

// sql returns the present text of a node.
func (e *editor) sql(n syntax.Node) string {
	var b strings.Builder
	first, last := e.tokens(n)
	for i := first; i <= last; i++ {
		if i > first && e.out[i] != "" {
			b.WriteString(e.src[e.toks[i-1].To:e.toks[i].From])
		}
		b.WriteString(e.out[i])
	}
	return b.String()
}

// set replaces an expression. Nodes among the arguments stand for their present texts.
func (w *exprRewriter) set(x syntax.Expr, format string, args ...any) {
	texts := slices.Clone(args)
	for i, arg := range args {
		if n, ok := arg.(syntax.Node); ok {
			texts[i] = w.sql(n)
		}
	}
	first, last := w.tokens(x)
	w.replace(first, last, "("+fmt.Sprintf(format, texts...)+")")
	delete(w.types, x)
}

// convert casts an expression.
func (w *exprRewriter) convert(x syntax.Expr, to string) {
	w.set(x, "CAST(%s AS %s)", x, to)
	w.types[x] = to
}

func (e *editor) appendTo(n syntax.Node, text string) {
	_, last := e.tokens(n)
	e.out[last] += text
}

// constant returns the text of a literal, or of a parameter that is not null.
func (w *exprRewriter) constant(x syntax.Expr) (string, bool) {
	switch x := x.(type) {
	case *syntax.Literal:
		return x.Value, x.Kind != syntax.Null
	case *syntax.Param:
		text, ok := w.param(x).value.(string)
		return text, ok
	case *syntax.Unary:
		text, ok := w.constant(x.X)
		return "-" + text, ok && x.Op == "-" && !strings.HasPrefix(text, "-")
	case *syntax.Cast:
		text, ok := w.constant(x.X)
		to := typeNames[x.Type.Name]
		whole := isInteger(to) && strings.Trim(text, "-0123456789") == ""
		return text, ok && (whole || to == "VARCHAR" || isBareNumeric(x.Type))
	}
	return "", false
}

func (w *exprRewriter) param(p *syntax.Param) param {
	if n := position(syntax.Token{Kind: syntax.ParamToken, Text: p.Name}); n > 0 && n <= len(w.params) {
		return w.params[n-1]
	}
	return param{}
}

// isNull reports whether an expression is NULL, or a parameter that is null or has no value yet.
func (w *exprRewriter) isNull(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Literal:
		return x.Kind == syntax.Null
	case *syntax.Param:
		return w.param(x).value == nil
	case *syntax.Cast:
		return w.isNull(x.X)
	}
	return false
}

// callOf returns an expression if it is a call of one of some functions, with arguments.
func callOf(n syntax.Node, names ...string) *syntax.Call {
	if c, ok := n.(*syntax.Call); ok && len(c.Args) > 0 && slices.Contains(names, strings.ToLower(c.Name.String())) {
		return c
	}
	return nil
}
