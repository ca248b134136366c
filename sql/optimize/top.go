package optimize

import (
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// chooseTopN replaces row_number or rank by a TopN where a filter directly above it has an upper bound for the number.
func chooseTopN(_ *graph, n *plan.Node) *plan.Node {
	where, ok := n.Op.(plan.Filter)
	if !ok {
		return n
	}
	conditions := plan.Operands("and", where.Condition)
	for i, e := range conditions {
		name, limit, exact := upperBound(e)
		if name == "" {
			continue
		}
		if top := limited(n.Inputs[0], name, limit); top != nil {
			if exact {
				conditions = slices.Delete(conditions, i, i+1)
			}
			return filter(top, conditions)
		}
	}
	return n
}

// limited returns the rows of a node whose number in a column is at most limit, or nil if that is no such number.
func limited(n *plan.Node, name string, limit int) *plan.Node {
	switch op := n.Op.(type) {
	case plan.Project:
		e := op.Value(name)
		if e.Op == "cast" && n.Schema.Fields[n.Schema.Index(name)].Type.Kind == column.KindInteger {
			e = e.Args[0]
		}
		if e.Op != "col" || len(e.Name) != 1 {
			return nil
		}
		if top := limited(n.Inputs[0], e.Name[0], limit); top != nil {
			return with(n, op, top)
		}
	case plan.Over:
		c := op.Calls[0]
		if len(op.Calls) == 1 && c.Name == name && op.Order != nil && (c.Function == "row_number" || c.Function == "rank") {
			top := plan.TopN{Partition: op.Partition, Order: op.Order, N: limit, Rank: c.Function == "rank", Number: name}
			top.Integer = c.Integer
			return with(n, top, n.Inputs[0])
		}
	}
	return nil
}

// upperBound returns the column and the limit of a condition such as n <= 10. exact says that it holds for all
// numbers from 1 to the limit.
func upperBound(e *expr.Expr) (name string, limit int, exact bool) {
	if len(e.Args) != 2 {
		return "", 0, false
	}
	op, number, bound := e.Op, e.Args[0], e.Args[1]
	if bound.Op == "col" {
		op, number, bound = map[string]string{"=": "=", ">": "<", ">=": "<="}[op], bound, number
	}
	program, err := plan.Compile(bound, new(column.Schema))
	if err != nil || number.Op != "col" || op != "=" && op != "<" && op != "<=" {
		return "", 0, false
	}
	value, err := program.Value()
	if op == "<" {
		value.Int--
	}
	if err != nil || value.Kind != column.IntScalar || value.Int < 1 || value.Int > math.MaxInt32 {
		return "", 0, false
	}
	return number.Name[0], int(value.Int), op != "=" || value.Int == 1
}

// breakTiesByArrival makes a deduplication keep the first of tied rows to arrive, or the last if it asks for the latest
// timestamp.
func breakTiesByArrival(_ *graph, n *plan.Node) *plan.Node {
	order, ties := n.DeduplicatesBy(), plan.FirstArrival
	if order == nil || n.Inputs[0].Mode != plan.Append {
		return n
	}
	if order[0].Descending && isTimestamp(n, order[0].Column) {
		ties = plan.LastArrival
	}
	if op, ok := n.Op.(plan.FirstRow); ok {
		op.Ties = ties
		return with(n, op, n.Inputs...)
	}
	op := n.Op.(plan.TopN)
	op.Ties = ties
	return with(n, op, n.Inputs...)
}
