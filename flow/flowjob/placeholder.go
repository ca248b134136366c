package flowjob

import (
	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
)

// placeholderKey stands for a source, a step or a sink that is still to be written. Its value says what is missing.
const placeholderKey = "placeholder"

// checkPlaceholders reports every placeholder. It runs before the flow is compiled, because the parts around a
// placeholder cannot be checked without it.
func (c *compiler) checkPlaceholders() {
	check := func(n *yaml.Node) {
		if what, ok := find(n, placeholderKey); ok {
			c.at(what, "replace this placeholder: %s", textOf(what))
		}
	}
	checkSteps := func(list *yaml.Node) {
		if list != nil {
			for _, n := range list.Content {
				check(n)
			}
		}
	}
	for _, n := range endsOf(c.flow.sources, c.flow.oneSource) {
		check(n)
	}
	checkSteps(c.flow.steps)
	for _, n := range endsOf(c.flow.sinks, c.flow.oneSink) {
		steps, _ := find(n, stepsKey)
		checkSteps(steps)
		check(n)
	}
}

// endsOf returns the sources or the sinks of a file, which has a single one or several by name.
func endsOf(n *yaml.Node, single bool) (all []*yaml.Node) {
	if single {
		return []*yaml.Node{n}
	}
	for _, end := range yamlfile.Pairs(n) {
		all = append(all, end)
	}
	return all
}
