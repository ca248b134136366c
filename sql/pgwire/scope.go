package pgwire

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// A scope has the tables that an expression sees, as SQL. Either with or from is set, or neither.
type scope struct {
	outer *scope
	with  string
	from  string
	of    *syntax.Select // nil for other statements and clauses
}

func listSQL[N syntax.Node](e *editor, nodes []N) string {
	texts := make([]string, len(nodes))
	for i, n := range nodes {
		texts[i] = e.sql(n)
	}
	return strings.Join(texts, ", ")
}

// enterWith rewrites common table expressions, and adds them to the scope.
func (w *exprRewriter) enterWith(with *syntax.With) {
	outer := w.scope
	for i, cte := range with.CTEs {
		if with.Recursive {
			w.scope = &scope{outer: outer, with: w.sql(with)}
		}
		w.visit(cte, with)
		w.scope = &scope{outer: outer, with: "WITH " + listSQL(w.editor, with.CTEs[:i+1])}
	}
	w.scope = &scope{outer: outer, with: w.sql(with)}
}

// enter adds the tables of a node to the scope.
func (w *exprRewriter) enter(n syntax.Node) {
	target := func(name syntax.Name, alias syntax.Ident, others ...syntax.Table) {
		from := w.src[name[0].From:name[len(name)-1].To] + " " + alias.Of(w.src)
		if len(others) > 0 {
			from += ", " + listSQL(w.editor, others)
		}
		w.scope = &scope{outer: w.scope, from: from}
	}
	switch n := n.(type) {
	case *syntax.Select:
		w.scope = &scope{outer: w.scope, from: listSQL(w.editor, n.From), of: n}
	case *syntax.Join:
		w.scope = &scope{outer: w.scope, from: w.sql(n.Left) + ", " + w.sql(n.Right)}
	case *syntax.Update:
		target(n.Table, n.Alias, n.From...)
	case *syntax.Delete:
		target(n.Table, n.Alias, n.Using...)
	case *syntax.Merge:
		target(n.Table, n.Alias, n.Source)
	}
}

// selected returns the innermost SELECT, or an empty one.
func (w *exprRewriter) selected() *syntax.Select {
	if w.scope == nil || w.scope.of == nil {
		return &syntax.Select{}
	}
	return w.scope.of
}

// describe asks the session for the name and the type of an expression, which are empty if it cannot tell.
//
//	a in (SELECT .. FROM u) within FROM t  =>  SELECT q.* FROM t, LATERAL (SELECT a FROM u WHERE false) q WHERE false
func (w *exprRewriter) describe(value string) sql.Column {
	s, from := w.scope, ""
	if s != nil && s.from != "" {
		s, from = s.outer, " FROM "+s.from+" WHERE false"
	}
	of, groups, windows := w.selected(), "", ""
	if of.GroupBy != nil {
		groups = " GROUP BY " + listSQL(w.editor, of.GroupBy)
	}
	if of.Windows != nil {
		windows = " WINDOW " + listSQL(w.editor, of.Windows)
	}
	queries := []string{"SELECT " + value + from + windows}
	if of.Items != nil { // the value may need the groups, or the alias of an item
		queries = append(queries, "SELECT "+listSQL(w.editor, of.Items)+", "+value+from+groups+windows)
	}
	for _, query := range queries {
		text, args := request{text: s.around(query), params: w.params, grammar: syntax.DuckDB}.bound()
		if cols, err := w.c.sql.Describe(w.ctx, text, args); err == nil && len(cols) > 0 {
			return cols[len(cols)-1]
		}
	}
	return sql.Column{}
}

// around returns a query with the columns of another, which may refer to the scope.
func (s *scope) around(query string) string {
	for ; s != nil; s = s.outer {
		switch {
		case s.with != "":
			query = s.with + " SELECT * FROM (" + query + ")"
		case s.from != "":
			query = `SELECT "weir: q".* FROM ` + s.from + ", LATERAL (" + query + `) AS "weir: q" WHERE false`
		}
	}
	return query
}

// typeNames are DuckDB's names for the types that casts commonly have.
var typeNames = map[string]string{
	"smallint": "SMALLINT", "int2": "SMALLINT", "int": "INTEGER", "integer": "INTEGER", "int4": "INTEGER",
	"bigint": "BIGINT", "int8": "BIGINT", "float8": "DOUBLE", "double precision": "DOUBLE", "double": "DOUBLE",
	"text": "VARCHAR", "varchar": "VARCHAR",
}

// evidentType returns the type of an expression as far as its text tells it.
func (w *exprRewriter) evidentType(x syntax.Expr) string {
	if of, ok := w.types[x]; ok {
		return of
	}
	switch x := x.(type) {
	case *syntax.Literal:
		_, err := strconv.ParseInt(x.Value, 10, 32)
		switch {
		case x.Kind == syntax.String:
			return "VARCHAR"
		case err == nil:
			return "INTEGER"
		case strings.Contains(x.Value, ".") && !strings.ContainsAny(x.Value, "eE_"):
			return decimalType(x.Value)
		}
	case *syntax.Param:
		if text, ok := w.constant(x); ok && w.param(x).oid == pgtype.NumericOID {
			return decimalType(text)
		}
		return paramCasts[w.param(x).oid].duck
	case *syntax.Cast:
		return typeNames[x.Type.Name]
	case *syntax.Binary:
		if x.Op == "||" && (w.evidentType(x.Left) == "VARCHAR" || w.evidentType(x.Right) == "VARCHAR") {
			return "VARCHAR"
		}
	}
	return ""
}

// typeOf returns DuckDB's type of an expression as it is now written, or "" if that is unknown.
func (w *exprRewriter) typeOf(x syntax.Expr) string {
	if _, asked := w.types[x]; !asked && w.evidentType(x) == "" {
		w.types[x] = w.describe(w.sql(x)).Type
	}
	return w.evidentType(x)
}

// integerDigits has the number of digits of each integer type. A HUGEINT is a numeric to clients.
var integerDigits = map[string]int{
	"TINYINT": 3, "SMALLINT": 5, "INTEGER": 10, "BIGINT": 19, "UTINYINT": 3, "USMALLINT": 5, "UINTEGER": 10,
}

func isInteger(of string) bool { return integerDigits[of] > 0 }

func isFloat(of string) bool { return of == "FLOAT" || of == "DOUBLE" }

func isList(of string) bool { return strings.HasSuffix(of, "]") }

// digitsOf returns the digits before and after the point of an integer or decimal type.
func digitsOf(of string) (whole, scale int, ok bool) {
	if of == "HUGEINT" {
		return maxDigits, 0, true
	}
	if _, err := fmt.Sscanf(of, "DECIMAL(%d,%d)", &whole, &scale); err == nil && !isList(of) {
		return whole - scale, scale, true
	}
	return integerDigits[of], 0, isInteger(of)
}

// mayBeNull is false where the statement or the statistics of its only table rule out a null.
func (w *exprRewriter) mayBeNull(x syntax.Expr) bool {
	if _, ok := w.constant(x); ok || w.excludesNull(w.selected().Where, x) {
		return false
	}
	switch x := x.(type) {
	case *syntax.Row:
		return slices.ContainsFunc(x.Items, w.mayBeNull)
	case *syntax.List:
		return false
	case *syntax.Param:
		return w.isNull(x)
	case *syntax.Cast:
		return x.Try || w.mayBeNull(x.X)
	case *syntax.Binary:
		return !strings.Contains("+-*/%||", x.Op) || w.mayBeNull(x.Left) || w.mayBeNull(x.Right)
	case *syntax.Call:
		if callOf(x, "coalesce", "sum", "min", "max", "avg") != nil && x.Filter == nil && x.Over == nil {
			return w.mayBeNull(x.Args[len(x.Args)-1])
		}
		return !slices.Contains([]string{"count", "row_number", "rank", "dense_rank"}, strings.ToLower(x.Name.String()))
	case *syntax.Column:
		table := w.onlyTable()
		return table == nil || w.stored || w.c.sql.MayHaveNulls(w.ctx, table, x.Name[len(x.Name)-1].Name)
	}
	return true
}

// onlyTable returns the name of the table whose newest rows are those of the innermost SELECT, or nil.
func (w *exprRewriter) onlyTable() []string {
	indirect := func(t syntax.Token) bool { return t.Is("with") || t.Is("rollup") || t.Is("cube") || t.Is("sets") }
	if from := w.selected().From; len(from) == 1 && !slices.ContainsFunc(w.toks, indirect) {
		if t, ok := from[0].(*syntax.TableName); ok && t.AsOf == nil && t.Alias.Columns == nil {
			return t.Name.Parts()
		}
	}
	return nil
}

// excludesNull reports whether a condition holds only where x is not null.
func (w *exprRewriter) excludesNull(condition, x syntax.Expr) bool {
	switch c := condition.(type) {
	case *syntax.Is:
		return c.Not && c.What == "NULL" && w.same(c.X, x)
	case *syntax.Binary:
		if c.Op == "AND" {
			return w.excludesNull(c.Left, x) || w.excludesNull(c.Right, x)
		}
		_, row := x.(*syntax.Row)
		return !row && slices.Contains(comparisons, c.Op) && w.same(c.Left, x)
	}
	return false
}

func (w *exprRewriter) same(a, b syntax.Expr) bool {
	return strings.EqualFold(syntax.Print(a, syntax.DuckDB), syntax.Print(b, syntax.DuckDB))
}

// keyOf returns the item of the select list that a key of ORDER BY or GROUP BY names, or else the key.
func (w *exprRewriter) keyOf(key syntax.Expr) syntax.Expr {
	name := strings.Trim(key.Pos().Of(w.src), `"`)
	for i, item := range w.selected().Items {
		if name == strconv.Itoa(i+1) || strings.EqualFold(name, item.Alias.Name) {
			return item.X
		}
	}
	return key
}
