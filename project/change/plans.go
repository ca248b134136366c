package change

import (
	"slices"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file has the walks over a plan that the planner and a stored job share.

// An Output is a node that writes a table.
type Output struct {
	*plan.Node
	Table        string // as the SQL names it
	View, Staged bool
}

// OutputsOf returns the views and the sinks of a plan.
func OutputsOf(p *plan.Plan) (all []Output) {
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Materialize:
			all = append(all, Output{n, op.Table, true, op.Staged})
		case plan.Write:
			all = append(all, Output{Node: n, Table: optimize.BaseName(n.Name), Staged: !plan.SwitchOf(n).Phase.Writes()})
		}
	}
	return all
}

// Only returns a plan with the nodes that some nodes need, and no others. Those that are not in p come last.
func Only(p *plan.Plan, wanted ...*plan.Node) *plan.Plan {
	needed := map[*plan.Node]bool{}
	var reached []*plan.Node
	var visit func(nodes []*plan.Node)
	visit = func(nodes []*plan.Node) {
		for _, n := range nodes {
			if !needed[n] {
				visit(n.Inputs)
				needed[n], reached = true, append(reached, n)
			}
		}
	}
	visit(wanted)
	part := *p
	part.Nodes = nil
	for _, n := range slices.Concat(p.Nodes, reached) {
		if needed[n] {
			needed[n], part.Nodes = false, append(part.Nodes, n)
		}
	}
	return &part
}

// FedBy returns the nodes of a plan that get rows from one, which is the first of them.
func FedBy(p *plan.Plan, from *plan.Node) (all []*plan.Node) {
	reached := map[*plan.Node]bool{}
	for _, n := range p.Nodes {
		if n == from || slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return reached[in] }) {
			all, reached[n] = append(all, n), true
		}
	}
	return all
}

// IsScan reports whether a node reads a source.
func IsScan(n *plan.Node) bool {
	_, ok := n.Op.(plan.Scan)
	return ok
}

// LakeTableOf returns the Delta table that a scan reads, or "".
func LakeTableOf(op plan.Scan) string {
	if table := op.Source.Options["table"]; op.Source.Name == delta.Kind && len(table) == 1 {
		return table[0]
	}
	return ""
}

// rewired returns a copy of a plan in which each input is replaced by a node with the same columns.
func rewired(p *plan.Plan, input func(n *plan.Node, side int) *plan.Node) *plan.Plan {
	out := *p
	out.Nodes = nil
	copies := map[*plan.Node]*plan.Node{}
	var visit func(n *plan.Node) *plan.Node
	visit = func(n *plan.Node) *plan.Node {
		if copies[n] == nil {
			now := *n
			now.Inputs = nil
			for side := range n.Inputs {
				now.Inputs = append(now.Inputs, visit(input(n, side)))
			}
			copies[n], out.Nodes = &now, append(out.Nodes, &now)
		}
		return copies[n]
	}
	for _, o := range OutputsOf(p) {
		visit(o.Node)
	}
	return &out
}

func scansBelow(n *plan.Node, seen map[*plan.Node]bool) (scans []*plan.Node) {
	if seen[n] {
		return nil
	}
	seen[n] = true
	if IsScan(n) {
		return []*plan.Node{n}
	}
	for _, in := range n.Inputs {
		scans = append(scans, scansBelow(in, seen)...)
	}
	return scans
}
