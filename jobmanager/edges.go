package jobmanager

import (
	"net/url"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file computes the metrics of each edge of a job's graph for the job's status: rows, rate, buffered rows and
// backpressure. For a backpressured edge it also names the cause, by following backpressured edges downstream.
//
// An edge between chains is measured by the reports of its channels. An edge within a chain has no channel, so it is
// measured at the operator that it leads to. Rates are the difference of two reports, and are never negative.

// sumEdges returns the metrics of the edges of a job's graph, in the graph's order.
func sumEdges(i *Info, now, before control.Report) []EdgeInfo {
	// exchanged maps the index of an edge in the plan, which reports use, to its index in the graph.
	graph, exchanged := &i.Plan.Graph, make([]int, len(i.Plan.Edges))
	out := make([]EdgeInfo, len(graph.Edges))
	for n, e := range graph.Edges {
		out[n] = EdgeInfo{From: e.From, To: e.To, Chained: true}
	}
	for n, e := range i.Plan.Edges {
		exchanged[n] = e.Edge
		out[e.Edge].Chained = false
	}
	chained := map[dataflow.OperatorID]*EdgeInfo{} // a chained operator has one input
	for n := range out {
		if out[n].Chained {
			chained[out[n].To] = &out[n]
		}
	}
	addWaiting := func(e *EdgeInfo, waiting int64, share float64) {
		e.Waiting += waiting
		if waiting > 0 {
			e.Held = max(e.Held, share)
		}
	}
	for _, r := range now.Edges {
		if r.Edge < len(exchanged) {
			e := &out[exchanged[r.Edge]]
			e.Rows += r.Rows
			addWaiting(e, r.Waiting, r.Held)
		}
	}
	for _, o := range now.Operators {
		e := chained[o.Operator]
		if e != nil {
			e.Rows += o.In + o.Waiting
			addWaiting(e, o.Waiting, o.Held)
		}
	}
	dt := now.At.Sub(before.At).Seconds()
	if !before.At.IsZero() && dt > 0 {
		for n := range out {
			out[n].Rate = float64(out[n].Rows)
		}
		for _, r := range before.Edges {
			if r.Edge < len(exchanged) {
				out[exchanged[r.Edge]].Rate -= float64(r.Rows)
			}
		}
		for _, o := range before.Operators {
			e := chained[o.Operator]
			if e != nil {
				e.Rate -= float64(o.In + o.Waiting)
			}
		}
		for n := range out {
			out[n].Rate = max(0, out[n].Rate/dt)
		}
	}
	for n := range out {
		if out[n].Held >= busyShare {
			out[n].WaitsFor = backpressureChain(i, out, n)
		}
	}
	return out
}

// backpressureChain names the operators that the rows buffered on edge n wait for, from the nearest to the cause.
func backpressureChain(i *Info, edges []EdgeInfo, n int) string {
	var path []string
	for range edges {
		to := edges[n].To
		op := operatorOf(i, to)
		if op.Kind == dataflow.KindSink {
			path = append(path, destination(op)+" to take rows")
			break
		}
		path = append(path, string(to))
		n = slices.IndexFunc(edges, func(e EdgeInfo) bool { return e.From == to && e.Held >= busyShare })
		if n < 0 {
			break
		}
	}
	return strings.Join(path, ", which waits for ")
}

func operatorOf(i *Info, name dataflow.OperatorID) *dataflow.Operator {
	n := slices.IndexFunc(i.Plan.Graph.Operators, func(o dataflow.Operator) bool { return o.Name == name })
	return &i.Plan.Graph.Operators[n]
}

// destination says where a sink writes.
func destination(op *dataflow.Operator) string {
	c := op.Connector
	if c == nil {
		return string(op.Name)
	}
	for _, option := range []string{"topic", "table", "path", "url"} {
		at := c.Options[option]
		if at != "" {
			if u, err := url.Parse(at); err == nil && u.Host != "" { // the user and the query may hold secrets
				at = u.Host + u.Path
			}
			return c.Kind + " " + at
		}
	}
	return c.Kind
}
