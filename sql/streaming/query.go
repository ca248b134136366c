package streaming

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// Query returns the optimized plan of one query over nodes of the caller, which it knows by their names in lower
// case. The last node of the plan is the result.
func Query(text string, tables map[string]*plan.Node, d dialect.Dialect, o optimize.Options) (*plan.Plan, error) {
	return QueryIn(dialect.Scope{Dialect: d}, text, tables, o)
}

// QueryIn is Query for one with a mode, a time zone or declared functions.
func QueryIn(scope dialect.Scope, text string, tables map[string]*plan.Node, o optimize.Options) (*plan.Plan, error) {
	grammar := syntax.Spark
	if scope.Dialect == dialect.Flink {
		grammar = syntax.Flink
	}
	q, err := syntax.ParseQuery(text, grammar)
	if err != nil {
		return nil, err
	}
	b := &builder{scope: scope, output: q.Span, table: func(t *syntax.TableName) *relation {
		if n := tables[strings.ToLower(t.Name.String())]; n != nil {
			return relationOf(n)
		}
		return nil
	}}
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
