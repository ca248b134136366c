package sqljob

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/optimize"
)

// Restoring returns the job with its outputs in the generations that the graph of a checkpoint has them in. It is
// for a checkpoint whose stored plan is not at hand, so nothing can be rebuilt.
func (j *Job) Restoring(g *dataflow.Graph, force bool) (*Job, error) {
	j = j.inVersionOfGraph(g)
	h := j.header
	h.Readers, h.JoinOrders = map[string]string{}, joinOrdersIn(g)
	for _, op := range g.Operators {
		h.Generation = max(h.Generation, optimize.GenerationOf(string(op.Name)))
	}
	var outputs []placement
	for _, o := range outputsOf(j.plan) {
		var at placement
		var readers map[string]string
		for generation := h.Generation; generation >= 0; generation-- {
			try := placed(o, generation, false)
			if o.view {
				try.name = cmp.Or(sinkIn(g, o), try.name)
			}
			if shared := j.readersIn(g, o, try); readers == nil || shared != nil && len(shared) < len(readers) {
				at, readers = try, shared
			}
		}
		if carried, ok := carriedIn(g, o); ok && (readers == nil || carried.remembers()) {
			at, readers = carried, map[string]string{}
		}
		if readers == nil && !force {
			return nil, fmt.Errorf("the checkpoint has no state for this query of %s, and its own plan is not on this "+
				"cluster: restore it with the file that made it, and upgrade the job afterwards", o.table)
		}
		maps.Copy(h.Readers, readers)
		at.readers = h.Readers
		outputs = append(outputs, at)
	}
	plan, err := layOut(j.plan, j.plan, outputs, nil)
	if err != nil {
		return nil, err
	}
	h.TTLToggled = ttlToggledSince(g, plan)
	restoreGroupIDs(plan, g)
	if slices.ContainsFunc(outputs, func(at placement) bool { return at.stored }) {
		return store(j.connectors, h, plan, j.plan)
	}
	return store(j.connectors, h, plan)
}

// sinkIn returns the name of a view's sink in a graph, or "". That of a derived view is younger than its state.
func sinkIn(g *dataflow.Graph, o output) (name string) {
	for _, op := range g.Operators {
		if op.Kind == dataflow.KindSink && optimize.BaseName(string(op.Name)) == o.Name && (name == "" || !IsStaged(&op)) {
			name = string(op.Name)
		}
	}
	return name
}

// readersIn returns the sources of other generations that a graph has in place of the scans of a placed output. It
// returns nil if the graph lacks some state of the output.
func (j *Job) readersIn(g *dataflow.Graph, o output, at placement) map[string]string {
	if o.view && g.Operator(dataflow.OperatorID(at.name)) == nil {
		return nil
	}
	readers, upstream := map[string]string{}, g.Upstream(dataflow.OperatorID(at.name))
	orders := joinOrdersOf(g.Operator(dataflow.OperatorID(at.name)))
	for _, n := range only(j.plan, o.Inputs[0]).Nodes {
		name := dataflow.OperatorID(at.nameOf(n))
		if n.State().Keeps == "" || orders.replace(string(name)) || g.Operator(name) != nil && (!o.view || upstream[name]) {
			continue
		}
		i := slices.IndexFunc(g.Operators, func(op dataflow.Operator) bool {
			sameTable := optimize.BaseName(string(op.Name)) == optimize.BaseName(n.Name)
			return op.Kind == dataflow.KindSource && upstream[op.Name] && sameTable
		})
		if i < 0 || !isScan(n) {
			return nil
		}
		readers[at.nameOf(n)] = string(g.Operators[i].Name)
	}
	return readers
}
