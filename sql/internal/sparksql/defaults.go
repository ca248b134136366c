package sparksql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// DefaultOf returns the default of a column in Spark's dialect, and as DuckDB's SQL.
func (p *Printer) DefaultOf(c deltalake.Field) (x syntax.Expr, text string, err error) {
	x, err = syntax.ParseExpr(cmp.Or(coldef.Metadata(c, coldef.DefaultKey), "NULL"), syntax.Spark)
	if err == nil && p.Settings != (dialect.Settings{}) {
		x, err = fixedDefault(c, x)
	}
	if err == nil {
		noTable := func(syntax.Table) (*ducksql.Table, error) { return nil, errors.New("it cannot read a table") }
		o := ducksql.Options{Scope: dialect.Scope{Settings: p.Settings, Warn: func(string) {}}, Table: noTable}
		text, err = p.Assign(ducksql.Assignment{Value: x, Column: c}, o)
	}
	if err != nil {
		return nil, "", fmt.Errorf("the default of column %s: %s", c.Name, sqltext.WithoutPosition(err))
	}
	return x, text, nil
}

// fixedDefault returns the value that the table gives a column, in a form that means the same in every mode and zone.
// A default that is nested or reads the clock stays as it is written.
func fixedDefault(c deltalake.Field, written syntax.Expr) (syntax.Expr, error) {
	rule, refusal := dialect.Rule(coldef.Metadata(c, coldef.DefaultKey), new(column.Schema), c.Type)
	if refusal != nil || !c.Type.Primitive() || c.Type.Kind == column.KindBinary {
		return written, nil //nolint:nilerr // the statement computes it
	}
	value, err := rule.Program().Column(&column.Batch{Len: 1}, c.Type, c.Name)
	if err != nil || value.Null(0) {
		return &syntax.Literal{}, err
	}
	text := column.ScalarAt(value, 0).Text()
	if c.Type.Kind == column.KindTimestamp {
		text += "Z"
	}
	return &syntax.Cast{X: sqltext.StringNode(text), Type: sqltext.TypeNode(c.Type)}, nil
}

// DefaultIn returns what the word DEFAULT stands for in the dialect of a statement.
func (p *Printer) DefaultIn(f *stmt.Fragment, at syntax.Span, c deltalake.Field) (syntax.Expr, error) {
	x, text, err := p.DefaultOf(c)
	switch {
	case coldef.IsComputed(c):
		return nil, f.ErrorAt(at, "the table computes the column %s: leave it out of the statement", c.Name)
	case err != nil:
		return nil, err
	case f.Spark:
		return &syntax.Cast{Span: at, X: x, Type: sqltext.TypeNode(c.Type)}, nil
	}
	return &syntax.Raw{Span: at, Text: text}, nil
}

// CheckDefault computes a new default once, so that a wrong one fails now and not in a later INSERT.
func (p *Printer) CheckDefault(ctx context.Context, c deltalake.Field) error {
	x, text, err := p.DefaultOf(c)
	if err != nil {
		return err
	}
	if _, t, err := p.Texts.Value(x, ducksql.Options{}); err == nil && !c.Type.Primitive() && !widensTo(t, c.Type) {
		return fmt.Errorf("the default of column %s is %s, and the column %s: cast it",
			c.Name, sqltext.TypeName(t), sqltext.TypeName(c.Type))
	}
	if err := p.db.Stream(ctx, duck.Query{Text: "SELECT " + text}, &result.Shape{}); err != nil {
		return fmt.Errorf("the default of column %s: %w", c.Name, duck.CleanError(err))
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
