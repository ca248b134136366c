package sqljob

import (
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
)

// IsStaged reports whether an operator is the sink of a view that is being rebuilt, or stands for a plan.Switch.
func IsStaged(op *dataflow.Operator) bool {
	d, isView := change.DeclarationOf(op)
	return isView && d.Staged || switchOption(op, spec.SwitchOption) != ""
}

// switchOption returns an option of the sink that stands for a plan.Switch, or "" for another operator or nil.
func switchOption(op *dataflow.Operator, name string) string {
	if op == nil || op.Connector == nil || op.Connector.Kind != "blackhole" {
		return ""
	}
	return op.Connector.Options[name]
}

// Rebuilding returns the views and the tables of INSERTs that a job with a graph is rebuilding.
func Rebuilding(g *dataflow.Graph) (views []string) {
	for _, op := range g.Operators {
		if table := switchOption(&op, spec.SwitchOption); table != "" {
			if !slices.Contains(views, table) {
				views = append(views, table)
			}
		} else if IsStaged(&op) || IsCarrying(&op) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return views
}

// RecomputesRemoved reports whether a graph lacks some sinks of an earlier one, and computes all their views again
// without their stored rows. What those sinks have not committed is then no loss.
func RecomputesRemoved(was, now *dataflow.Graph) (some bool) {
	for _, old := range was.Operators {
		if old.Kind != dataflow.KindSink || old.Connector == nil || now.Operator(old.Name) != nil {
			continue
		}
		some = old.Connector.Kind == view.Kind && slices.ContainsFunc(now.Operators, func(op dataflow.Operator) bool {
			d, _ := change.DeclarationOf(&op)
			return d.Staged && d.Carry == nil &&
				op.Connector.Options[view.TableOption] == old.Connector.Options[view.TableOption]
		})
		if !some {
			return false
		}
	}
	return some
}

// Unpublished returns the views that may have yet to replace older rows although they are not staged, as in a job that
// has started from scratch.
func Unpublished(j *model.Info) (views []string) {
	for _, op := range j.Plan.Graph.Operators {
		result, committed := j.Sinks[op.Name]
		replaces := optimize.GenerationOf(string(op.Name)) > 0 || j.Resumed == nil && j.After > 0
		if op.Connector != nil && op.Connector.Kind == view.Kind && replaces && (!committed || progress.IsStaged(result)) {
			views = append(views, view.WithoutQuery(op.Connector.Options[view.TableOption]))
		}
	}
	return views
}

// SourcesReading returns the sources of the sink of a view that read any of some datasets with a connector.
func SourcesReading(sink *dataflow.Operator, connector string, datasets []string) (names []string) {
	d, _ := change.DeclarationOf(sink)
	for name, s := range d.Sources {
		shares := slices.ContainsFunc(s.Datasets, func(one string) bool { return slices.Contains(datasets, one) })
		if s.Connector == connector && (shares || len(datasets) == 0) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
