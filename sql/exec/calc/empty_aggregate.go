package calc

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// This file keeps expressions from failing on the result of a global aggregate that has seen no rows.
//
// An aggregate without GROUP BY has a result before it has any input, so every job passes through a state in which
//
//	SELECT count_if(paid) / count(*) FROM orders
//
// divides by zero. No record is at fault, and a restart would meet the same row. An expression that fails on the
// results of such an aggregate is therefore null for as long as the aggregate has counted nothing. After that, errors
// follow the error policy as usual.
//
// While the plan is lowered, totalColumnsOf traces which columns derive from such aggregates ("totals"). At run time,
// filters and projections ask failedOnEmptyAggregate when an expression fails.

// A totalColumn describes a column that holds a result of an aggregate without GROUP BY.
type totalColumn struct {
	aggregate   *plan.Node // the aggregate; nil for any other column
	zeroIfEmpty bool       // it may be 0 instead of null when the aggregate has no rows
	computed    bool       // a projection has computed it from such results
}

// totalColumns has an element for each column of a node.
type totalColumns []totalColumn

// totalColumnsOf finds the results of aggregates without GROUP BY in the columns of all nodes.
func totalColumnsOf(p *plan.Plan) map[*plan.Node]totalColumns {
	all := map[*plan.Node]totalColumns{}
	for _, n := range p.Nodes {
		if n.Schema == nil {
			continue
		}
		own := make(totalColumns, len(n.Schema.Fields))
		all[n] = own
		for _, in := range n.Inputs {
			for i, total := range all[in] {
				if total.aggregate != nil {
					own.propagate(n, in.Schema.Fields[i].Name, total)
				}
			}
		}
		if op, ok := n.Op.(plan.Aggregate); ok && op.Window == nil && hasSeedRow(n.Inputs[0]) {
			for _, c := range op.Calls {
				if c.Filter != nil { // the filter keeps the seed row out of the result
					own[n.Schema.Index(c.Name)] = totalColumn{aggregate: n, zeroIfEmpty: c.Function == "count"}
				}
			}
		}
	}
	return all
}

// propagate marks the columns of a node that derive from the input column with a name.
func (all totalColumns) propagate(n *plan.Node, name string, total totalColumn) {
	op, projects := n.Op.(plan.Project)
	i := n.Schema.Index(name)
	if i >= 0 && !projects {
		all[i] = total
	}
	for i, c := range op.Columns {
		switch {
		case !plan.Reads(c.Value)[strings.ToLower(name)]:
		case c.Value.Op == "col":
			all[i] = total
		default:
			all[i] = totalColumn{aggregate: total.aggregate, zeroIfEmpty: true, computed: true}
		}
	}
}

// hasSeedRow reports whether the input of an aggregate has the constant row that makes its group exist.
func hasSeedRow(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Values:
		return len(op.Rows) == 1
	case plan.Project, plan.Filter, plan.Union, plan.Periods, plan.During, plan.Stamp, plan.Inherit:
		return slices.ContainsFunc(n.Inputs, hasSeedRow)
	}
	return false
}

// failedOnEmptyAggregate reports whether err is to be ignored: the expression t has failed on a single row, and reads
// an aggregate that has counted nothing. A longer run is never excused, because the caller's operator halves a failing
// run until it has single rows.
func (all totalColumns) failedOnEmptyAggregate(t *operator.Term, run record.Run, err error) bool {
	if err == nil || len(run.At) != 1 || udf.IsFailure(err) {
		return false
	}
	// An aggregate has seen rows if any of its results differs from the value for no rows, which is null or 0.
	counted := map[*plan.Node]bool{}
	for i, total := range all {
		if total.aggregate == nil || total.computed && !t.Reads[i] || run.Batch.Columns[i].Null(int(run.At[0])) {
			continue
		}
		order, ok := column.ScalarAt(run.Batch.Columns[i], int(run.At[0])).Compare(column.Scalar{Kind: column.IntScalar})
		counted[total.aggregate] = counted[total.aggregate] || !total.zeroIfEmpty || !ok || order != 0
	}
	for i, total := range all {
		if total.aggregate != nil && t.Reads[i] && !counted[total.aggregate] {
			return true
		}
	}
	return false
}
