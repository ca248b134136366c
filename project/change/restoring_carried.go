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

// carriedIn places a view whose state has other names in a graph than its text gives it, as after it has continued or
// if another release has planned it. The sink must have its query, and each stateful node exactly one operator of its
// kind over the same kinds of state. The job manager then compares the guards.
func carriedIn(g *dataflow.Graph, o Output) (at placement, ok bool) {
	op, _ := o.Op.(plan.Materialize)
	sink, d := sinkOfQuery(g, o)
	if sink == nil || d.Fingerprint != op.Fingerprint && otherColumn(d, o) != "" {
		return at, false
	}
	op.Fingerprint = d.Fingerprint
	op.Continued, op.FormerKey = (*plan.Continuation)(d.Continued), d.FormerKey
	kinds, orders := map[dataflow.OperatorID]string{}, joinOrdersOf(sink)
	for name := range g.Upstream(sink.Name) {
		if strings.HasPrefix(string(name), optimize.OrderedPrefix+"join_") && orders != nil {
			continue
		}
		if _, scans := d.Sources[string(name)]; scans {
			kinds[name] = optimize.BaseName(string(name))
		} else if was := g.Operator(name); !strings.Contains(string(name), " ") && name != sink.Name &&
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
	op := p.op.(plan.Materialize)
	return op.Continued != nil || op.FormerKey != nil || op.Fingerprint != o.Op.(plan.Materialize).Fingerprint
}
