package flowjob

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// Outline returns the source, step or sink of the file that each operator of the flow's graph serves.
func (f *Flow) Outline(params map[string]string) (map[dataflow.OperatorID]*exec.Step, error) {
	c, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	ofNode := map[*plan.Node]*exec.Step{}
	add := func(s exec.Step, nodes ...*plan.Node) {
		s.Windowed = slices.ContainsFunc(nodes, exec.Windowed)
		for _, n := range nodes {
			ofNode[n] = &s
		}
	}
	for i, s := range c.sources { // their nodes come first
		add(exec.Step{Name: s.name, Kind: s.input.Source.Name, Label: s.name, Line: s.line}, c.plan.Nodes[i])
	}
	for _, s := range c.allSteps() {
		label := s.name
		if !s.names[s.name] { // it has only a number
			label = s.kind.Name
		}
		add(exec.Step{Name: s.name, Kind: s.kind.Name, Label: label, Detail: textOf(s.value), Line: s.line}, s.planned...)
	}
	for _, s := range c.sinks {
		add(exec.Step{Name: s.name, Kind: s.spec.Name, Label: s.name, Line: s.key.Line}, s.planned...)
	}
	return exec.StepsOf(&c.plan, f.lowering(params), ofNode)
}

// textOf returns a value of the file about as it was written.
func textOf(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode {
		return n.Value
	}
	text, _ := yaml.Marshal(n) // it was parsed
	return strings.TrimSpace(string(text))
}
