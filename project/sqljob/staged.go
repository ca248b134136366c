package sqljob

import (
	"encoding/json"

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
		if IsStaged(&op) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return views
}
