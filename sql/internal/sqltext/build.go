package sqltext

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
)

// Print returns a node as SQL.
func Print(n syntax.Node) string { return syntax.Print(n, syntax.DuckDB) }

// Cast converts a value to a column's type.
func Cast(value string, to *deltalake.Type) string {
	return "CAST(" + value + " AS " + PlainType(ducksql.TypeName(to)) + ")"
}

// PlainType spells a type so that prepare leaves a cast to it alone. Before a cast to TIMESTAMP it would apply the
// offset of a string, which an INSERT does not.
func PlainType(as string) string {
	if as == "TIMESTAMP" {
		return "DATETIME"
	}
	return as
}

// Casts returns the SELECT list that gives columns their types.
func Casts(fields []deltalake.Field) string {
	items := make([]string, len(fields))
	for i, f := range fields {
		items[i] = fmt.Sprintf("CAST(%s AS %s) AS %[1]s", Ident(f.Name), ducksql.TypeName(f.Type))
	}
	return strings.Join(items, ", ")
}

// ReadParquet returns the item of FROM for a Parquet file, without columns for its folders.
func ReadParquet(path string) string {
	return "read_parquet(" + Literal(path) + ", hive_partitioning = false)"
}

// PositionName returns the quoted name that SelectByPosition gives the i-th column, counted from 0.
func PositionName(i int) string { return fmt.Sprintf(`"weir: %d"`, i+1) }

// SelectByPosition selects from a query of n columns, which the items call q.PositionName.
func SelectByPosition(items []string, query string, n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = PositionName(i)
	}
	return fmt.Sprintf("SELECT %s FROM (%s\n) AS q(%s)", strings.Join(items, ", "), query, strings.Join(names, ", "))
}

// ColumnsAs gives the columns of a query names.
func ColumnsAs(text string, fields []deltalake.Field, quote func(string) string) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = quote(f.Name)
	}
	return fmt.Sprintf("SELECT * FROM (%s\n) AS v(%s)", text, strings.Join(names, ", "))
}

// StringNode returns a string literal.
func StringNode(s string) *syntax.Literal { return &syntax.Literal{Kind: syntax.String, Value: s} }

// CastNode returns a cast to the type of a name.
func CastNode(x syntax.Expr, to string) *syntax.Cast {
	return &syntax.Cast{X: x, Type: &syntax.Type{Name: to}}
}

// SelectAll returns SELECT * FROM table.
func SelectAll(table syntax.Table) *syntax.Query {
	return &syntax.Query{Body: &syntax.Select{Items: []*syntax.SelectItem{{X: &syntax.Star{}}}, From: []syntax.Table{table}}}
}

// IsDefault reports whether a value is the word DEFAULT.
func IsDefault(x syntax.Expr) bool {
	word, ok := x.(*syntax.Keyword)
	return ok && word.Word == "DEFAULT"
}

// InstantNode returns a string that means an instant in every time zone.
func InstantNode(t time.Time) *syntax.Literal {
	return StringNode(t.UTC().Format("2006-01-02T15:04:05.999999Z"))
}
