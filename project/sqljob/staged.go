package sqljob

import (
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
)

// IsStaged reports whether an operator is the sink of a view that is being rebuilt.
func IsStaged(op *dataflow.Operator) bool {
	d, isView := declarationOf(op)
	return isView && d.Staged
}

// declarationOf returns the view whose sink an operator is. op may be nil.
func declarationOf(op *dataflow.Operator) (d view.Declaration, isView bool) {
	isView = op != nil && op.Connector != nil && op.Connector.Kind == view.Kind &&
		json.Unmarshal([]byte(op.Connector.Options[view.DeclarationOption]), &d) == nil
	return d, isView
}

// Rebuilding returns the views that a job with a graph is rebuilding.
func Rebuilding(g *dataflow.Graph) (views []string) {
	for _, op := range g.Operators {
		if IsStaged(&op) || IsCarrying(&op) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return views
}

// SourcesReading returns the sources of the sink of a view that read any of some datasets with a connector.
func SourcesReading(sink *dataflow.Operator, connector string, datasets []string) (names []string) {
	d, _ := declarationOf(sink)
	for name, s := range d.Sources {
		shares := slices.ContainsFunc(s.Datasets, func(one string) bool { return slices.Contains(datasets, one) })
		if s.Connector == connector && (shares || len(datasets) == 0) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
