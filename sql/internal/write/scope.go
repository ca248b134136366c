package write

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A scope is the binder of DuckDB's dialect: the tables that an expression of a statement sees.
type scope struct {
	d    *dml
	src  string // the text that the statement was parsed from
	from func() string
}

// bind returns an expression as DuckDB is to evaluate it, or the reason why it cannot. nil stays nil.
func (in *scope) bind(ctx context.Context, e syntax.Expr) (syntax.Expr, error) {
	all, err := in.bindAll(ctx, e)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// bindAll is bind for several expressions. Those that DuckDB accepts keep the meaning that they have in a SELECT.
// Only where it does not are Spark's operators and functions tried.
func (in *scope) bindAll(ctx context.Context, written ...syntax.Expr) ([]syntax.Expr, error) {
	if written[0] == nil {
		return written, nil
	}
	all := make([]syntax.Expr, len(written))
	var err error
	for i, e := range written {
		in.d.noteReads(e)
		if all[i], err = in.resolve(ctx, e); err != nil {
			return nil, err
		}
		in.d.noteReads(all[i])
	}
	if _, err = in.types(ctx, all...); err != nil {
		if err := in.unknownColumn(ctx, all); err != nil {
			return nil, err
		}
		calls := newCallRewriter(in)
		for i := range all {
			if all[i], err = calls.rewrite(ctx, all[i]); err != nil {
				return nil, err
			}
		}
		if _, err = in.types(ctx, all...); err != nil {
			return nil, in.ownSyntaxError(written, err)
		}
	}
	return all, nil
}

// ownSyntaxError replaces a syntax error of DuckDB's, which is about a query that the user did not write, by that of the
// parser for the expression.
func (in *scope) ownSyntaxError(written []syntax.Expr, err error) error {
	if e, ok := errors.AsType[*duckdb.Error](err); !ok || e.Type != duckdb.ErrorTypeParser {
		return err
	}
	for _, e := range written {
		if raw, ok := e.(*syntax.Raw); ok && raw.Err != nil {
			return raw.Err.In(in.src)
		}
	}
	return err
}

// unknownColumn returns a hint at the right name if the target is the only table and lacks a column that expressions name.
func (in *scope) unknownColumn(ctx context.Context, all []syntax.Expr) (err error) {
	if in.d.source != nil || in.d.others != nil {
		return nil
	}
	for _, e := range all {
		inner := innerSpans(e)
		outside(e, func(n syntax.Node) {
			c, ok := n.(*syntax.Column)
			if ok && err == nil && len(c.Name) == 1 && !inner.hold(c) && !in.d.target.has(c.Name[0].Name) && !in.accepts(ctx, c) {
				_, err = coldef.Find(in.d.schema.Fields, c.Name[0].Name)
			}
		})
	}
	return err
}

// selecting returns a query without rows for some expressions.
func (in *scope) selecting(ctx context.Context, all ...syntax.Expr) (duck.Query, error) {
	items := make([]string, len(all))
	for i, e := range all {
		items[i] = fmt.Sprintf(`%s AS "weir: %d"`, sqltext.Print(e), i)
	}
	return in.d.probe(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE false", strings.Join(items, ", "), in.from()))
}

// types returns DuckDB's types of some expressions.
func (in *scope) types(ctx context.Context, all ...syntax.Expr) ([]result.Column, error) {
	q, err := in.selecting(ctx, all...)
	if err != nil {
		return nil, err
	}
	r := &result.OneRow{}
	if err := in.d.w.db.Stream(ctx, q, r); err != nil {
		return nil, duck.WithoutLine(err)
	}
	if r.Values != nil {
		return nil, errors.New("an aggregate cannot stand in a condition or a value: put it into a subquery")
	}
	if len(r.Cols) != len(all) {
		return nil, errors.New("an expression stands for several columns: write one value for each")
	}
	return r.Cols, nil
}

// typeOf returns the type that a table would give an expression, or nil if DuckDB refuses it.
func (in *scope) typeOf(ctx context.Context, c syntax.Expr) *column.Type {
	if _, of := in.d.targetColumn(c); of != nil {
		return of
	}
	q, err := in.selecting(ctx, c)
	if err != nil {
		return nil
	}
	fields, err := in.d.w.db.FieldsOf(ctx, q)
	if err != nil {
		return nil
	}
	return fields[0].Type
}

func (in *scope) accepts(ctx context.Context, e syntax.Expr) bool {
	_, err := in.types(ctx, e)
	return err == nil
}

// resolve replaces what would mean something else in the query for the changes than in the statement.
func (in *scope) resolve(ctx context.Context, e syntax.Expr) (_ syntax.Expr, err error) {
	if other := respelled(e, in.src); other != nil && !in.accepts(ctx, e) {
		e = other
	}
	d, inner := in.d, innerSpans(e)
	e = syntax.Rewrite(e, func(n syntax.Node) syntax.Node {
		outer := !inner.hold(n)
		sees := func(r *relation, name string) bool {
			return r.named(name) && (outer || !d.aliases[strings.ToLower(name)])
		}
		switch n := n.(type) {
		case *syntax.Column:
			parts := n.Name.Parts()
			for _, r := range []*relation{d.target, d.source} {
				if len(parts) == 1 && sees(r, parts[0]) && !d.target.has(parts[0]) && !d.source.has(parts[0]) && outer {
					return wholeRow(r)
				}
			}
			if k := d.qualifier(parts); k > 0 && sees(d.target, d.target.alias) && (outer || k > 1 && d.target.named(parts[k-1])) {
				n.Name = slices.Concat(syntax.NewName(d.target.alias), n.Name[k:])
			}
			if len(parts) == 1 && !outer && !d.target.has(parts[0]) && (sees(d.target, parts[0]) || sees(d.source, parts[0])) {
				err = fmt.Errorf("a subquery cannot read the whole row %s: name its columns", parts[0])
			}
		case *syntax.Star:
			if outer || n.Table != nil && (sees(d.target, n.Table.String()) || sees(d.source, n.Table.String())) {
				err = fmt.Errorf("%s cannot stand in a condition or a value: name the columns", sqltext.Print(n))
			}
		case *syntax.Call:
			if outer && strings.EqualFold(n.Name.String(), "columns") {
				err = errors.New("COLUMNS cannot stand in a condition or a value: name the columns")
			}
		}
		if x, ok := n.(syntax.Expr); ok && outer {
			return in.typedList(ctx, in.d.fixedTime(sparkSpelling(x, d.f.Args), "timestamptz"))
		}
		return n
	})
	return e, err
}

// qualifier returns how many parts at the start of a column's name are the name of the target table, as in
// silver.orders.id. A column or an alias of that name comes first.
func (d *dml) qualifier(parts []string) int {
	others := map[string]bool{}
	for _, t := range d.others {
		addAliases(t, others)
	}
	if d.target.has(parts[0]) || d.source.has(parts[0]) || d.source.named(parts[0]) || others[strings.ToLower(parts[0])] {
		return 0
	}
	for k := 1; k < len(parts); k++ {
		if slices.EqualFunc(stmt.InLake(parts[:k]), d.path, strings.EqualFold) {
			return k
		}
	}
	return 0
}

// wholeRow returns a struct of the columns of a relation, which leaves out those for positions.
func wholeRow(r *relation) syntax.Expr {
	row := &syntax.Struct{}
	for _, name := range r.columns {
		row.Entries = append(row.Entries,
			&syntax.Entry{Key: sqltext.StringNode(name), Value: &syntax.Column{Name: syntax.NewName(r.alias, name)}})
	}
	return row
}

// fixedTime replaces the current time by the start of the statement, so that the choice of files and the choice of
// rows agree on it. instant is the dialect's type for a point in time.
func (d *dml) fixedTime(e syntax.Expr, instant string) syntax.Expr {
	var name string
	switch e := e.(type) {
	case *syntax.Call:
		if len(e.Args) == 0 {
			name = strings.ToLower(e.Name.String())
		}
	case *syntax.Column:
		if word := strings.ToLower(e.Name.String()); !e.Name[0].Quoted && strings.HasPrefix(word, "current_") {
			name = word
		}
	}
	now := sqltext.CastNode(sqltext.StringNode(d.w.session.Began().UTC().Format("2006-01-02 15:04:05.999999Z")), instant)
	switch name {
	case "now", "current_timestamp":
		return now
	case "today", "current_date":
		return sqltext.CastNode(now, "date")
	}
	return e
}

// typedList gives a list parameter in id IN :ids or id = ANY (:ids) the type of the value that it is compared with.
func (in *scope) typedList(ctx context.Context, e syntax.Expr) syntax.Expr {
	var compare syntax.Binary
	var list syntax.Quantified
	switch e := e.(type) {
	case *syntax.In:
		compare, list = syntax.Binary{Op: "=", Left: e.X}, syntax.Quantified{Quantifier: "ANY", X: e.Value}
		if len(e.List) == 1 {
			list.X = e.List[0]
		}
		if e.Not {
			compare.Op, list.Quantifier = "<>", "ALL"
		}
	case *syntax.Binary:
		if q, ok := e.Right.(*syntax.Quantified); ok {
			compare, list = *e, *q
		}
	}
	p, ok := list.X.(*syntax.Param)
	if !ok || !stmt.Bracketed(in.d.f.Args[p.Name]) && !stmt.IsList(in.d.f.Args[p.Name]) {
		return e
	}
	of := "varchar"
	if l, ok := in.d.f.Args[p.Name].(stmt.List); ok && !strings.EqualFold(l.Of, of) {
		of = l.Of
	} else if left, err := newCallRewriter(in).rewrite(ctx, compare.Left); err == nil {
		if types, err := in.types(ctx, left); err == nil {
			of = types[0].Type
		}
	}
	list.X, compare.Right = sqltext.CastNode(p, of+"[]"), &list
	return &compare
}

// spans are parts of a statement's text.
type spans []syntax.Span

// innerSpans returns the subqueries and lambdas in an expression. They see names that it does not.
func innerSpans(e syntax.Expr) (inner spans) {
	syntax.Walk(e, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query:
			inner = append(inner, n.Span)
			return false
		case *syntax.Lambda:
			inner = append(inner, n.Span)
		case *syntax.Binary:
			if _, path := n.Right.(*syntax.Literal); n.Op == "->" && !path {
				inner = append(inner, n.Span)
			}
		}
		return true
	})
	return inner
}

// hold tells whether a node was written within one of the spans.
func (all spans) hold(n syntax.Node) bool {
	at := n.Pos()
	return at != syntax.Span{} && slices.ContainsFunc(all, func(s syntax.Span) bool { return s.From <= at.From && at.To <= s.To })
}

// outside visits the nodes of an expression that are in no subquery.
func outside(e syntax.Expr, visit func(syntax.Node)) {
	syntax.Walk(e, func(n syntax.Node) bool {
		_, inner := n.(*syntax.Query)
		visit(n)
		return !inner
	})
}
