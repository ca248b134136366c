package sqljob

import (
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
)

// A Blame says which outputs of a job depend on the operator that has failed.
type Blame struct {
	Cause  string   // the first line of the error, without the names of operators
	Staged bool     // a staged output does
	Views  []string // the views and INSERTs that do and are not staged
	Old    []string // those of them that a staged view is to replace
}

// Curable reports whether the job may run without some of the nodes of its rebuild.
func (b Blame) Curable() bool { return b.Staged || b.Old != nil }

// failedOperator matches how the engine names the origin of an error.
var failedOperator = regexp.MustCompile(`operator ("(?:[^"\\]|\\.)*"): (.*)`)

// originOf returns the operator that the failure of a job names, or "", and the first line of its error.
func originOf(reason string) (operator, cause string) {
	match := failedOperator.FindStringSubmatch(reason)
	if match == nil {
		return "", ""
	}
	operator, _ = strconv.Unquote(match[1])
	return operator, match[2]
}

// BlameFor examines why a job with a graph has failed or was refused. A lost node, for example, blames no output.
func BlameFor(g *dataflow.Graph, reason string) (b Blame) {
	name, cause := originOf(reason)
	if name == "" {
		return b
	}
	b.Cause = cause
	index, reached := g.Index(), map[dataflow.OperatorID]bool{dataflow.OperatorID(name): true}
	rebuilding := Rebuilding(&dataflow.Graph{
		Operators: slices.DeleteFunc(slices.Clone(g.Operators), func(op dataflow.Operator) bool { return !IsStaged(&op) }),
	})
	for _, op := range g.Operators { // in topological order
		if !reached[op.Name] {
			continue
		}
		for _, edge := range index.Out(op.Name) {
			reached[g.Edges[edge].To] = true
		}
		if recalling := switchOption(&op, spec.RecallOption); recalling != "" {
			b.Old = append(b.Old, recalling)
		} else if IsStaged(&op) {
			b.Staged = true
		} else if op.Kind == dataflow.KindSink && op.Connector != nil && !model.IsQueue(&op) {
			table := optimize.BaseName(string(op.Name))
			if _, isView := change.DeclarationOf(&op); isView {
				table = view.WithoutQuery(op.Connector.Options[view.TableOption])
			}
			b.Views = append(b.Views, table)
			if slices.Contains(rebuilding, table) {
				b.Old = append(b.Old, table)
			}
		}
	}
	return b
}

// recoveredAfter is longer than the default pause between two restarts.
const recoveredAfter = 2 * time.Minute

// A FailureCount counts the restarts of a job since it was upgraded or has recovered.
type FailureCount struct {
	pack     string
	epoch    dataflow.Epoch
	restarts int
}

// Observe takes the next description of the job, and returns the count. A checkpoint soon after an operator has failed
// is no recovery, because it may come before the record that fails.
func (f *FailureCount) Observe(j *model.Info) int {
	recovered := false
	if n := len(j.Epochs); n > 0 && j.Epochs[n-1].Epoch != f.epoch {
		f.epoch, recovered = j.Epochs[n-1].Epoch, true
	}
	operator, _ := originOf(j.Reason)
	if n, k := len(j.Failures), len(j.Checkpoints); n > 0 && k > 0 && operator != "" {
		recovered = recovered && j.Checkpoints[k-1].Started.Sub(j.Failures[n-1].Last) > recoveredAfter
	}
	if recovered || j.Pack != f.pack || j.Restarts < f.restarts {
		f.pack, f.restarts = j.Pack, j.Restarts
	}
	return j.Restarts - f.restarts
}
