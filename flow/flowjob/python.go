package flowjob

import (
	"encoding/json"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/flow/extension"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/udf"
)

// functionsFile is the attached file that has the flow's Python functions.
const functionsFile = "weir-functions.json"

// Functions returns the Python functions that the flow uses.
func (f *Flow) Functions() udf.Bundle { return f.used }

// Python returns the runtime of those functions.
func (f *Flow) Python() *udf.Runtime { return f.python }

// findFunctions takes the Python functions that came with the flow. A flow that was just written gets those that it
// names from a library, and they belong to its text from now on.
func (f *Flow) findFunctions(o Options) error {
	if err := f.findRoutines(o); err != nil {
		return fmt.Errorf("%s: %w", f.file, err)
	}
	if stored, ok := f.files[functionsFile]; ok {
		if err := json.Unmarshal(stored, &f.used); err != nil {
			return fmt.Errorf("%s: its Python functions cannot be opened: %w; if a newer weir built it, upgrade this one", f.file, err)
		}
	} else if f.used = f.namedIn(f.finder.Python); f.used != nil {
		text, err := json.Marshal(f.used)
		if err != nil {
			return err
		}
		f.attach(functionsFile, text)
	}
	f.python = new(udf.Runtime)
	f.scope.Functions = f.used.Bind(extension.Functions(), f.python)
	return nil
}

// namedIn returns those functions of a scope that the flow's values and its SQL functions call.
func (f *Flow) namedIn(scope *udf.Scope) udf.Bundle {
	named := scope.NamedIn(f.routines.Script(), syntax.Spark)
	for _, n := range nodesBelow(f.sources, f.steps, f.sinks) {
		named = named.With(scope.NamedIn(n.Value, f.grammar())...)
	}
	return named
}

// nodesBelow returns some nodes, which may be nil, and all that they contain or refer to.
func nodesBelow(nodes ...*yaml.Node) (all []*yaml.Node) {
	seen := map[*yaml.Node]bool{nil: true}
	for ; len(nodes) > 0; nodes = nodes[1:] {
		if n := nodes[0]; !seen[n] {
			seen[n], nodes = true, append(append(nodes, n.Alias), n.Content...)
			all = append(all, n)
		}
	}
	return all
}
