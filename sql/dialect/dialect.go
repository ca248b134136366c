// Package dialect gives the expressions of SQL jobs their meaning: that of Spark 4 in ANSI mode, or that of Flink 2.
//
// It gets syntax trees whose names are resolved to the columns of a schema, and returns expressions of package expr.
// Errors wrap a *syntax.Error. A Dialect is immutable and does no I/O.
package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/flow/functions"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/sql/syntax"
)

// A Dialect decides what literals, operators and functions mean.
type Dialect uint8

const (
	Spark Dialect = iota
	Flink
	// Either is for a file that uses Flink's syntax and names no dialect. It refuses what the two read differently.
	Either
)

// Expr binds an expression over the columns of a schema. It has no aggregate, window function or subquery.
func (d Dialect) Expr(x syntax.Expr, in *column.Schema) (*expr.Expr, error) {
	e, err := functions.All.Bind(x)
	if err != nil {
		return nil, err
	}
	_, err = rel.Compile(e, in)
	return rel.Formatted(e), err
}

// Type returns the type that a definition or a cast names.
func (d Dialect) Type(t *syntax.Type) (*column.Type, error) { return expr.TypeOf(t) }

// IsAggregate reports whether a name is that of an aggregate function.
func (d Dialect) IsAggregate(name syntax.Name) bool {
	return slices.Contains(expr.AggregateNames, strings.ToLower(name.String()))
}

// An Aggregation is a call of an aggregate function, as calls that rel has.
type Aggregation struct {
	Calls []rel.Call // without names
	// Result computes the value from the results of the calls. If it is nil, that of the only call is the value.
	Result func(calls []*expr.Expr) *expr.Expr
}

// Aggregate binds a call of an aggregate function over the columns of a schema. It does not look at x.Over.
func (d Dialect) Aggregate(x *syntax.Call, in *column.Schema) (a Aggregation, err error) {
	c := rel.Call{Function: strings.ToLower(x.Name.String()), Distinct: x.Distinct}
	if len(x.Args) != 1 || x.OrderBy != nil || x.WithinGroup != nil {
		return a, &syntax.Error{Code: expr.WrongArguments, Pos: x.From, Name: c.Function, Message: c.Function + " takes one argument and no order"}
	}
	if _, star := x.Args[0].(*syntax.Star); !star {
		if c.Argument, err = d.Expr(x.Args[0], in); err != nil {
			return a, err
		}
	}
	if x.Filter != nil {
		c.Filter, err = d.Expr(x.Filter, in)
	}
	return Aggregation{Calls: []rel.Call{c}}, err
}
