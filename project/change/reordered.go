package change

import (
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A job may run some joins in another order than its plan has them. The rules must not count on the state of those.

// A JoinOrder is the stored form of an optimize.JoinOrder.
type JoinOrder struct {
	Joins []string        `json:"joins"`
	Plan  json.RawMessage `json:"plan"`
}

// JoinOrders are those of a job.
type JoinOrders []JoinOrder

// Replace reports whether a node runs in another order, so that no operator has its state.
func (all JoinOrders) Replace(node string) bool {
	return slices.ContainsFunc(all, func(o JoinOrder) bool { return slices.Contains(o.Joins, node) })
}

// hide reports whether not even its result is computed.
func (all JoinOrders) hide(node string) bool {
	return all.Replace(node) && !slices.ContainsFunc(all, func(o JoinOrder) bool { return o.endsWith(node) })
}

func (o JoinOrder) endsWith(node string) bool {
	return len(o.Joins) > 0 && o.Joins[len(o.Joins)-1] == node
}

// Within returns those whose results a plan has.
func (all JoinOrders) Within(p *plan.Plan) JoinOrders {
	return slices.DeleteFunc(slices.Clone(all), func(o JoinOrder) bool {
		return !slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool { return o.endsWith(n.Name) })
	})
}

// checkDroppedOrders refuses a plan that keeps a join without its order, because that join would start empty.
func (p *planner) checkDroppedOrders(logical *plan.Plan) {
	kept := p.JoinOrders.Within(logical)
	for _, n := range logical.Nodes {
		if p.JoinOrders.Replace(n.Name) && !kept.Replace(n.Name) {
			p.refuse("%s has no state, because its view runs the joins in another order: change that view first", n.Name)
		}
	}
}

// nameOf returns the name under which they replace a node in whichever generation, or "".
func (all JoinOrders) nameOf(n *plan.Node) string {
	for _, o := range all {
		for _, name := range o.Joins {
			if optimize.BaseName(name) == optimize.BaseName(n.Name) {
				return name
			}
		}
	}
	return ""
}

// ApplyTo returns a plan as it runs with the orders.
func (all JoinOrders) ApplyTo(p *plan.Plan, functions expr.Functions) (*plan.Plan, error) {
	var orders []optimize.JoinOrder
	for _, o := range all {
		decoded, err := plan.Decode(o.Plan, functions)
		if err != nil {
			return nil, err
		}
		orders = append(orders, optimize.JoinOrder{Joins: o.Joins, Plan: decoded})
	}
	return optimize.Reorder(p, orders)
}

// ByView returns exec.Options.JoinOrders for a plan.
func (all JoinOrders) ByView(p *plan.Plan) map[string]json.RawMessage {
	if len(all) == 0 {
		return nil
	}
	texts := map[string]json.RawMessage{}
	for _, o := range OutputsOf(p) {
		if own := all.Within(Only(p, o.Node)); len(own) > 0 {
			texts[o.Name], _ = json.Marshal(own) // they were read from JSON
		}
	}
	return texts
}

// joinOrdersOf returns those that the sink of a view declares. It may be another operator, or nil.
func joinOrdersOf(sink *dataflow.Operator) (all JoinOrders) {
	if d, _ := DeclarationOf(sink); json.Unmarshal(d.JoinOrders, &all) != nil {
		return nil // then no state is found for a reordered join
	}
	return all
}

// joinOrdersIn returns those of all views of a graph, each once.
func joinOrdersIn(g *dataflow.Graph) (all JoinOrders) {
	for i := range g.Operators {
		for _, o := range joinOrdersOf(&g.Operators[i]) {
			if !slices.ContainsFunc(o.Joins, all.Replace) {
				all = append(all, o)
			}
		}
	}
	return all
}
