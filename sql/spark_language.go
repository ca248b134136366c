package sql

import (
	"context"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// This file makes a translator the language of the statements that write in Spark's dialect.

func (t *translator) query(ctx context.Context, f *fragment, with *syntax.With, q *syntax.Query) (*selection, error) {
	if with != nil {
		q = &syntax.Query{Span: q.Span, With: with, Body: q}
	}
	return t.selection(ctx, f, q, t.options(ctx, f))
}

func (t *translator) store(value string, from, to deltalake.Field, m ducksql.Matching) (string, error) {
	return t.s.printer.store(value, from, to, m)
}

func (t *translator) binder(d *dml, sees ...*relation) binder { return &sparkBinder{t, d, sees} }

type sparkBinder struct {
	t    *translator
	d    *dml
	sees []*relation
}

func (b *sparkBinder) options(ctx context.Context) ducksql.Options {
	o := b.t.options(ctx, b.d.f)
	for _, r := range b.sees {
		o.Rows = append(o.Rows, ducksql.Row{Name: r.name, Columns: r.fields, SQL: func(column string) string { return ident(r.alias) + "." + ident(column) }})
	}
	return o
}

func (b *sparkBinder) bind(ctx context.Context, condition syntax.Expr) (syntax.Expr, error) {
	if condition == nil {
		return nil, nil
	}
	p := b.t.s.printer
	text, err := p.texts.Condition(b.standalone(condition), b.options(ctx))
	if err := p.registered(err); err != nil {
		return nil, b.d.f.locatedOnce(err)
	}
	return b.tree(text), nil
}

func (b *sparkBinder) values(ctx context.Context, all []ducksql.Assignment) (values []syntax.Expr, err error) {
	for _, a := range all {
		a.Value = b.standalone(a.Value)
		text, err := b.t.s.printer.assign(a, b.options(ctx))
		if _, constant := a.Value.(*syntax.Literal); err == nil && constant && b.d.source == nil { // it must fit even if no row gets it
			err = b.t.s.answer(ctx, query{text: "SELECT " + text}, &shape{})
		}
		if err != nil {
			return nil, b.d.f.locatedOnce(err)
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

// checkSpark refuses the forms of a statement that only DuckDB's dialect has.
func checkSpark(f *fragment, statement syntax.Statement) error {
	var others []syntax.Table
	switch n := statement.(type) {
	case *syntax.Update:
		others = n.From
	case *syntax.Delete:
		others = n.Using
	case *syntax.Merge:
		complete := map[syntax.Match]bool{}
		for _, c := range n.Clauses {
			if complete[c.Match] {
				return f.errorAt(c.Span, "an earlier WHEN %s has no condition, so this one would never apply: give that one a condition", c.Match)
			}
			complete[c.Match] = c.If == nil
		}
	}
	if others != nil {
		return f.errorAt(others[0].Pos(), "Spark's %s joins no other tables: use MERGE or a subquery", f.verb)
	}
	return nil
}
