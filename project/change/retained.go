package change

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file decides whether the state of the previous plan is fit for a derivation.

// reusable returns an old node, which has the rows of a new one, as it would run in the place of that. It returns nil
// if its state lacks rows, or if it cannot run on.
func (p *planPair) reusable(was, n *plan.Node) *plan.Node {
	previous, self := p.previous.Plan, []Output{{Node: was}}
	expires := previous.TTL > 0 && previous.StateOf(was).Expires
	if expires || slices.Contains(p.previous.Partial, was.Name) || p.cannotRestore(self[0]) || p.replacedInput(self) != "" {
		return nil
	}
	if p.JoinOrders.hide(was.Name) {
		return nil
	}
	runs := slices.ContainsFunc(Only(previous, was).Nodes, func(below *plan.Node) bool {
		return IsScan(below) && (p.facts.Ends == nil || !p.facts.Ends(p.previous.readerOf(below.Name)))
	})
	old, err := optimize.Trim(was, false)
	if err != nil || !runs || p.readsStaleColumn(old) || p.mayRejectMore(old, n) || p.lostColumnBelow(old) != "" {
		return nil
	}
	return old
}

// mustReplay reports whether an output reads its inputs in a new way that the state of some old outputs does not reflect,
// and can be computed again from them. If it cannot, that state is used all the same, with an exception.
func (p *planReport) mustReplay(o Output, old ...*plan.Node) bool {
	return compareInputs(o.Node, old...) != inputChange{} && p.replayOf(o).gap == ""
}

// mustReparse reports whether the rows of an output whose query has not changed are out of date, because its records now
// give other rows, and can be computed again. A new start alone is no reason: it applies only to a new reader.
func (p *planReport) mustReparse(o, was Output) bool {
	if p.facts.CaughtUp || p.MicroBatches || compareInputs(o.Node, was.Node).rows == "" {
		return false
	}
	r := p.replayOf(o)
	r.rememberGap(&was)
	return r.gap == ""
}

// readsStaleColumn reports whether trimmed old nodes read a column that now has another type, or that its database
// table may no longer have.
func (p *planPair) readsStaleColumn(old *plan.Node) bool {
	for _, n := range Only(p.next, old).Nodes {
		scan, _ := n.Op.(plan.Scan)
		twin := p.twinAmong(p.next.Nodes, p.stored[n.Name])
		if twin == nil {
			continue
		}
		declared := twin.Op.(plan.Scan).Declared
		for _, f := range scan.Declared {
			now := column.FieldIndex(declared, f.Name)
			stale := now >= 0 && !declared[now].Type.Equal(f.Type) || now < 0 && scan.Format == nil
			if stale && scan.Columns.Index(f.Name) >= 0 {
				return true
			}
		}
	}
	return false
}

// mayRejectMore reports whether trimmed old nodes compute something that a new node does not need, such as a dropped
// aggregate, and that may fail on a record which the new query accepts.
func (p *planPair) mayRejectMore(old, n *plan.Node) bool {
	needed := map[string]bool{}
	for _, below := range Only(p.next, n).Nodes {
		for _, value := range p.values[below].Columns() {
			needed[value] = true
		}
	}
	nodes := Only(p.next, old).Nodes
	values := optimize.Values(nodes)
	for _, below := range nodes {
		for i, value := range values[below].Columns() {
			if needed[value] {
				continue
			}
			var rejects bool
			switch op := below.Op.(type) {
			case plan.Scan:
				rejects = p.previous.Plan.Errors.Action != plan.Fail
			case plan.Project:
				rejects = mayFail(op.Columns[i].Value)
			case plan.Aggregate:
				call := i + len(op.Calls) - len(below.Schema.Fields)
				rejects = call >= 0 && slices.ContainsFunc(plan.Exprs(op.Calls[call]), mayFail)
			}
			if rejects || p.facts.Failing {
				return true
			}
		}
	}
	return false
}

// mayFail reports whether an expression can fail for another reason than an overflow.
func mayFail(e *expr.Expr) bool {
	safe := []string{"col", "and", "or", "not", "isnull", "case", "=", "!=", "<", "<=", ">", ">=", "+", "-", "*", "neg"}
	return len(plan.Reads(e)) > 0 && (!slices.Contains(safe, e.Op) || slices.ContainsFunc(e.Args, mayFail))
}

// partialState returns Past.Partial for the plan that was laid out.
func (p *planReport) partialState(logical *plan.Plan) (names []string) {
	continued := map[*plan.Node]bool{}
	for _, o := range OutputsOf(logical) {
		if !slices.ContainsFunc(p.changes, func(c *model.OutputChange) bool {
			return c.Name == o.Table && c.Way == model.WayContinue
		}) {
			continue
		}
		top := o.Inputs[0] // a view that retracts equals the result of its last state
		for len(top.Inputs) == 1 && top.State().Keeps == "" {
			top = top.Inputs[0]
		}
		for _, n := range Only(logical, o.Node).Nodes {
			continued[n] = continued[n] || n != top || !o.View || o.Mode == plan.Append
		}
	}
	previous, values := p.previous.Plan, optimize.Values(logical.Nodes)
	for _, n := range logical.Nodes {
		was := p.stored[n.Name]
		expired := was != nil && previous.TTL > 0 && logical.TTL == 0 && previous.StateOf(was).Expires
		changed := continued[n] && values[n].All != p.values[was].All
		if n.RetainsResult() && (expired || changed || slices.Contains(p.previous.Partial, n.Name)) {
			names = append(names, n.Name)
		}
	}
	return names
}
