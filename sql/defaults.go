package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// This file has the expressions that a table stores. Delta's log holds them in Spark's dialect.

// The keys of a column's metadata.
const (
	defaultKey   = "CURRENT_DEFAULT"
	generatedKey = "delta.generationExpression"
	identityKey  = "delta.identity.start"
)

const defaultsFeature = "allowColumnDefaults"

var errNoDefaults = errors.New("in Spark's dialect a column default needs its table feature: set the table property 'delta.feature." + defaultsFeature + "' = 'supported'")

// isComputed reports whether the table gives a column its values.
func isComputed(c deltalake.Field) bool {
	return c.Metadata[generatedKey] != nil || c.Metadata[identityKey] != nil
}

func hasDefault(c deltalake.Field) bool { return c.Metadata[defaultKey] != nil }

// isDefault reports whether a value is the word DEFAULT.
func isDefault(x syntax.Expr) bool {
	word, ok := x.(*syntax.Keyword)
	return ok && word.Word == "DEFAULT"
}

// defaultOf returns the default of a column in Spark's dialect, and as DuckDB's SQL.
func (p *sparkPrinter) defaultOf(c deltalake.Field) (x syntax.Expr, text string, err error) {
	x, err = syntax.ParseExpr(cmp.Or(said(c, defaultKey), "NULL"), syntax.Spark)
	if err == nil {
		noTable := func(syntax.Table) (*ducksql.Table, error) { return nil, errors.New("it cannot read a table") }
		text, err = p.assign(ducksql.Assignment{Value: x, Column: c}, ducksql.Options{Table: noTable})
	}
	if err != nil {
		return nil, "", fmt.Errorf("the default of column %s: %s", c.Name, withoutPosition(err))
	}
	return x, text, nil
}

// defaultIn returns what the word DEFAULT stands for in the dialect of a statement.
func (p *sparkPrinter) defaultIn(f *fragment, at syntax.Span, c deltalake.Field) (syntax.Expr, error) {
	x, text, err := p.defaultOf(c)
	switch {
	case isComputed(c):
		return nil, f.errorAt(at, "the table computes the column %s: leave it out of the statement", c.Name)
	case err != nil:
		return nil, err
	case f.spark:
		return &syntax.Cast{Span: at, X: x, Type: typeNode(c.Type)}, nil
	}
	return &syntax.Raw{Span: at, Text: text}, nil
}

// checkDefault computes a new default once, so that a wrong one fails now and not in a later INSERT.
func (p *sparkPrinter) checkDefault(ctx context.Context, c deltalake.Field) error {
	x, text, err := p.defaultOf(c)
	if err != nil {
		return err
	}
	if _, t, err := p.texts.Value(x, ducksql.Options{}); err == nil && !c.Type.Primitive() && !widensTo(t, c.Type) {
		return fmt.Errorf("the default of column %s is %s, and the column %s: cast it", c.Name, sqlType(t), sqlType(c.Type))
	}
	if err := p.s.answer(ctx, query{text: "SELECT " + text}, &shape{}); err != nil {
		return fmt.Errorf("the default of column %s: %w", c.Name, evaluatorsError(err))
	}
	return nil
}

// widensTo reports whether a type has all values of another, which Spark demands of a nested default.
func widensTo(from, to *deltalake.Type) bool {
	if from == nil || from.IsVoid() || from.Equal(to) {
		return true
	}
	if from.Primitive() {
		return to.Kind == deltalake.KindString || column.Widens(from, to)
	}
	return from.Kind == to.Kind && widensTo(from.Key, to.Key) && widensTo(from.Elem, to.Elem) &&
		slices.EqualFunc(from.Fields, to.Fields, func(a, b deltalake.Field) bool { return widensTo(a.Type, b.Type) })
}

// storedText returns an expression as it was written, but with Spark's quotes. A quote within a string is doubled,
// because delta-rs does not take a backslash before it.
func (f *fragment) storedText(x syntax.Expr) (string, error) {
	part := f.part(x.Pos())
	if paramNames(part.toks) != nil {
		return "", errors.New("a constraint or a default stays in the table, and parameters do not: write the value")
	}
	return rewrittenIn(f.grammar(), syntax.WithoutComments(part.src, f.grammar()), func(t syntax.Token, written string) string {
		switch t.Kind {
		case syntax.NameToken:
			return backticks(t.Text)
		case syntax.StringToken:
			return literal(strings.ReplaceAll(t.Text, `\`, `\\`))
		}
		return written
	}), nil
}

// withMetadata returns a column with a text in its metadata.
func withMetadata(c deltalake.Field, key, text string) deltalake.Field {
	old := c.Metadata
	c.Metadata = map[string]json.RawMessage{}
	maps.Copy(c.Metadata, old)
	c.Metadata[key] = json.RawMessage(plain(text))
	return c
}

// declaredFields returns the columns that definitions declare.
func (f *fragment) declaredFields(defs []*syntax.ColumnDef) (fields []deltalake.Field, err error) {
	for _, def := range defs {
		field, err := f.declaredField(*def, defs)
		if err != nil {
			return nil, f.locatedOnce(err)
		}
		fields = append(fields, field)
	}
	return fields, nil
}

// quotesColumn reports whether an expression names one of some columns in double quotes. Stored as it is written, that
// would be a string.
func (f *fragment) quotesColumn(x syntax.Expr, columns []*syntax.ColumnDef) bool {
	part := f.part(x.Pos())
	return slices.ContainsFunc(part.toks, func(t syntax.Token) bool {
		named := func(c *syntax.ColumnDef) bool { return strings.EqualFold(c.Name.Name, t.Text) }
		return t.Kind == syntax.NameToken && part.src[t.From] == '"' && slices.ContainsFunc(columns, named)
	})
}

func (f *fragment) declaredField(def syntax.ColumnDef, all []*syntax.ColumnDef) (field deltalake.Field, err error) {
	key, formula := defaultKey, syntax.Expr(nil)
	if f.spark {
		def.Type = syntax.Rewrite(def.Type, sparkDecimal)
	}
	switch {
	case def.Generated != nil && (f.spark || f.quotesColumn(def.Generated, all)):
		key, formula, def.Generated = generatedKey, def.Generated, nil
	case f.spark:
		formula, def.Default = def.Default, nil
	}
	schema, err := deltalake.DeclaredSchema([]*syntax.ColumnDef{&def}, f.src)
	if err != nil {
		return field, err
	}
	if formula == nil {
		return schema.Fields[0], nil
	}
	text, err := f.storedText(formula)
	if err == nil && key == generatedKey {
		if _, err := expr.Parse(text); err != nil { // every writer of the table must be able to compute it
			return field, f.errorAt(formula.Pos(), "column %s cannot be generated: %s", def.Name.Name, withoutPosition(err))
		}
	}
	return withMetadata(schema.Fields[0], key, text), err
}

// sparkDecimal gives DECIMAL the precision and scale that it has in Spark if they are left out.
func sparkDecimal(n syntax.Node) syntax.Node {
	if t, ok := n.(*syntax.Type); ok && len(t.Args) < 2 && slices.Contains([]string{"decimal", "dec", "numeric"}, t.Name) {
		t.Args = append(t.Args, []string{"10", "0"}[len(t.Args):]...)
	}
	return n
}

// omitted returns the columns that new rows lack, and whose defaults the statement computes. deltalake computes the others.
func omitted(f *fragment, columns []deltalake.Field, given []string) []deltalake.Field {
	return slices.DeleteFunc(slices.Clone(columns), func(c deltalake.Field) bool {
		if !hasDefault(c) || column.ContainsFold(given, c.Name) {
			return true
		}
		_, err := expr.Parse(said(c, defaultKey))
		return !f.spark && c.Type.Primitive() && err == nil
	})
}
