package change

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// reroutedInputs returns the new inputs of an output that are taken to have the records of those that it has left,
// because one of them is a table of the lake. That is so if a view below it moves out of the job or into it. A position
// in the old input says nothing about the new one. old may be nil.
func (p *planPair) reroutedInputs(o Output, old *Output) (tables []string) {
	if old == nil {
		return nil
	}
	inLake := func(n *plan.Node) bool { return LakeTableOf(n.Op.(plan.Scan)) != "" }
	left := p.scansNotIn(*old, o)
	for _, n := range p.scansNotIn(o, *old) {
		if len(left) > 0 && inLake(n) || slices.ContainsFunc(left, inLake) {
			tables = append(tables, optimize.BaseName(n.Name))
		}
	}
	return tables
}

// scansNotIn returns the scans of an output whose tables another does not read, under any name.
func (p *planPair) scansNotIn(o, other Output) []*plan.Node {
	nodes, tables := Only(p.next, other.Node).Nodes, tablesOf(other.Node)
	return slices.DeleteFunc(Only(p.next, o.Node).Nodes, func(n *plan.Node) bool {
		return !IsScan(n) || scanAmong(nodes, n) != nil || slices.Contains(tables, optimize.BaseName(n.Name))
	})
}

// whyNoPosition returns why an output with rerouted inputs cannot continue, or "". It would repeat its old rows, or
// overwrite its totals with those of the records that are left. It still continues if that saves the history of
// another input.
func (p *planner) whyNoPosition(o Output, old *Output, r replay) string {
	if r.gap == "" || r.exclusive {
		return ""
	}
	c := p.newContinuation(o, old, r)
	if c.rerouted == nil || c.gaps != nil {
		return ""
	}
	var names []string
	for _, table := range c.rerouted {
		names = append(names, p.nameInText(table))
	}
	return "it has no position in its new input " + strings.Join(names, " and ")
}

// Summarizes reports whether a row of an output can depend on many records, other than through a join or a key.
func Summarizes(output *plan.Node) bool {
	return slices.ContainsFunc(Only(new(plan.Plan), output.Inputs[0]).Nodes, func(n *plan.Node) bool {
		switch n.Op.(type) {
		case plan.Normalize, plan.Upserts, plan.Join, plan.IntervalJoin, plan.TemporalJoin, plan.LookupJoin:
			return false
		}
		return keepsRows(n)
	})
}
