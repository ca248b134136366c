package dataflow

// A GraphIndex answers the questions of a Graph without searching it, for code that asks about every operator.
// Operators and edges must not be added or removed while it is in use, and callers must not change its slices.
type GraphIndex struct {
	operators map[OperatorID]*Operator
	in, out   map[OperatorID][]int
}

// Index returns an index of the graph.
func (g *Graph) Index() GraphIndex {
	n := len(g.Operators)
	x := GraphIndex{make(map[OperatorID]*Operator, n), make(map[OperatorID][]int, n), make(map[OperatorID][]int, n)}
	for i := range g.Operators {
		x.operators[g.Operators[i].Name] = &g.Operators[i]
	}
	for i, e := range g.Edges {
		x.in[e.To] = append(x.in[e.To], i)
		x.out[e.From] = append(x.out[e.From], i)
	}
	return x
}

// Operator is Graph.Operator.
func (x GraphIndex) Operator(name OperatorID) *Operator { return x.operators[name] }

// In is Graph.In.
func (x GraphIndex) In(name OperatorID) []int { return x.in[name] }

// Out is Graph.Out.
func (x GraphIndex) Out(name OperatorID) []int { return x.out[name] }

// A PlanIndex is to a Plan what a GraphIndex is to a Graph.
type PlanIndex struct {
	GraphIndex
	Plan *Plan

	chains   map[OperatorID]*Chain // by each of their operators
	to, from map[OperatorID][]int  // indexes into Plan.Edges, by chain
}

// Index returns an index of the plan.
func (p *Plan) Index() *PlanIndex {
	x := &PlanIndex{
		GraphIndex: p.Graph.Index(), Plan: p,
		chains: map[OperatorID]*Chain{}, to: map[OperatorID][]int{}, from: map[OperatorID][]int{},
	}
	for i := range p.Chains {
		x.chains[p.Chains[i].ID] = &p.Chains[i]
		for _, op := range p.Chains[i].Operators {
			x.chains[op] = &p.Chains[i]
		}
	}
	for i, e := range p.Edges {
		x.to[e.To] = append(x.to[e.To], i)
		x.from[e.From] = append(x.from[e.From], i)
	}
	return x
}

// Chain returns the chain that has an operator, or nil. The name of a chain is that of its first operator.
func (x *PlanIndex) Chain(op OperatorID) *Chain { return x.chains[op] }

// Groups is Plan.Groups.
func (x *PlanIndex) Groups(s SubtaskID) KeyGroups { return x.Plan.groups(x.Chain(s.Chain), s.Index) }

// Inputs is Plan.Inputs.
func (x *PlanIndex) Inputs(s SubtaskID) (in []ChannelID) {
	for _, i := range x.to[s.Chain] {
		e := x.Plan.Edges[i]
		if x.Plan.Graph.Edges[e.Edge].Exchange == Forward {
			in = append(in, ChannelID{i, s.Index, s.Index})
			continue
		}
		for from := range x.Chain(e.From).Parallelism {
			in = append(in, ChannelID{i, from, s.Index})
		}
	}
	return in
}

// Outputs is Plan.Outputs.
func (x *PlanIndex) Outputs(s SubtaskID) (out []ChannelID) {
	for _, i := range x.from[s.Chain] {
		e := x.Plan.Edges[i]
		if x.Plan.Graph.Edges[e.Edge].Exchange == Forward {
			out = append(out, ChannelID{i, s.Index, s.Index})
			continue
		}
		for to := range x.Chain(e.To).Parallelism {
			out = append(out, ChannelID{i, s.Index, to})
		}
	}
	return out
}

// Upstream returns some operators and all that lead to them.
func (g *Graph) Upstream(names ...OperatorID) map[OperatorID]bool {
	x, reached := g.Index(), map[OperatorID]bool{}
	var visit func(OperatorID)
	visit = func(name OperatorID) {
		if !reached[name] {
			reached[name] = true
			for _, k := range x.In(name) {
				visit(g.Edges[k].From)
			}
		}
	}
	for _, name := range names {
		visit(name)
	}
	return reached
}
