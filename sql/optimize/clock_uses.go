package optimize

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
)

// A clockUse says how a value depends on the current time.
type clockUse int

const (
	noClock       clockUse = iota
	readsClock             // as now() AS loaded_at
	mixesClock             // as datediff(now(), ts)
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
		case timefilter.IsClock(e):
			use = readsClock
		case use != noClock && timefilter.IsComparison(e):
			use = comparesClock
		case use == readsClock:
			for name := range plan.Reads(e) {
				if columns[name] == noClock {
					use = mixesClock
				}
			}
		}
		most = max(most, use)
	}
	return most
}

// ClockUses finds where one query depends on the current time.
type ClockUses struct {
	isInput func(*plan.Node) bool
	columns map[*plan.Node]clockColumns
}

// NewClockUses takes a function that reports whether a node is a table or a view that the query reads. A time in one of
// their columns is data, and their conditions are their own.
func NewClockUses(isInput func(*plan.Node) bool) *ClockUses {
	return &ClockUses{isInput, map[*plan.Node]clockColumns{}}
}

// inputsOf returns the inputs of a node that belong to the query. The table of a join AS OF a time does not: a row is
// joined with it once.
func (u *ClockUses) inputsOf(n *plan.Node) []*plan.Node {
	switch n.Op.(type) {
	case plan.LookupJoin, plan.TemporalJoin:
		return n.Inputs[:1]
	}
	return n.Inputs
}

// nodes returns those of the query, each after its inputs.
func (u *ClockUses) nodes(root *plan.Node) (all []*plan.Node) {
	seen := map[*plan.Node]bool{}
	var visit func(n *plan.Node)
	visit = func(n *plan.Node) {
		if seen[n] || u.isInput(n) {
			return
		}
		seen[n] = true
		for _, in := range u.inputsOf(n) {
			visit(in)
		}
		all = append(all, n)
	}
	visit(root)
	return all
}

// below returns the uses of the columns that reach a node.
func (u *ClockUses) below(n *plan.Node) clockColumns {
	all := clockColumns{}
	for _, in := range u.inputsOf(n) {
		for name, use := range u.of(in) {
			if use > all[name] && in.Schema.Index(name) >= 0 {
				all[name] = use
			}
		}
	}
	return all
}

// of returns the uses of the columns of a node.
func (u *ClockUses) of(n *plan.Node) clockColumns {
	if own, known := u.columns[n]; known || u.isInput(n) {
		return own
	}
	in, own := u.below(n), u.below(n)
	switch op := n.Op.(type) {
	case plan.Project:
		for _, c := range op.Columns {
			own[strings.ToLower(c.Name)] = in.useOf(c.Value)
		}
	case plan.Aggregate:
		for _, c := range op.Calls {
			own[strings.ToLower(c.Name)] = in.useOf(plan.Exprs(c)...)
		}
	case plan.Over:
		for _, c := range op.Calls {
			own[strings.ToLower(c.Name)] = in.useOf(plan.Exprs(c)...)
		}
	case plan.Explode:
		own[strings.ToLower(op.Element)] = in[strings.ToLower(op.Column)]
	case plan.Values:
		for _, row := range op.Rows {
			for i, e := range row {
				name := strings.ToLower(op.Columns[i].Name)
				own[name] = max(own[name], in.useOf(e))
			}
		}
	}
	u.columns[n] = own
	return own
}

// filters reports whether the current time decides which rows a node keeps or counts.
func (u *ClockUses) filters(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Filter, plan.Join:
		return u.below(n).useOf(plan.Exprs(n.Op)...) != noClock
	case plan.Aggregate, plan.Over, plan.Match, plan.TemporalJoin:
		return u.below(n).useOf(plan.Exprs(n.Op)...) == comparesClock
	}
	return false
}

// Filters returns the nodes of a query that test the current time once, when a row arrives.
func (u *ClockUses) Filters(root *plan.Node) []*plan.Node {
	found, _ := split(u.nodes(root), u.filters)
	return found
}

// Derived returns the names of the columns, such as an age, that are computed from a row and its time of arrival. They
// are those of the result, or if it has none those by which rows are grouped or ranked.
func (u *ClockUses) Derived(root *plan.Node) (derived []string) {
	note := func(n *plan.Node, name string) {
		if u.of(n)[strings.ToLower(name)] >= mixesClock && !slices.Contains(derived, name) {
			derived = append(derived, name)
		}
	}
	for _, name := range root.Names() {
		note(root, name)
	}
	if derived != nil {
		return derived
	}
	for _, n := range u.nodes(root) {
		var keys names
		switch op := n.Op.(type) {
		case plan.Aggregate:
			keys = keys.with(op.Keys...)
		case plan.TopN:
			keys = keys.with(op.Partition...).sorting(op.Order)
		case plan.Over:
			keys = keys.with(op.Partition...).sorting(op.Order)
		}
		for _, name := range n.Names() {
			if keys.has(name) {
				note(n, name)
			}
		}
	}
	return derived
}
