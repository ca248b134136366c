package plan

import (
	"fmt"
	"slices"
)

// This file says which nodes can be balanced, and names the operators that this adds. A balanced node has further
// operators, which divide work among all subtasks that would otherwise fall to one:
//
//	Aggregate  first stages keep the values of DISTINCT, by the key and a hash of the value
//	Scan       all subtasks read the files of a Delta table's large commits
//
// Both only cost time in a job with one subtask, and the first changes the layout of state. So the plan of a text has
// no balanced node. The job manager adds a node to Plan.Balanced when it starts without state, and it then stays there.

// IsBalanced reports whether the plan balances a node.
func (p *Plan) IsBalanced(n *Node) bool { return slices.Contains(p.Balanced, n.Name) }

// BalancingOperators returns the names of the operators that divide a node's work if it is balanced. It returns nil
// for a node that cannot be balanced. The names are stored with checkpoints.
func (n *Node) BalancingOperators() (names []string) {
	switch op := n.Op.(type) {
	case Scan:
		if op.Follow != 0 {
			return []string{n.Name + " files"}
		}
	case Aggregate:
		for i := range op.DistinctStages() {
			names = append(names, fmt.Sprint(n.Name, " distinct ", i))
		}
	}
	return names
}

// DistinctStages returns the indexes of the calls whose values each first stage of a balanced aggregate divides. Calls
// with the same argument share a stage, whatever their filters are. A window has a stage for its first argument only.
func (o Aggregate) DistinctStages() (stages [][]int) {
	for k, c := range o.Calls {
		if !c.Distinct || !slices.Contains([]string{"count", "sum", "avg"}, c.Function) {
			continue
		}
		sameArgument := func(calls []int) bool { return o.Calls[calls[0]].Argument.Format() == c.Argument.Format() }
		i := slices.IndexFunc(stages, sameArgument)
		if i >= 0 {
			stages[i] = append(stages[i], k)
		} else if o.Window == nil || stages == nil {
			stages = append(stages, []int{k})
		}
	}
	return stages
}
