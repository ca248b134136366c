package change

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// Restore lays out the plan of a text with its outputs in the generations that the graph of a checkpoint has them in. It
// is for a checkpoint whose stored plan is not at hand, so nothing can be rebuilt. force accepts outputs without state.
func Restore(own *plan.Plan, g *dataflow.Graph, force bool) (d Decision) {
	d.Readers, d.JoinOrders = map[string]string{}, joinOrdersIn(g)
	for _, op := range g.Operators {
		d.Generation = max(d.Generation, optimize.GenerationOf(string(op.Name)))
	}
	var outputs []placement
	for _, o := range OutputsOf(own) {
		var at placement
		var readers map[string]string
		for generation := d.Generation; generation >= 0; generation-- {
			try := placed(o, generation, false)
			if o.View {
				try.name = cmp.Or(sinkIn(g, o), try.name)
			}
			if shared := readersIn(g, o, try); readers == nil || shared != nil && len(shared) < len(readers) {
				at, readers = try, shared
			}
		}
		// With force, an INSERT starts without the state, because the guards that it would be given may not fit.
		if carried, ok := carriedIn(g, o); ok && (readers == nil && (o.View || !force) || carried.remembers(o)) {
			at, readers = carried, map[string]string{}
		}
		if sink, stored := sinkOfQuery(g, o); sink != nil && !force && !at.stored && otherColumn(stored, o) != "" &&
			stored.Fingerprint != o.Op.(plan.Materialize).Fingerprint {
			return Decision{Err: fmt.Errorf("the checkpoint has the state of %s with other columns: %s",
				o.Table, otherColumn(stored, o))}
		}
		if readers == nil && !force {
			return Decision{Err: fmt.Errorf("the checkpoint has no state for this query of %s, and its own plan is not on this "+
				"cluster: restore it with the pack or the file that made it, and upgrade the job afterwards", o.Table)}
		}
		maps.Copy(d.Readers, readers)
		at.readers = d.Readers
		outputs = append(outputs, at)
	}
	if d.Plan, d.Err = layOut(own, own, outputs, nil); d.Err != nil {
		return d
	}
	d.TTLToggled = ttlToggledSince(g, d.Plan)
	restoreGroupIDs(d.Plan, g)
	if slices.ContainsFunc(outputs, func(at placement) bool { return at.stored }) {
		d.Target = own
	}
	return d
}

// sinkIn returns the name of a view's sink in a graph, or "". That of a derived view is younger than its state.
func sinkIn(g *dataflow.Graph, o Output) (name string) {
	for _, op := range g.Operators {
		d, _ := DeclarationOf(&op)
		if op.Kind == dataflow.KindSink && optimize.BaseName(string(op.Name)) == o.Name && (name == "" || !d.Staged) {
			name = string(op.Name)
		}
	}
	return name
}

// readersIn returns the sources of other generations that a graph has in place of the scans of a placed output. It
// returns nil if the graph lacks some state of the output.
func readersIn(g *dataflow.Graph, o Output, at placement) map[string]string {
	if o.View && g.Operator(dataflow.OperatorID(at.name)) == nil {
		return nil
	}
	readers, upstream := map[string]string{}, g.Upstream(dataflow.OperatorID(at.name))
	orders := joinOrdersOf(g.Operator(dataflow.OperatorID(at.name)))
	for _, n := range Only(new(plan.Plan), o.Inputs[0]).Nodes {
		name := dataflow.OperatorID(at.nameOf(n))
		if n.State().Keeps == "" || orders.Replace(string(name)) || g.Operator(name) != nil && (!o.View || upstream[name]) {
			continue
		}
		i := slices.IndexFunc(g.Operators, func(op dataflow.Operator) bool {
			sameTable := optimize.BaseName(string(op.Name)) == optimize.BaseName(n.Name)
			return op.Kind == dataflow.KindSource && upstream[op.Name] && sameTable
		})
		if i < 0 || !IsScan(n) {
			return nil
		}
		readers[at.nameOf(n)] = string(g.Operators[i].Name)
	}
	return readers
}

// ttlToggledSince returns header.TTLToggled for a plan that restores the state of a graph.
func ttlToggledSince(g *dataflow.Graph, p *plan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		return keepsSourceKeys(n) && slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
			own := string(op.Name) == n.Name || strings.HasPrefix(string(op.Name), n.Name+" ")
			return own && op.Layout != nil && (len(op.Layout.Expiring) > 0) != (p.TTL > 0)
		})
	})
}

// DeclarationOf returns the view whose sink an operator is. op may be nil.
func DeclarationOf(op *dataflow.Operator) (d view.Declaration, isView bool) {
	isView = op != nil && op.Connector != nil && op.Connector.Kind == view.Kind &&
		json.Unmarshal([]byte(op.Connector.Options[view.DeclarationOption]), &d) == nil
	return d, isView
}
