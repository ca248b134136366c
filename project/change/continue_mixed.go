package change

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// This file finds the columns of a continued output whose earlier and later values come from different expressions.

// keepsOldValues reports whether a column of the output is filled from inherited state of another origin.
func (c *continuation) keepsOldValues(input *plan.Node, name string) bool {
	for _, n := range Only(c.next, input).Nodes {
		for _, from := range c.made[n].inherits {
			if slices.Contains(c.made[from].succeeds, c.origins.column(c.now.Node, name)) {
				return true
			}
		}
	}
	return false
}

// redefines reports whether a column of the output has another expression than its predecessor. A cast, a filter, a
// renamed input, and an added or removed branch of a UNION do not count.
func (c *continuation) redefines(name, from string) bool {
	now, was := c.formulas(c.now.Node)[strings.ToLower(name)], c.formulas(c.old.Node)[strings.ToLower(from)]
	return shared(now, was) < len(now) && shared(was, now) < len(was)
}

// formulas has for each column of a node, by its lowercase name, a hash of its expression in each branch of a UNION.
type formulas map[string][]string

func (c *continuation) formulas(top *plan.Node) formulas {
	known := map[*plan.Node]formulas{}
	for _, n := range Only(new(plan.Plan), top).Nodes {
		known[n] = formulas{}
		for _, name := range n.Names() {
			known[n][strings.ToLower(name)] = c.formula(n, name, known)
		}
	}
	return known[top]
}

func (c *continuation) formula(n *plan.Node, name string, known map[*plan.Node]formulas) (all []string) {
	switch op := n.Op.(type) {
	case plan.Project:
		all = known[n.Inputs[0]].of(op.Value(name))
		for _, branches := range known[n.Inputs[0]] {
			for all != nil && len(all) < len(branches) { // a constant is the same in each
				all = append(all, all[0])
			}
		}
		return all
	case plan.Aggregate:
		if i := slices.IndexFunc(op.Calls, func(c plan.Call) bool { return c.Name == name }); i >= 0 {
			call := op.Calls[i]
			return known[n.Inputs[0]].call(call.Function, call.Argument)
		}
	}
	name = strings.ToLower(name)
	for _, in := range n.Inputs {
		all = append(all, known[in][name]...)
	}
	if all != nil {
		return all
	}
	for _, r := range TableReads(&plan.Plan{Nodes: []*plan.Node{n}}) {
		if change, _ := c.facts.changeOf(r.Table); change.Columns[name] == "" {
			name = cmp.Or(change.Renamed[name], name)
		}
	}
	table := optimize.BaseName(n.Name)
	if !slices.Contains(tablesOf(c.now.Node), table) || !slices.Contains(tablesOf(c.old.Node), table) {
		table = ""
	}
	return []string{optimize.Hash(table, name)}
}

var castOps = []string{"cast", "try_cast", "fn:cast_nested", "fn:float_text", "fn:spark_cast", "fn:spark_try_cast"}

// of returns the hashes of an expression, which may be nil.
func (f formulas) of(e *expr.Expr) (all []string) {
	switch {
	case e == nil:
		return nil
	case e.Op == "col":
		for _, hash := range f[strings.ToLower(e.Name[0])] {
			all = append(all, hash+strings.Join(e.Name[1:], "."))
		}
		return all
	case slices.Contains(castOps, e.Op):
		return f.of(e.Args[0])
	case len(e.Args) == 0:
		return []string{e.Format()}
	}
	return f.call(udf.WithoutPickles(e.Op), e.Args...)
}

func (f formulas) call(op string, args ...*expr.Expr) []string {
	operands, branches := [][]string{}, 1
	for _, a := range args {
		if hashes := f.of(a); hashes != nil {
			operands, branches = append(operands, hashes), max(branches, len(hashes))
		}
	}
	all := slices.Repeat([]string{op}, branches)
	for i := range all {
		for _, hashes := range operands {
			all[i] = optimize.Hash(all[i], hashes[i%len(hashes)])
		}
	}
	return all
}
