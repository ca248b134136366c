package stmt

import (
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// StoredText returns an expression as it was written, but with Spark's quotes. A quote within a string is doubled,
// because delta-rs does not take a backslash before it.
func (f *Fragment) StoredText(x syntax.Expr) (string, error) {
	part := f.Part(x.Pos())
	if sqltext.ParamNames(part.Toks) != nil {
		return "", errors.New("a constraint or a default stays in the table, and parameters do not: write the value")
	}
	return sqltext.RewriteIn(f.Grammar(), syntax.WithoutComments(part.Src, f.Grammar()),
		func(t syntax.Token, written string) string {
			switch t.Kind {
			case syntax.NameToken:
				return sqltext.Backticks(t.Text)
			case syntax.StringToken:
				return sqltext.Literal(strings.ReplaceAll(t.Text, `\`, `\\`))
			}
			return written
		}), nil
}

// DeclaredFields returns the columns that definitions declare.
func (f *Fragment) DeclaredFields(defs []*syntax.ColumnDef) (fields []deltalake.Field, err error) {
	for _, def := range defs {
		field, err := f.declaredField(*def, defs)
		if err != nil {
			return nil, f.LocatedOnce(err)
		}
		fields = append(fields, field)
	}
	return fields, nil
}

// quotesColumn reports whether an expression names one of some columns in double quotes. Stored as it is written, that
// would be a string.
func (f *Fragment) quotesColumn(x syntax.Expr, columns []*syntax.ColumnDef) bool {
	part := f.Part(x.Pos())
	return slices.ContainsFunc(part.Toks, func(t syntax.Token) bool {
		named := func(c *syntax.ColumnDef) bool { return strings.EqualFold(c.Name.Name, t.Text) }
		return t.Kind == syntax.NameToken && part.Src[t.From] == '"' && slices.ContainsFunc(columns, named)
	})
}

func (f *Fragment) declaredField(def syntax.ColumnDef, all []*syntax.ColumnDef) (field deltalake.Field, err error) {
	key, formula := coldef.DefaultKey, syntax.Expr(nil)
	if f.Spark {
		def.Type = syntax.Rewrite(def.Type, sparkDecimal)
	}
	switch {
	case def.Generated != nil && (f.Spark || f.quotesColumn(def.Generated, all)):
		key, formula, def.Generated = coldef.GeneratedKey, def.Generated, nil
	case f.Spark:
		formula, def.Default = def.Default, nil
	}
	isUUID := !f.Spark && def.Type != nil && def.Type.Name == "uuid"
	if isUUID {
		def.Type = &syntax.Type{Span: def.Type.Span, Name: "string"}
	}
	schema, err := deltalake.DeclaredSchema([]*syntax.ColumnDef{&def}, f.Src)
	if err != nil {
		return field, err
	}
	if isUUID {
		schema.Fields[0] = coldef.AsUUID(schema.Fields[0])
	}
	if formula == nil {
		return schema.Fields[0], nil
	}
	text, err := f.StoredText(formula)
	if err == nil && key == coldef.GeneratedKey {
		if _, err := dialect.ParseRule(text); err != nil { // every writer of the table must be able to compute it
			return field, f.ErrorAt(formula.Pos(), "column %s cannot be generated: %s",
				def.Name.Name, sqltext.WithoutPosition(err))
		}
	}
	return coldef.WithMetadata(schema.Fields[0], key, text), err
}

// sparkDecimal gives DECIMAL the precision and scale that it has in Spark if they are left out.
func sparkDecimal(n syntax.Node) syntax.Node {
	if t, ok := n.(*syntax.Type); ok && len(t.Args) < 2 && slices.Contains([]string{"decimal", "dec", "numeric"}, t.Name) {
		t.Args = append(t.Args, []string{"10", "0"}[len(t.Args):]...)
	}
	return n
}
