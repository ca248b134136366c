package prune

import (
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// Condition returns SQL that holds for every row that passes a result of Where.Predicate. It has only comparisons of
// columns with constants, and is "true" where it can exclude nothing.
func Condition(e *deltalake.Expr, schema *deltalake.Schema) string {
	if e == nil {
		return "true"
	}
	switch e.Op {
	case "and", "or":
		return "(" + Condition(e.Args[0], schema) + " " + e.Op + " " + Condition(e.Args[1], schema) + ")"
	case "isnull":
		return sqltext.Ident(e.Args[0].Name[0]) + " IS NULL"
	case "=", "!=", "<", "<=", ">", ">=":
		name := e.Args[0].Name[0]
		if value := constantFor(schema.Fields[schema.Index(name)].Type, e.Op, e.Args[1].Val); value != "" {
			return sqltext.Ident(name) + " " + e.Op + " " + value
		}
	case "lit":
		return fmt.Sprint(e.Val != column.BoolOf(false))
	}
	return "true"
}

// constantFor returns SQL for a value that a column is compared with, or "".
func constantFor(of *deltalake.Type, op string, v column.Scalar) string {
	switch {
	case v.Kind == column.BoolScalar, v.Kind == column.IntScalar, v.Kind == column.DecimalScalar:
		return v.Text()
	case v.Kind == column.TextScalar && of.Kind == column.KindString && op == "=": // which holds in every collation
		return sqltext.Literal(v.Str)
	case v.Kind == column.TimeScalar && of.Kind == column.KindTimestamp:
		return fmt.Sprintf("make_timestamptz(%d::BIGINT)", v.Int)
	case v.Kind == column.TimeScalar:
		return fmt.Sprintf("make_timestamp(%d::BIGINT)", v.Int)
	}
	return ""
}
