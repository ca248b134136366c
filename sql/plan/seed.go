package plan

import "fmt"

// Seed connects new nodes to a node that already has state. It emits the current result of that node once, and then its
// changes. Checkpoints remember by the name of the Seed that it has done so.
type Seed struct{}

func (Seed) String() string { return "Seed" }
func (Seed) arity() int     { return 1 }

func (Seed) derive(n *Node) error {
	n.keepRows()
	if in := n.Inputs[0]; !in.RetainsResult() {
		return fmt.Errorf("the state of %q does not have its result", in.Name)
	}
	return nil
}

// RetainsResult reports whether all rows of the node's result can be computed from its state, unless that expires. An
// outer join does not store the rows with a null key.
func (n *Node) RetainsResult() bool {
	switch op := n.Op.(type) {
	case Aggregate:
		return op.Window == nil
	case TopN:
		return op.Window == nil
	case Join:
		return op.Kind == InnerJoin
	case Normalize:
		return true
	}
	return false
}
