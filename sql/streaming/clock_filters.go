package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// A clockUse says how a value depends on the current time.
type clockUse int

const (
	noClock       clockUse = iota
	readsClock             // as now() AS loaded_at
	comparesClock          // as ts > now() - INTERVAL 1 DAY
)

// clockColumns has the use of each column, by its name in lower case.
type clockColumns map[string]clockUse

func (columns clockColumns) useOf(all ...*expr.Expr) (most clockUse) {
	for _, e := range all {
		use := columns.useOf(e.Args...)
		switch {
		case e.Op == "col":
			use = columns[strings.ToLower(e.Name[0])]
		case e.Op == "fn:current_timestamp" || e.Op == "fn:current_date":
			use = readsClock
		case use != noClock && slices.Contains([]string{"<", "<=", "=", ">=", ">", "between", "in", "case"}, e.Op):
			use = comparesClock
		}
		most = max(most, use)
	}
	return most
}

// warnOfClockFilters warns of each condition below a node of a view that depends on the current time. A job evaluates
// it once for each row, so the view drifts away from the result of its query. seen has the nodes that are done.
func (c *compiler) warnOfClockFilters(n *plan.Node, seen map[*plan.Node]clockColumns) clockColumns {
	if columns, ok := seen[n]; ok {
		return columns
	}
	columns := clockColumns{}
	for _, in := range n.Inputs {
		for name, use := range c.warnOfClockFilters(in, seen) {
			columns[name] = max(columns[name], use)
		}
	}
	seen[n] = columns
	filters := false
	switch op := n.Op.(type) {
	case plan.Project:
		seen[n] = clockColumns{}
		for _, col := range op.Columns {
			seen[n][strings.ToLower(col.Name)] = columns.useOf(col.Value)
		}
	case plan.Filter, plan.Join:
		filters = columns.useOf(plan.Exprs(op)...) != noClock
	default: // such as count_if(day = current_date)
		filters = columns.useOf(plan.Exprs(op)...) == comparesClock
	}
	if filters {
		c.job.Warnings = append(c.job.Warnings, errorAt(n.Pos, Ignored,
			"a condition on now(), current_timestamp or current_date is evaluated only when a row arrives, "+
				"so old rows never leave the view: filter by time in the query that reads the view, "+
				"or give the view a SCHEDULE"))
	}
	return seen[n]
}
