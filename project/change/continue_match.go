package change

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// This file finds the predecessors of the nodes and the columns of a changed query.

// origins has for each column of a node a hash of how it is computed from the columns of tables. Unlike a meaning, it
// does not depend on types, filters, joins or groups.
type origins map[*plan.Node][]string

func (known origins) of(n *plan.Node) []string {
	if known[n] == nil {
		for _, name := range n.Names() {
			known[n] = append(known[n], known.compute(n, name))
		}
	}
	return known[n]
}

func (known origins) column(n *plan.Node, name string) string {
	return known.of(n)[n.Schema.Index(name)]
}

func (known origins) compute(n *plan.Node, name string) string {
	switch op := n.Op.(type) {
	case plan.Scan:
		return optimize.Hash(optimize.BaseName(n.Name), strings.ToLower(name))
	case plan.Project:
		return known.value(op.Value(name), n.Inputs[0])
	case plan.Aggregate:
		if i := slices.IndexFunc(op.Calls, func(c plan.Call) bool { return c.Name == name }); i >= 0 {
			c, in := op.Calls[i], n.Inputs[0]
			return optimize.Hash(c.Function, fmt.Sprint(c.Distinct), known.value(c.Argument, in), known.value(c.Filter, in))
		}
	}
	for side, in := range n.Inputs {
		switch {
		case in.Schema.Index(name) < 0:
		case side > 0 && shared(tablesOf(in), tablesOf(n.Inputs[0])) > 0: // a self-join
			return optimize.Hash("right", known.column(in, name))
		default:
			return known.column(in, name)
		}
	}
	return optimize.Hash(plan.StoredName(n.Op), name)
}

// value returns the origin of an expression, which may be nil.
func (known origins) value(e *expr.Expr, in *plan.Node) string {
	switch {
	case e == nil:
		return ""
	case e.Op == "col":
		return known.column(in, e.Name[0]) + strings.Join(e.Name[1:], ".")
	}
	own := *e
	own.Args = nil
	if in.Mode == plan.Append { // a retraction needs the code that has computed its row
		own.Op = udf.WithoutPickles(e.Op)
	}
	for _, a := range e.Args {
		own.Args = append(own.Args, plan.Col(known.value(a, in)))
	}
	return optimize.Hash(own.Format())
}

// tablesOf returns the sorted names of the tables that the rows of a node come from.
func tablesOf(n *plan.Node) (all []string) {
	for _, below := range Only(new(plan.Plan), n).Nodes {
		if IsScan(below) {
			all = append(all, optimize.BaseName(below.Name))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// shared counts the elements of a that b has too.
func shared(a, b []string) (count int) {
	for _, x := range a {
		if slices.Contains(b, x) {
			count++
		}
	}
	return count
}

// hasGap reports whether a node reads a table that cannot be replayed.
func (c *continuation) hasGap(n *plan.Node) bool { return shared(tablesOf(n), c.gaps) > 0 }

// depth returns through how many aggregates the records of such tables reach the inputs of a node at most. It tells a
// count of records from a count of groups. DISTINCT has no totals, and does not count.
func (c *continuation) depth(n *plan.Node) (most int) {
	for _, in := range n.Inputs {
		below := c.depth(in)
		if op, ok := in.Op.(plan.Aggregate); ok && len(op.Calls) > 0 && c.hasGap(in) {
			below++
		}
		most = max(most, below)
	}
	return most
}

// matchNodes pairs the stateful nodes of the two queries, the most similar ones first.
func (c *continuation) matchNodes(nodes []*plan.Node) {
	type pair struct {
		now, was                 *plan.Node
		lossy, sameRows, columns int
	}
	var pairs []pair
	for _, n := range nodes {
		for _, was := range c.before {
			if !keepsRows(n) || plan.StoredName(n.Op) != plan.StoredName(was.Op) || hasWindows(n) != hasWindows(was) ||
				shared(tablesOf(n), tablesOf(was)) == 0 || c.depth(n) != c.depth(was) {
				continue
			}
			p := pair{now: n, was: was, columns: shared(c.origins.of(n), c.origins.of(was))}
			if c.values[n.Inputs[0]].Rows == c.values[was.Inputs[0]].Rows {
				p.sameRows = 1
			}
			// A DISTINCT that finds only some of its columns in old groups must not take them from their totals.
			if op, ok := n.Op.(plan.Aggregate); ok && len(op.Calls) == 0 && p.columns < len(op.Keys) {
				p.lossy = 1
			}
			pairs = append(pairs, p)
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int {
		return cmp.Or(a.lossy-b.lossy, b.sameRows-a.sameRows, b.columns-a.columns)
	})
	taken := map[*plan.Node]bool{}
	for _, p := range pairs {
		if c.matched[p.now] == nil && !taken[p.was] {
			c.matched[p.now], taken[p.was] = p.was, true
		}
	}
}

// scanAmong returns the scan among some old nodes at whose position a new one can go on, or nil. A table with another name
// counts only if it has the same start and end: otherwise it stands for other records, as a backfill does.
func scanAmong(nodes []*plan.Node, scan *plan.Node) (found *plan.Node) {
	now := scan.Op.(plan.Scan)
	for _, n := range nodes {
		was, ok := n.Op.(plan.Scan)
		if !ok || was.Source.Name != now.Source.Name || was.Follow != now.Follow ||
			!optimize.SameInput(was, now) && shared(was.Datasets, now.Datasets) == 0 {
			continue
		}
		if optimize.BaseName(n.Name) != optimize.BaseName(scan.Name) && changedOptions(was, now, MovesRange) != nil {
			continue
		}
		if found == nil || optimize.BaseName(n.Name) == optimize.BaseName(scan.Name) {
			found = n
		}
	}
	return found
}

// predecessor returns the one of some columns of an old node that a column of a new node succeeds, or "". That has the
// same origin, or else it fed the same column of the view and has no other successor.
func (c *continuation) predecessor(n *plan.Node, name string, was *plan.Node, among []string) string {
	origin := c.origins.column(n, name)
	wanted := []string{origin}
	if former := c.formerly[origin]; !slices.Contains(c.origins.of(n), former) {
		wanted = append(wanted, former)
	}
	for _, origin := range wanted {
		for _, old := range among {
			if c.origins.column(was, old) == origin {
				return old
			}
		}
	}
	return ""
}

// oldCalls returns for each call of an aggregate the name of the call of another whose total it can continue, or "".
func (c *continuation) oldCalls(n, was *plan.Node) (names []string) {
	for _, call := range n.Op.(plan.Aggregate).Calls {
		var fitting []string
		for _, old := range was.Op.(plan.Aggregate).Calls {
			f, err := call.Bind(n.Inputs[0])
			g, oldErr := old.Bind(was.Inputs[0])
			if err == nil && oldErr == nil && continuesTotal(f.AggregateCall, g.AggregateCall) &&
				!slices.Contains(names, old.Name) {
				fitting = append(fitting, old.Name)
			}
		}
		names = append(names, c.predecessor(n, call.Name, was, fitting))
	}
	return names
}

func continuesTotal(now, was expr.AggregateCall) bool {
	isNumber := func(t *column.Type) bool {
		return t.Kind >= column.KindByte && t.Kind <= column.KindDecimal && !t.IsInterval()
	}
	switch {
	case now.Function != was.Function || now.Distinct != was.Distinct:
		return false
	case !slices.Contains(expr.AggregateNames, now.Function):
		return now.Argument.Equal(was.Argument) && now.Retracts == was.Retracts
	case now.Function == "count":
		return !now.Distinct || holdsAll(now.Argument, was.Argument)
	}
	return now.Argument.Equal(was.Argument) || isNumber(now.Argument) && isNumber(was.Argument)
}

// totalType returns the type to which a call of an aggregate casts what it inherits. That of its result may be wider:
// an average of integers is a double, and keeps an integer sum.
func totalType(n *plan.Node, name string) *column.Type {
	calls := n.Op.(plan.Aggregate).Calls
	call := calls[slices.IndexFunc(calls, func(c plan.Call) bool { return c.Name == name })]
	if f, err := call.Bind(n.Inputs[0]); err == nil && f.Function != "count" && (f.Function != "sum" || f.Distinct) {
		return f.Argument
	}
	return typeOf(n, name)
}

func typeOf(n *plan.Node, name string) *column.Type {
	return n.Schema.Fields[n.Schema.Index(name)].Type
}

// converted returns a column of a node in a type, or nil if the name is empty or there is no such cast.
func converted(n *plan.Node, name string, to *column.Type) *expr.Expr {
	if name == "" {
		return nil
	}
	if typeOf(n, name).Equal(to) {
		return plan.Col(name)
	}
	cast := plan.Formatted(expr.TryCastTo(plan.Col(name), to))
	if _, err := plan.TypeOf(cast, n.Schema); err != nil {
		return nil
	}
	return cast
}
