package streaming

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// Query returns the optimized plan of one query over nodes of the caller, which it knows by their names in lower
// case. The last node of the plan is the result.
func Query(text string, tables map[string]*plan.Node, d dialect.Dialect, o optimize.Options) (*plan.Plan, error) {
	return QueryIn(QueryScope{Scope: dialect.Scope{Dialect: d}}, text, tables, o)
}

// A QueryScope is all that a query can name beside its tables.
type QueryScope struct {
	dialect.Scope
	Routines   udf.Routines
	Parameters map[string]syntax.Expr // the constant of each :name
}

// QueryIn is Query for one with a mode, a time zone, functions or parameters.
func QueryIn(scope QueryScope, text string, tables map[string]*plan.Node, o optimize.Options) (*plan.Plan, error) {
	grammar := syntax.Spark
	if scope.Dialect == dialect.Flink {
		grammar = syntax.Flink
	}
	q, err := syntax.ParseQuery(text, grammar)
	if err != nil {
		return nil, err
	}
	b := &builder{scope: scope.Scope, output: q.Span, table: func(t *syntax.TableName) *relation {
		if n := tables[strings.ToLower(t.Name.String())]; n != nil {
			return relationOf(n)
		}
		return nil
	}}
	b.routines, b.parameter = scope.Routines, func(name string) syntax.Expr { return scope.Parameters[name] }
	var root *plan.Node
	if err := b.try(func() { root = b.result(q, b.query(q)) }); err != nil {
		return nil, err.In(text)
	}
	plan, err := optimize.Plan([]*plan.Node{root}, o)
	if located, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, located.In(text)
	}
	return plan, err
}
