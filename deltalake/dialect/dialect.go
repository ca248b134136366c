// Package dialect gives the expressions of SQL jobs and batch queries the meaning of Spark 4 in ANSI mode or of Flink 2.
//
// It gets syntax trees whose names are resolved to the columns of a schema, checks their types, and returns expressions
// of package expr that call functions.SQL. Casts and result types are explicit in those, so nothing after the binder
// needs to know the dialect. Errors are a *syntax.Error. A Dialect is immutable and does no I/O.
package dialect

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A Dialect decides what literals, operators and functions mean.
type Dialect uint8

// The dialects. Each also has the functions that only the other one has.
const (
	Spark Dialect = iota
	Flink
	// Either is for a file that uses Flink's syntax and names no dialect. It is Spark, but refuses an expression for
	// which Spark and Flink can return different values.
	Either
)

// The codes of errors, beside those of packages syntax and expr.
const (
	TypeMismatch    syntax.Code = "type_mismatch"
	DialectsDiffer  syntax.Code = "dialects_differ"
	InvalidConstant syntax.Code = "invalid_constant"
)

// Expr is Scope.Expr without declared functions.
func (d Dialect) Expr(x syntax.Expr, in *column.Schema) (*expr.Expr, error) {
	return Scope{Dialect: d}.Expr(x, in)
}

// Convert returns CAST(e AS t) for an expression of the type from. Fields of structs match by position.
func (d Dialect) Convert(at syntax.Node, e *expr.Expr, from, t *column.Type) (*expr.Expr, error) {
	return Scope{Dialect: d}.Convert(at, e, from, t)
}

// Convert is Dialect.Convert with the casts of the scope.
func (s Scope) Convert(at syntax.Node, e *expr.Expr, from, t *column.Type) (converted *expr.Expr, err error) {
	defer catch(&err)
	if s.Dialect == Either {
		s.Dialect = Spark
	}
	return formatted(s.binder(new(column.Schema)).cast(value{e: e, t: from, at: at, varies: true}, t, false).e), nil
}

// catch ends the panic by which the binder stops at a mistake.
func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case *syntax.Error:
		*err = p
	default:
		panic(p)
	}
}
