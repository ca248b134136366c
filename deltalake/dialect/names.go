package dialect

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// ColumnName returns Spark's name for a column that has no alias, such as (a + 1) or count(1). It takes the expression
// as it was written, with its aggregates and windows.
func (s Scope) ColumnName(x syntax.Expr) string {
	return cmp.Or(FieldName(x), syntax.Print(x, syntax.Spark))
}

// FieldName returns the name that an argument of struct or arrays_zip gives its field, or nothing.
func FieldName(x syntax.Node) string {
	switch x := x.(type) {
	case *syntax.Column:
		name, _, _ := strings.Cut(x.Name[len(x.Name)-1].Name, "#") // without what tells equal names of a plan apart
		return name
	case *syntax.Variable:
		return x.Name[len(x.Name)-1].Name
	case *syntax.Field:
		return x.Name.Name
	case *syntax.VariantPath:
		return x.Last
	case *syntax.Aliased:
		return x.Names[0].Name
	}
	return ""
}
