package sqljob

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// Explain returns the job's sources and outputs with their delivery guarantees, and its error policy.
func (j *Job) Explain(map[string]string) (parts []flowjob.Part, err error) {
	ends, err := exec.EndpointsOf(j.running(), j.connectors)
	if err != nil {
		return nil, err
	}
	outputs := change.OutputsOf(j.running())
	for _, in := range ends.Inputs {
		part := flowjob.Part{Name: in.Name, Kind: in.Source.Name, Does: "reads " + in.Source.Doc, Once: in.Source.ExactlyOnce, Why: in.Source.Guarantee}
		reached := change.FedBy(j.running(), j.LetterRoutes().entry(in.Name))
		for _, o := range outputs {
			if slices.Contains(reached, o.Node) {
				part.To = append(part.To, o.Table)
			}
		}
		parts = append(parts, part)
	}
	for _, o := range outputs {
		if o.View {
			parts = append(parts, flowjob.Part{Name: o.Table, Kind: "view", Does: "is a Delta table with the rows of its query", Once: true, Why: "each checkpoint commits one version of the table"})
		}
	}
	for _, out := range ends.Outputs {
		parts = append(parts, flowjob.Part{Name: out.Name, Kind: out.Sink.Name, Does: "writes " + out.Sink.Doc, Once: out.ExactlyOnce, Why: out.Guarantee})
	}
	return append(parts, flowjob.PolicyPart(j.plan.Errors.Action, ends.Queue)), nil
}

// ExplainPlans describes the job's plan, and then that of each EXPLAIN statement.
func (j *Job) ExplainPlans() string {
	var texts []string
	if len(j.plan.Nodes) > 0 {
		texts = append(texts, j.running().Explain())
	}
	for i, p := range j.Compiled.Explained {
		texts = append(texts, fmt.Sprintf("EXPLAIN statement %d:\n\n%s", i+1, p.Explain()))
	}
	return strings.Join(texts, "\n")
}

// Warnings returns those of the compiler, of time filters that will stop, of the TTL, and of unbounded state.
func (j *Job) Warnings() flowjob.Faults {
	if j.Compiled == nil {
		return nil
	}
	all := slices.Concat(j.Compiled.Warnings, j.stoppedClockWarnings())
	endless := map[*plan.Node]bool{}
	for _, n := range j.plan.Nodes {
		endless[n] = j.isEndless(n) || slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return endless[in] })
		e := syntax.Error{Pos: n.Pos, Message: j.plan.TTLWarning(n)}
		if s := j.plan.StateOf(n); s.Unbounded && e.Message == "" {
			e.Message = fmt.Sprintf("the state of this operator grows without bound, because it keeps %s: "+
				"bound it with a window or a time interval, or plan for its size", s.Keeps)
			if keeps, ok := j.Compiled.Dimensions[n.Pos]; ok {
				e.Message = keeps + ", because older changes may still arrive: plan for its size"
			}
		}
		if e.Message != "" && endless[n] {
			all = append(all, e.In(j.SQL))
		}
	}
	slices.SortStableFunc(all, func(a, b *syntax.Error) int { return a.Pos - b.Pos })
	all = slices.CompactFunc(all, func(a, b *syntax.Error) bool { return a.Pos == b.Pos && a.Message == b.Message })
	return faults(j.path, all)
}

// isEndless reports whether a node is a scan whose source does not end.
func (j *Job) isEndless(n *plan.Node) bool {
	op, ok := n.Op.(plan.Scan)
	if !ok {
		return false
	}
	source := j.connectors.Source(op.Source.Name)
	in, err := source.Open(op.Source.Options, op.Declared)
	return err != nil || !spec.Ends(source.Driver, dataflow.Connector{Kind: source.Kind, Options: in.Options})
}
