package sqljob

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// isStaged reports whether an operator is the sink of a view that is being rebuilt.
func isStaged(op *dataflow.Operator) bool {
	var d view.Declaration
	return op != nil && op.Connector != nil && op.Connector.Kind == view.Kind &&
		json.Unmarshal([]byte(op.Connector.Options[view.DeclarationOption]), &d) == nil && d.Staged
}

// Rebuilding returns the views that a job with a graph is rebuilding.
func Rebuilding(g *dataflow.Graph) (views []string) {
	for _, op := range g.Operators {
		if isStaged(&op) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return views
}

// CaughtUp reports whether, in a checkpoint with these parts, all sources of the views that are being rebuilt have
// once had nothing left to read.
func CaughtUp(g *dataflow.Graph, parts []dataflow.Part) (bool, error) {
	staged, told := map[dataflow.OperatorID]bool{}, false
	for _, op := range g.Operators {
		staged[op.Name] = isStaged(&op)
	}
	for _, part := range parts {
		for _, h := range part.Commits {
			if h.Seq != spi.ProgressSeq || !staged[h.Sink] {
				continue
			}
			var p spi.Progress
			if err := json.Unmarshal(h.Data, &p); err != nil {
				return false, fmt.Errorf("the input positions of checkpoint %d are damaged: %w", h.Epoch, err)
			}
			if told = true; p.Operator != h.Sink && (!p.CaughtUp || p.Partial) {
				return false, nil
			}
		}
	}
	return told, nil
}
