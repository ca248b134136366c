package plan

import (
	"fmt"
	"slices"
)

// ExemptFromTTL reports whether the plan has a TTL that the state of a node ignores, because its expiry would double a
// key. That holds for the rows of a keyed source. It also holds for a deduplication that gives a view its key, if that
// view only appends and so cannot replace a row. A balanced aggregate, which got the TTL by an upgrade, would count a
// value twice, because its first stages cannot tell whether a group is idle.
func (p *Plan) ExemptFromTTL(n *Node) bool {
	switch n.Op.(type) {
	case Normalize:
		return p.TTL > 0
	case Aggregate:
		return p.TTL > 0 && p.IsBalanced(n) && n.State().Expires
	case FirstRow:
		return p.TTL > 0 && slices.ContainsFunc(p.Nodes, func(out *Node) bool {
			_, isView := out.Op.(Materialize)
			return isView && out.Mode == Append && out.Key != nil && slices.Contains(keyOrigins(out), n)
		})
	}
	return false
}

// keyOrigins returns the nodes that emit rows for each of their keys, and whose rows reach a node without being grouped
// or replaced by key on the way.
func keyOrigins(of *Node) (origins []*Node) {
	seen := map[*Node]bool{}
	var visit func(n *Node)
	visit = func(n *Node) {
		if seen[n] {
			return
		}
		seen[n] = true
		inputs := n.Inputs
		switch op := n.Op.(type) {
		case Aggregate, FirstRow, Normalize:
			origins, inputs = append(origins, n), nil
		case TopN:
			origins = append(origins, n)
			if n.DeduplicatesBy() != nil {
				inputs = nil
			}
		case Upserts:
			inputs = nil
		case TemporalJoin, LookupJoin:
			inputs = inputs[:1]
		case Join:
			if op.Kind == SemiJoin || op.Kind == AntiJoin {
				inputs = inputs[:1]
			}
		}
		for _, in := range inputs {
			visit(in)
		}
	}
	visit(of)
	return origins
}

// TTLWarning says that the TTL does not bound the state of a node, or that it can repeat keys in an output. It returns
// "" if neither is so.
func (p *Plan) TTLWarning(n *Node) string {
	const exempt = "the state TTL does not apply to %s, because %s. Its state grows with the number of keys: " +
		"plan for that size, or %s"
	switch n.Op.(type) {
	case Normalize:
		if p.ExemptFromTTL(n) {
			return fmt.Sprintf(exempt, n.Name, "an update or a delete must find the row of its key",
				"delete old keys in the source")
		}
	case FirstRow:
		if p.ExemptFromTTL(n) {
			return fmt.Sprintf(exempt, n.Name, "its view would get a key twice",
				"deduplicate within a window, or use INSERT INTO")
		}
	case Aggregate:
		if p.ExemptFromTTL(n) {
			return fmt.Sprintf(exempt, n.Name, "it began without a TTL and keeps its distinct values in two stages",
				"rebuild its outputs with weir rebuild")
		}
	case Materialize:
		if n.Key == nil {
			return p.repeatsKeys(n, "select the columns of that key, without UNION ALL")
		}
	case Write:
		return p.repeatsKeys(n, "write to a table with a PRIMARY KEY")
	}
	return ""
}

func (p *Plan) repeatsKeys(output *Node, cure string) string {
	if p.TTL == 0 {
		return ""
	}
	for _, n := range keyOrigins(output) {
		if p.StateOf(n).Expires {
			return fmt.Sprintf("this output has no key, so it gets a second row when a key of %s returns after the state TTL: "+
				"remove the TTL, or %s", n.Name, cure)
		}
	}
	return ""
}
