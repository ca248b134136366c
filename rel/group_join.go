package rel

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// GroupJoin is an inner join and the Aggregate or TopN above it in one operator, which FuseJoins makes. Each group is
// one left row with the right rows of its lifetime, so the right rows need not be kept. The group's result is emitted,
// and its state is freed, when the watermark has passed the left row's column Until.
type GroupJoin struct {
	Join  Join
	Until string
	Then  Op
}

func (o GroupJoin) String() string {
	return fmt.Sprintf("GroupJoin until %s: %s; %s", o.Until, o.Join, o.Then)
}

func (GroupJoin) arity() int { return 2 }

func (o GroupJoin) derive(n *Node) error {
	var parts Plan
	joined, err := parts.Add(n.Name, o.Join, n.Inputs...)
	if err != nil {
		return err
	}
	above, err := parts.Add(n.Name, o.Then, joined)
	if err != nil {
		return err
	}
	if fused, ok := groupJoinOf(above); !ok || fused.Until != o.Until {
		return fmt.Errorf("%s and %s cannot be fused", o.Join, o.Then)
	}
	n.Schema, n.Key, n.Mode = above.Schema, above.Key, Append
	return nil
}

// FuseJoins returns a plan in which a GroupJoin replaces each pair of nodes that allows it:
//
//   - an inner join of inputs that only grow, whose left keys include the key of the left input;
//   - whose residual condition is RightTime BETWEEN LeftTime AND another left column;
//   - which only an Aggregate or a TopN without a window reads, grouped by left columns that include that key, and
//     computed from right columns alone.
//
// The result of a group is the same, but it appears only when it is final. The new node has the upper one's name.
func (p *Plan) FuseJoins() (*Plan, error) {
	readers := map[*Node]int{}
	for _, n := range p.Nodes {
		for _, in := range n.Inputs {
			readers[in]++
		}
	}
	out, now := *p, map[*Node]*Node{}
	out.Nodes = nil
	for _, was := range p.Nodes {
		inputs := make([]*Node, len(was.Inputs))
		for i, in := range was.Inputs {
			inputs[i] = now[in]
		}
		n, err := was, error(nil)
		if fused, ok := groupJoinOf(&Node{Op: was.Op, Inputs: inputs}); ok && readers[was.Inputs[0]] == 1 {
			out.Nodes = slices.DeleteFunc(out.Nodes, func(n *Node) bool { return n == inputs[0] })
			n, err = out.Add(was.Name, fused, inputs[0].Inputs...)
		} else if !slices.Equal(inputs, was.Inputs) {
			n, err = out.Add(was.Name, was.Op, inputs...)
		} else {
			out.Nodes = append(out.Nodes, was)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", was.Name, err)
		}
		now[was] = n
	}
	return &out, nil
}

// groupJoinOf returns the operator that computes a node from the inputs of the join below it.
func groupJoinOf(n *Node) (GroupJoin, bool) {
	if len(n.Inputs) != 1 || n.Inputs[0].Mode != Append {
		return GroupJoin{}, false
	}
	join, ok := n.Inputs[0].Op.(Join)
	if !ok || join.Kind != InnerJoin {
		return GroupJoin{}, false
	}
	left, right := n.Inputs[0].Inputs[0], n.Inputs[0].Inputs[1]
	group, reads, ok := groupsOf(n.Op)
	_, groupErr := left.Indexes(group)
	_, readsErr := right.Indexes(reads)
	until := join.lifetime(left, right)
	ok = ok && groupErr == nil && readsErr == nil && until != "" && left.uniqueBy(join.LeftKeys) && left.uniqueBy(group)
	return GroupJoin{join, until, n.Op}, ok
}

// groupsOf returns the columns by which an operator groups, and the others that it computes with. It returns false
// for an expression, which might fail for a row that would not have been joined.
func groupsOf(op Op) (group, reads []string, ok bool) {
	switch op := op.(type) {
	case Aggregate:
		for _, c := range op.Calls {
			if c.Filter != nil || c.Argument != nil && nameOf(c.Argument) == "" {
				return nil, nil, false
			}
			if c.Argument != nil {
				reads = append(reads, nameOf(c.Argument))
			}
		}
		return op.Keys, reads, op.Window == nil
	case TopN:
		for _, k := range op.Order {
			reads = append(reads, k.Column)
		}
		return op.Partition, reads, op.Window == nil
	default:
		return nil, nil, false
	}
}

// nameOf returns the name of the column that an expression is, or "".
func nameOf(e *expr.Expr) string {
	if e.Op != "col" || len(e.Name) != 1 {
		return ""
	}
	return e.Name[0]
}

// lifetime returns the left column until which a left row joins right ones, or "" if the residual condition says
// anything else.
func (o Join) lifetime(left, right *Node) (until string) {
	if o.Residual == nil || o.Residual.Op != "and" || len(o.Residual.Args) != 2 {
		return ""
	}
	begins := false
	for _, e := range o.Residual.Args {
		if e.Op != "<=" && e.Op != ">=" {
			return ""
		}
		early, late := nameOf(e.Args[0]), nameOf(e.Args[1])
		if e.Op == ">=" {
			early, late = late, early
		}
		switch {
		case early == o.LeftTime && late == o.RightTime:
			begins = true
		case early == o.RightTime:
			until = late
		}
	}
	if !begins || !left.hasTime(o.LeftTime) || !left.hasTime(until) || !right.hasTime(o.RightTime) {
		return ""
	}
	return until
}

func (n *Node) hasTime(name string) bool {
	i := n.Schema.Index(name)
	return i >= 0 && n.Schema.Fields[i].Type.Kind == column.KindTimestamp
}
