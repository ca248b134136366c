package dataflow

import "slices"

// A Hearing tells which subtasks of sources reach which subtasks of a plan with their
// rows and their time. Subtasks of sources are numbered in the order of the plan.
type Hearing struct {
	Sources int                  // how many there are
	number  map[OperatorID]int   // of subtask 0, by source chain
	reach   map[OperatorID][]Ear // by chain, then subtask
}

// An Ear is the set of sources that one subtask hears of, by their numbers.
type Ear []bool

// Hearing returns who hears of whom.
func (p *Plan) Hearing() *Hearing {
	h := &Hearing{number: map[OperatorID]int{}, reach: map[OperatorID][]Ear{}}
	x := p.Index()
	for _, c := range p.Chains {
		if len(x.In(c.ID)) == 0 {
			h.number[c.ID] = h.Sources
			h.Sources += c.Parallelism
		}
	}
	for _, c := range p.Chains {
		h.of(x, &c)
	}
	return h
}

// of returns the ears of a chain.
func (h *Hearing) of(x *PlanIndex, c *Chain) []Ear {
	if ears := h.reach[c.ID]; ears != nil {
		return ears
	}
	ears := make([]Ear, c.Parallelism)
	first, source := h.number[c.ID]
	for i := range ears {
		ears[i] = make(Ear, h.Sources)
		if source {
			ears[i][first+i] = true
		}
	}
	for _, edge := range x.to[c.ID] {
		e := x.Plan.Edges[edge]
		from := h.of(x, x.Chain(e.From))
		if x.Plan.Graph.Edges[e.Edge].Exchange != Forward {
			all := make(Ear, h.Sources)
			for _, ear := range from {
				all.add(ear)
			}
			from = slices.Repeat([]Ear{all}, c.Parallelism)
		}
		for i := range ears {
			ears[i].add(from[i])
		}
	}
	h.reach[c.ID] = ears
	return ears
}

func (e Ear) add(other Ear) {
	for i, hears := range other {
		e[i] = e[i] || hears
	}
}

// Number returns the number of a subtask of a source, -1 for others.
func (h *Hearing) Number(s SubtaskID) int {
	if first, ok := h.number[s.Chain]; ok {
		return first + s.Index
	}
	return -1
}

// Ear returns what a subtask hears of.
func (h *Hearing) Ear(s SubtaskID) Ear { return h.reach[s.Chain][s.Index] }

// Alike tells whether all subtasks of a chain hear of the same sources.
func (h *Hearing) Alike(chain OperatorID) bool {
	ears := h.reach[chain]
	return !slices.ContainsFunc(ears, func(e Ear) bool { return !slices.Equal(e, ears[0]) })
}
