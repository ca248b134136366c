package flowjob

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/sql/plan"
)

// stepsKey stands beside a sink, before the steps that only its rows pass.
const stepsKey = "steps"

// SharedOnly reports whether the step decides something for the whole flow: its sinks, its watermark or its changes.
// Such a step cannot be in a branch.
func (s Step) SharedOnly() bool { return slices.Contains(sharedOnly, s.Name) }

var sharedOnly = []string{"route", "spread", "window", "dedupe", "sql"}

// A branch is the part of a flow between its shared steps and one sink.
type branch struct {
	steps []*step

	// These describe the rows at its end, as in demand.
	reshaped, passesKind bool
}

// readBranch reads the steps of a sink. list may be nil.
func (c *compiler) readBranch(sink string, list *yaml.Node) (b branch) {
	if list != nil && list.Kind != yaml.SequenceNode {
		c.at(list, "steps are a list: begin each with a dash")
		return b
	}
	b.steps = c.readStepList(list, sink+" ")
	return b
}

// demandBranch visits the steps of a sink, and the sink. What they define or remove does not concern other sinks.
func (s *sink) demandBranch(d *demand) {
	shared := *d
	defer func() { d.closed, d.known, d.reshaped = shared.closed, shared.known, shared.reshaped }()
	for _, x := range s.steps {
		if x.action == nil {
			return
		}
		x.action.demand(d)
	}
	for _, one := range s.chain() {
		one.demand(d)
	}
	s.reshaped, s.passesKind = d.reshaped, d.passesKind()
}

// plans reports whether a node belongs to one of the steps.
func (b *branch) plans(n *plan.Node) bool {
	return slices.ContainsFunc(b.steps, func(s *step) bool { return slices.Contains(s.planned, n) })
}

// entry returns the name of what gets a sink's rows after so many of its steps.
func (s *sink) entry(passed int) string {
	if passed < len(s.steps) {
		return s.steps[passed].name
	}
	return s.name
}

// allSteps returns the shared steps, and then those of each sink.
func (c *compiled) allSteps() []*step {
	all := slices.Clone(c.steps)
	for _, s := range c.sinks {
		all = append(all, s.steps...)
	}
	return all
}

// inBranch reports whether a name is that of a sink with steps, or of one of those.
func (c *compiled) inBranch(name string) bool {
	return slices.ContainsFunc(c.sinks, func(s *sink) bool {
		return slices.ContainsFunc(s.steps, func(x *step) bool { return x.name == name || s.name == name })
	})
}

// stepNodes is allSteps for a flow that is not compiled.
func (f *Flow) stepNodes() (all []*yaml.Node) {
	if f.steps != nil {
		all = append(all, f.steps.Content...)
	}
	for _, n := range endsOf(f.sinks, f.oneSink) {
		if list, ok := find(n, stepsKey); ok {
			all = append(all, list.Content...)
		}
	}
	return all
}
