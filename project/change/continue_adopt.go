package change

import (
	"slices"

	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/udf"
)

// This file lets the nodes of a changed query run under the names of old ones, and so with their state.

// inPlace returns a node that goes on where an old one is. Each row that it retracts is one that the old node has
// emitted, so the two may differ only in the names of the result, and below the nodes that retract.
func (c *continuation) inPlace(n, was *plan.Node) *plan.Node {
	switch {
	case n.Mode != was.Mode:
		return nil
	case n.Mode != plan.Retract:
		return c.onward(n)
	case IsScan(n) && c.matched[n] == was:
		return c.named(was.Name, n, n.Op, copied{})
	}
	if kept := c.unchanged(n, was); kept != nil {
		return kept
	}
	if keepsRows(n) {
		return c.adopt(n, was)
	}
	_, projects := n.Op.(plan.Project)
	_, projected := was.Op.(plan.Project)
	same := plan.Fingerprint(n.Op) == plan.Fingerprint(was.Op) ||
		projects && projected && slices.Equal(c.origins.of(n), c.origins.of(was))
	if !same || IsScan(n) || !c.sameInputs(n, was) {
		return nil
	}
	var inputs []*plan.Node
	for side, in := range n.Inputs {
		inputs = append(inputs, c.inPlace(in, was.Inputs[side]))
	}
	return c.add(n, n.Op, copied{}, inputs...)
}

// unchanged returns the rows of a node from an old one that runs on with all that is below it, or nil.
func (c *continuation) unchanged(n, was *plan.Node) *plan.Node {
	columns, ok := c.columnsFrom(was, n)
	if !ok || c.JoinOrders.hide(was.Name) {
		return nil
	}
	self := Output{Node: was}
	old, err := optimize.Trim(was, false)
	if err != nil || c.facts.Failing || c.readsStaleColumn(old) || c.cannotRestore(self) ||
		c.replacedInput([]Output{self}) != "" || c.unfitInput([]Output{self}) != "" {
		return nil
	}
	return c.add(n, columns, copied{}, old)
}

// sameInputs reports whether the columns that the inputs of two nodes have in common have the same types and origins.
func (c *continuation) sameInputs(n, was *plan.Node) bool {
	return slices.EqualFunc(n.Inputs, was.Inputs, func(in, old *plan.Node) bool {
		return !slices.ContainsFunc(in.Names(), func(name string) bool {
			return old.Schema.Index(name) >= 0 && needsColumn(n, name) &&
				(!typeOf(in, name).Equal(typeOf(old, name)) || c.origins.column(in, name) != c.origins.column(old, name))
		})
	})
}

// needsColumn reports whether a column of its input matters to a node.
func needsColumn(n *plan.Node, name string) bool {
	return n.Schema.Index(name) >= 0 || optimize.NamedBy(n.Op)(name)
}

// adopt returns a stateful node under the name of an old one, or nil if the state does not fit. A column that the state
// has and the node no longer needs is null from now on.
func (c *continuation) adopt(n, was *plan.Node) *plan.Node {
	if c.JoinOrders.Replace(was.Name) { // its order depends on the joins and filters below it
		return c.unchanged(n, was)
	}
	_, joins := was.Op.(plan.Join)
	if plan.StoredName(n.Op) != plan.StoredName(was.Op) || n.Mode != was.Mode || !c.sameInputs(n, was) ||
		!c.mayChange(was, n) || joins && c.cannotRestore(Output{Node: was}) {
		return nil
	}
	op, aggregates := n.Op.(plan.Aggregate)
	if aggregates && n.Mode == plan.Append {
		return c.adoptWindows(n, op, was)
	}
	does, did := plan.Fingerprint(n.Op), plan.Fingerprint(was.Op)
	if aggregates && n.Inputs[0].Mode == plan.Append {
		does, did = udf.WithoutPickles(does), udf.WithoutPickles(did)
	}
	if does != did {
		return nil
	}
	var inputs []*plan.Node
	for side, in := range n.Inputs {
		old := was.Inputs[side]
		now := c.inPlace(in, old)
		if !aggregates && !slices.Equal(in.Names(), old.Names()) {
			if in.Mode == plan.Retract || shared(in.Names(), old.Names()) < len(in.Names()) {
				return nil
			}
			padded := plan.Pick(old.Names())
			for i, f := range old.Schema.Fields {
				if in.Schema.Index(f.Name) < 0 {
					padded.Columns[i].Value = plan.Null(f.Type)
				}
			}
			now = c.add(in, padded, copied{}, now)
		}
		inputs = append(inputs, now)
	}
	kept := c.named(was.Name, n, n.Op, copied{}, inputs...)
	switch {
	case kept == nil || !kept.Schema.Struct().Equal(was.Schema.Struct()):
		return nil
	case slices.Equal(kept.Names(), n.Names()):
		return kept
	}
	return c.add(n, plan.Pick(n.Names()), copied{}, kept)
}

// adoptWindows is adopt for an aggregate in windows. The old calls keep their places, and the new ones follow them.
func (c *continuation) adoptWindows(n *plan.Node, op plan.Aggregate, was *plan.Node) *plan.Node {
	old := was.Op.(plan.Aggregate)
	merged := plan.Aggregate{Keys: op.Keys, Window: op.Window}
	if plan.Fingerprint(merged) != plan.Fingerprint(plan.Aggregate{Keys: old.Keys, Window: old.Window}) {
		return nil
	}
	merged.Added = old.Added
	names, taken := c.oldCalls(n, was), was.Names()
	for _, call := range old.Calls {
		f, err := call.Bind(was.Inputs[0])
		if err != nil {
			return nil
		}
		now := call
		now.Argument, now.Filter = plan.Null(f.Argument), nil
		if i := slices.Index(names, call.Name); i >= 0 {
			now = op.Calls[i]
		}
		if g, err := now.Bind(n.Inputs[0]); err != nil || !g.Argument.Equal(f.Argument) {
			return nil
		}
		now.Name = call.Name
		merged.Calls = append(merged.Calls, now)
	}
	var m copied
	result := plan.Pick(n.Names())
	for i, call := range op.Calls {
		at := n.Schema.Index(call.Name)
		if names[i] == "" {
			m.partial = append(m.partial, call.Name)
			call.Name = plan.NewName(call.Name, taken)
			names[i], taken = call.Name, append(taken, call.Name)
			merged.Calls, merged.Added = append(merged.Calls, call), merged.Added+1
		}
		result.Columns[at].Value = plan.Col(names[i])
	}
	kept := c.named(was.Name, n, merged, m, c.inPlace(n.Inputs[0], was.Inputs[0]))
	if kept == nil || !exec.SameAccumulators(was, kept) {
		return nil
	}
	if c.previous.Plan.IsBalanced(was) && !exec.HasTwoStages(kept) { // a new call depends on the order of rows
		return nil
	}
	return c.add(n, result, copied{}, kept)
}

// mayChange reports whether all other outputs that use an old node want it to become the same new one.
func (c *continuation) mayChange(was, n *plan.Node) bool {
	users := OutputsOf(&plan.Plan{Nodes: FedBy(c.previous.Plan, was)})
	return c.values[was].All == c.values[n].All || !slices.ContainsFunc(OutputsOf(c.next), func(o Output) bool {
		used := slices.ContainsFunc(users, func(user Output) bool { return c.succeeds(o, user) })
		return used && !slices.Contains(Only(c.next, o.Node).Nodes, n)
	})
}

// hasMoreCalls reports whether adoptWindows has added calls to a node since another output was planned with it.
func hasMoreCalls(now, planned *plan.Node) bool {
	op, _ := now.Op.(plan.Aggregate)
	return op.Added > 0 && shared(planned.Names(), now.Names()) == len(planned.Names())
}
