package change

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// carriedIn places an output whose state has other names in a graph than its text gives it, as after it has continued
// or if another release has planned it. Each stateful node must have exactly one operator of its kind that feeds the
// same sink over the same kinds of state. The job manager then compares the guards.
func carriedIn(g *dataflow.Graph, o Output) (at placement, ok bool) {
	sink, op := storedOutput(g, o)
	if sink == nil {
		return at, false
	}
	d, _ := DeclarationOf(sink)
	kinds, orders := map[dataflow.OperatorID]string{}, joinOrdersOf(sink)
	for name := range g.Upstream(sink.Name) {
		if strings.HasPrefix(string(name), optimize.OrderedPrefix+"join_") && orders != nil {
			continue
		}
		was := g.Operator(name)
		if _, scans := d.Sources[string(name)]; scans || !o.View && was.Kind == dataflow.KindSource && isScanOf(o, name) {
			kinds[name] = optimize.BaseName(string(name))
		} else if !strings.Contains(string(name), " ") && name != sink.Name &&
			(len(was.States) > 0 || was.Kind == dataflow.KindSource) {
			kinds[name], _, _ = strings.Cut(string(name), "_")
		}
	}
	names := map[string][]string{}
	for name := range kinds {
		var below []string
		for other := range g.Upstream(name) {
			if other != name && kinds[other] != "" {
				below = append(below, kinds[other])
			}
		}
		key := fmt.Sprint(kinds[name], slices.Sorted(slices.Values(below)))
		names[key] = append(names[key], string(name))
	}
	own := rewired(Only(new(plan.Plan), o.Node), func(n *plan.Node, side int) *plan.Node { return n.Inputs[side] })
	input := own.Nodes[len(own.Nodes)-1].Inputs[0]
	for _, n := range Only(own, input).Nodes {
		switch found := names[kindsOfState(n, orders)]; {
		case orders.nameOf(n) != "":
			n.Name = orders.nameOf(n)
		case n.State().Keeps == "":
			n.Name += "_" + optimize.Hash(string(sink.Name))[:optimize.ShortHash]
		case len(found) == 1:
			n.Name = found[0]
		default:
			return at, false
		}
	}
	return placement{name: string(sink.Name), op: op, pos: o.Pos, input: input, stored: true}, true
}

// storedOutput returns the sink whose state an output may take over, or nil, and the operator that it then has. That of
// a view must have its query. A graph does not have the query of an INSERT, which goes on with the state that fits, as
// it does after an edit.
func storedOutput(g *dataflow.Graph, o Output) (*dataflow.Operator, plan.Op) {
	op, isView := o.Op.(plan.Materialize)
	if !isView {
		return onlySinkOf(g, o), o.Op
	}
	sink, d := sinkOfQuery(g, o)
	if sink == nil || d.Fingerprint != op.Fingerprint && otherColumn(d, o) != "" {
		return nil, nil
	}
	op.Fingerprint = d.Fingerprint
	op.Continued, op.FormerKey = (*plan.Continuation)(d.Continued), d.FormerKey
	return sink, op
}

// onlySinkOf returns the sink of an INSERT, or nil unless a graph has exactly one. It has two while the query changes.
func onlySinkOf(g *dataflow.Graph, o Output) (sink *dataflow.Operator) {
	for i, op := range g.Operators {
		if op.Kind == dataflow.KindSink && op.Name == dataflow.OperatorID(inGeneration(o.Name, optimize.GenerationOf(string(op.Name)))) {
			if sink != nil {
				return nil
			}
			sink = &g.Operators[i]
		}
	}
	return sink
}

// isScanOf reports whether an output reads a table under the name of a source, in whichever generation.
func isScanOf(o Output, source dataflow.OperatorID) bool {
	return slices.ContainsFunc(Only(new(plan.Plan), o.Node).Nodes, func(n *plan.Node) bool {
		return IsScan(n) && optimize.BaseName(n.Name) == optimize.BaseName(string(source))
	})
}

// sinkOfQuery returns the operator of a graph that writes a view with the same query, or nil.
func sinkOfQuery(g *dataflow.Graph, o Output) (*dataflow.Operator, view.Declaration) {
	op, _ := o.Op.(plan.Materialize)
	for i := range g.Operators {
		sink := &g.Operators[i]
		d, isView := DeclarationOf(sink)
		if isView && !d.Staged && d.Carry == nil && sink.Connector.Options[view.TableOption] == op.Table &&
			(d.Fingerprint == op.Fingerprint || migrate.SameQuery(d.Definition, op.Definition)) {
			return sink, d
		}
	}
	return nil, view.Declaration{}
}

// otherColumn says how the query of a view could get the stored columns, or returns "" if it has them.
func otherColumn(d view.Declaration, o Output) string {
	fields := o.Inputs[0].Schema.Fields
	if len(fields) != len(d.Schema.Fields) {
		return fmt.Sprintf("select only its %d stored columns", len(d.Schema.Fields))
	}
	for i, stored := range d.Schema.Fields {
		switch {
		case fields[i].Name != stored.Name:
			return fmt.Sprintf("name its column %s as it is stored, which is %s", fields[i].Name, stored.Name)
		case !fields[i].Type.Equal(stored.Type):
			return fmt.Sprintf("cast its column %s to %s, as it is stored", stored.Name, dialect.TypeName(stored.Type))
		}
	}
	return ""
}

// kindsOfState describes a node and the stateful ones below it, as carriedIn does an operator.
func kindsOfState(top *plan.Node, orders JoinOrders) string {
	var all []string
	for _, n := range Only(new(plan.Plan), top).Nodes {
		if IsScan(n) {
			all = append(all, optimize.BaseName(n.Name))
		} else if n == top || n.State().Keeps != "" && !orders.Replace(n.Name) {
			all = append(all, strings.ToLower(plan.StoredName(n.Op)))
		}
	}
	last := len(all) - 1
	return fmt.Sprint(all[last], slices.Sorted(slices.Values(all[:last])))
}

// remembers reports whether the sink of a view knows more than its text says.
func (p placement) remembers(o Output) bool {
	op, isView := p.op.(plan.Materialize)
	return isView && (op.Continued != nil || op.FormerKey != nil || op.Fingerprint != o.Op.(plan.Materialize).Fingerprint)
}
