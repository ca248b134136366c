package sqljob

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// The plan of a text has its joins in the written order, and an upgrade is decided on that plan alone. Afterwards the
// joins that start without state may get an order from statistics, which stays as long as the plan has them.
//
// Only views whose inputs are all followed Delta tables get one. Those can always be read again, so the state of such a
// join is never the only copy of any history.

// A joinOrder is the stored form of an optimize.JoinOrder.
type joinOrder struct {
	Joins []string        `json:"joins"`
	Plan  json.RawMessage `json:"plan"`
}

type joinOrders []joinOrder

// replace reports whether a node runs in another order, so that no operator has its state.
func (all joinOrders) replace(node string) bool {
	return slices.ContainsFunc(all, func(o joinOrder) bool { return slices.Contains(o.Joins, node) })
}

// hide reports whether not even its result is computed.
func (all joinOrders) hide(node string) bool {
	return all.replace(node) && !slices.ContainsFunc(all, func(o joinOrder) bool { return o.endsWith(node) })
}

func (o joinOrder) endsWith(node string) bool {
	return len(o.Joins) > 0 && o.Joins[len(o.Joins)-1] == node
}

// within returns those whose results a plan has.
func (all joinOrders) within(p *plan.Plan) joinOrders {
	return slices.DeleteFunc(slices.Clone(all), func(o joinOrder) bool {
		return !slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool { return o.endsWith(n.Name) })
	})
}

// hideRowsOf reports whether a node, if it were in a generation, would need a result that is not computed.
func (all joinOrders) hideRowsOf(top *plan.Node, generation int) bool {
	hidden := map[*plan.Node]bool{}
	for _, n := range only(new(plan.Plan), top).Nodes {
		name := inGeneration(n.Name, generation)
		readsHidden := slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return hidden[in] })
		hidden[n] = all.hide(name) || readsHidden && !all.replace(name)
	}
	return hidden[top]
}

// checkDroppedOrders refuses a plan that keeps a join without its order, because that join would start empty.
func (p *planner) checkDroppedOrders(logical *plan.Plan) {
	kept := p.JoinOrders.within(logical)
	for _, n := range logical.Nodes {
		if p.JoinOrders.replace(n.Name) && !kept.replace(n.Name) {
			p.refuse("%s has no state, because its view runs the joins in another order: change that view first", n.Name)
		}
	}
}

// nameOf returns the name under which they replace a node in whichever generation, or "".
func (all joinOrders) nameOf(n *plan.Node) string {
	for _, o := range all {
		for _, name := range o.Joins {
			if optimize.BaseName(name) == optimize.BaseName(n.Name) {
				return name
			}
		}
	}
	return ""
}

// applyTo returns a plan as it runs with the orders.
func (all joinOrders) applyTo(p *plan.Plan, functions expr.Functions) (*plan.Plan, error) {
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

// byView returns exec.Options.JoinOrders for a plan.
func (all joinOrders) byView(p *plan.Plan) map[string]json.RawMessage {
	if len(all) == 0 {
		return nil
	}
	texts := map[string]json.RawMessage{}
	for _, o := range outputsOf(p) {
		if own := all.within(only(p, o.Node)); len(own) > 0 {
			texts[o.Name], _ = json.Marshal(own) // they were read from JSON
		}
	}
	return texts
}

// joinOrdersOf returns those that the sink of a view declares. It may be another operator, or nil.
func joinOrdersOf(sink *dataflow.Operator) (all joinOrders) {
	if d, _ := declarationOf(sink); json.Unmarshal(d.JoinOrders, &all) != nil {
		return nil // then no state is found for a reordered join
	}
	return all
}

// joinOrdersIn returns those of all views of a graph, each once.
func joinOrdersIn(g *dataflow.Graph) (all joinOrders) {
	for i := range g.Operators {
		for _, o := range joinOrdersOf(&g.Operators[i]) {
			if !slices.ContainsFunc(o.Joins, all.replace) {
				all = append(all, o)
			}
		}
	}
	return all
}

// Statistics returns those of some columns of a Delta table, or the zero value.
type Statistics func(table string, columns []string) optimize.Statistics

// OrderJoins returns the job with cheaper orders for the joins that a previous version, which may be nil, does not
// have. It is j if there are none. The job's version of the dialect must be decided.
func (j *Job) OrderJoins(previous *Job, statistics Statistics) (*Job, error) {
	if j == previous || j.Replay != nil || j.keepsWrittenOrder() {
		return j, nil
	}
	var kept []*plan.Node
	if previous != nil {
		kept = append(kept, previous.plan.Nodes...)
	}
	for _, o := range outputsOf(j.plan) {
		nodes := only(j.plan, o.Node).Nodes
		if !o.view || continuationOf(&o) != nil || slices.ContainsFunc(nodes, mayLoseRecords) {
			kept = append(kept, nodes...)
		}
	}
	fixed := map[string]bool{}
	for _, n := range kept {
		fixed[n.Name] = true
	}
	free := func(n *plan.Node) bool { return !fixed[n.Name] && !j.JoinOrders.replace(n.Name) }
	orders, err := optimize.OrderJoins(j.plan, free, func(n *plan.Node) optimize.Statistics {
		scan, _ := n.Op.(plan.Scan)
		return statistics(lakeTableOf(scan), n.Names())
	})
	if err != nil || orders == nil {
		return j, err
	}
	h := j.header
	for _, o := range orders {
		encoded, err := o.Plan.Encode()
		if err != nil {
			return nil, err
		}
		h.JoinOrders = append(slices.Clip(h.JoinOrders), joinOrder{o.Joins, encoded})
	}
	ordered, err := store(j.connectors, h, j.plan, j.target)
	if err != nil {
		return nil, err
	}
	ordered.path, ordered.Compiled = j.path, j.Compiled
	return ordered, nil
}

// mayLoseRecords reports whether a node is a scan of anything but a followed Delta table.
func mayLoseRecords(n *plan.Node) bool {
	scan, ok := n.Op.(plan.Scan)
	return ok && scan.Follow == 0
}

// keepsWrittenOrder reads the text, because releases accepted the setting and stored nothing for it.
func (j *Job) keepsWrittenOrder() bool {
	if !strings.Contains(j.SQL, streaming.ReorderSetting) {
		return false
	}
	return slices.ContainsFunc(settingsIn(j.SQL, streaming.ReorderSetting), func(value string) bool {
		return strings.EqualFold(value, "false")
	})
}
