package write

import (
	"context"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// sparkLanguage is the language of the statements in Spark's dialect.
type sparkLanguage struct{ w *Writer }

func (l sparkLanguage) query(
	ctx context.Context, f *stmt.Fragment, with *syntax.With, q *syntax.Query,
) (*duck.Selection, error) {
	if with != nil {
		q = &syntax.Query{Span: q.Span, With: with, Body: q}
	}
	return l.w.session.SelectSpark(ctx, f, q, l.w.session.SparkOptions(ctx, f))
}

func (l sparkLanguage) store(value string, from, to deltalake.Field, m ducksql.Matching) (string, error) {
	return l.w.printer.Store(value, from, to, m)
}

func (sparkLanguage) binder(d *dml, sees ...*relation) binder { return &sparkBinder{d, sees} }

type sparkBinder struct {
	d    *dml
	sees []*relation
}

func (b *sparkBinder) options(ctx context.Context) ducksql.Options {
	o := b.d.w.session.SparkOptions(ctx, b.d.f)
	for _, r := range b.sees {
		o.Rows = append(o.Rows, ducksql.Row{Name: r.name, Columns: r.fields,
			SQL: func(column string) string { return sqltext.Ident(r.alias) + "." + sqltext.Ident(column) }})
	}
	return o
}

func (b *sparkBinder) bind(ctx context.Context, condition syntax.Expr) (syntax.Expr, error) {
	if condition == nil {
		return nil, nil
	}
	p := b.d.w.printer
	text, err := p.Texts.Condition(b.standalone(condition), b.options(ctx))
	if err := p.Register(err); err != nil {
		return nil, b.d.f.LocatedOnce(err)
	}
	return b.tree(text), nil
}

func (b *sparkBinder) values(ctx context.Context, all []ducksql.Assignment) (values []syntax.Expr, err error) {
	for _, a := range all {
		a.Value = b.standalone(a.Value)
		text, err := b.d.w.printer.Assign(a, b.options(ctx))
		if _, constant := a.Value.(*syntax.Literal); err == nil && constant && b.d.source == nil { // it must fit even if no row gets it
			err = b.d.w.db.Stream(ctx, duck.Query{Text: "SELECT " + text}, &result.Shape{})
		}
		if err != nil {
			return nil, b.d.f.LocatedOnce(err)
		}
		values = append(values, b.tree(text))
	}
	return values, nil
}

// standalone gives the subqueries of an expression the statement's WITH, and replaces the current time by the start of
// the statement, so that the choice of files and the choice of rows agree on it.
func (b *sparkBinder) standalone(x syntax.Expr) syntax.Expr {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Query:
			if b.d.with != nil {
				return &syntax.Query{Span: n.Span, With: b.d.with, Body: n}
			}
		case syntax.Expr:
			if fixed := b.d.fixedTime(n, "timestamp"); fixed != n {
				return fixed
			}
		}
		return nil
	})
}

// tree returns a printed expression in the form from which a dml learns the columns and files that it must read.
func (b *sparkBinder) tree(text string) syntax.Expr {
	x, err := syntax.ParseExpr(text, syntax.DuckDB)
	if err != nil {
		x = &syntax.Raw{Text: text}
	}
	b.d.noteReads(x)
	return x
}
