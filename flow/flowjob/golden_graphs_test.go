package flowjob_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A task manager runs a flow from the graph that an older job manager stored, so a released flow must keep its
// operators, edges, state names and connector options.
func TestGoldenGraphs(t *testing.T) {
	g, flows := openGolden(t, goldenDir+"/graphs.golden"), examples(t)
	for _, file := range []string{"steps", "windows", "tables", "graphs"} {
		for _, f := range flowsOf(t, goldenDir+"/"+file+".yaml") {
			flows[f.Name] = f
		}
	}
	for _, name := range slices.Sorted(maps.Keys(flows)) {
		t.Run(name, func(t *testing.T) { g.compare(t, name, storedGraph(t, flows[name])) })
	}
}

// The same holds for every source and sink with every error policy, and for every sink with a failover.
func TestGoldenConnectorGraphs(t *testing.T) {
	var connectors struct{ Sources, Sinks, Errors yaml.Node }
	check(t, yaml.Unmarshal([]byte(read(t, goldenDir+"/connectors.yaml")), &connectors))
	g := openGolden(t, goldenDir+"/connectors.golden")
	const typed = "source: {kafka: {topic: in, fields: {id: long, at: timestamp}}}"
	for policy, errors := range yamlfile.Pairs(&connectors.Errors) {
		steps := "{select: {id: cast(id as long), at: cast(at as timestamp)}}"
		if policy.Value == "retry" { // a flow may only have it if something calls another system
			steps += ", {name: call, enrich: {by: id, url: 'https://api.example/names', add: {name: string}}}"
		}
		compare := func(name, ends string) {
			name += ", errors " + policy.Value
			t.Run(name, func(t *testing.T) {
				text := fmt.Appendf(nil, "flow: f\n%s\nsteps: [%s]\nerrors: %s\n", ends, steps, errors.Value)
				f, err := flow.Parse("f.yaml", text)
				check(t, err)
				g.compare(t, name, storedGraph(t, f))
			})
		}
		for name, source := range yamlfile.Pairs(&connectors.Sources) {
			compare("source "+name.Value, fmt.Sprintf("source: {%s}\nsink: console", source.Value))
		}
		for name, sink := range yamlfile.Pairs(&connectors.Sinks) {
			compare("sink "+name.Value, fmt.Sprintf("%s\nsink: {%s}", typed, sink.Value))
			if name.Value != "console" {
				ends := fmt.Sprintf("%s\nsink: {%s, failover: {files: /spare}}", typed, sink.Value)
				compare("failover of "+name.Value, ends)
			}
		}
	}
}

// storedGraph returns the parts of a flow's graph that later versions depend on. The schemas of state are
// left out, because they may change with a migration.
func storedGraph(t *testing.T, f *flow.Flow) (lines []string) {
	job, err := f.Build(nil)
	check(t, err)
	graph, err := pack.Describe(job)
	check(t, err)
	for _, op := range graph.Operators {
		line := fmt.Sprintf("%s %q", op.Kind, op.Name)
		if op.Parallelism > 0 {
			line += fmt.Sprint(" parallelism ", op.Parallelism)
		}
		if op.NoChain {
			line += " unchained"
		}
		for _, i := range graph.In(op.Name) {
			e := graph.Edges[i]
			line += fmt.Sprintf(" <edge %d: %q/%d %s to %d>", i, e.From, e.Port, e.Exchange, e.ToPort)
		}
		for _, s := range op.States {
			line += fmt.Sprintf(" [%s state %q]", s.Kind, s.Name)
		}
		for _, kept := range []string{op.Window, op.Bounds} {
			if kept != "" {
				line += " (" + kept + ")"
			}
		}
		if op.Connector != nil {
			connector, err := json.Marshal(op.Connector)
			check(t, err)
			line += " " + string(connector)
		}
		lines = append(lines, line)
	}
	return lines
}
