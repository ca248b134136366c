package checkpoint

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// This file maps a checkpoint onto a job whose graph or parallelism may have changed since, like Flink's
// StateAssignmentOperation. Match finds the state that the new graph would lose, and Files assigns keyed state to the
// new subtasks.
//
// Invariants:
//   - Operators are matched by name.
//   - Keyed state is assigned by key group, and no file is rewritten. A new subtask gets each of its key groups only
//     from the part (the snapshot of one former subtask) that owned that group.

// Match returns the sorted names of the operators that have state in m and are missing from the new graph g.
func Match(m *Manifest, g *dataflow.Graph) (removed []dataflow.OperatorID) {
	for i := range m.Parts {
		for op, st := range m.Parts[i].Operators {
			if holdsState(m.Plan.Graph.Operator(op), st) {
				removed = append(removed, op)
			}
		}
	}
	for _, s := range m.States {
		if m.Plan.Graph.Operator(s.Operator) != nil { // otherwise it is listed only to reserve its state id
			removed = append(removed, s.Operator)
		}
	}
	slices.Sort(removed)
	removed = slices.Compact(removed)
	return slices.DeleteFunc(removed, func(op dataflow.OperatorID) bool { return g.Operator(op) != nil })
}

// holdsState reports whether removing an operator would lose anything. Having an entry in a part does not show that:
// every operator has one, if only for its watermark, which new rows restore anyway.
func holdsState(op *dataflow.Operator, st dataflow.OpState) bool {
	return op == nil || op.Kind == dataflow.KindSource || op.Kind == dataflow.KindSink || op.Keyed || len(op.States) > 0 ||
		len(st.Splits)+len(st.Writer)+len(st.Extra)+len(st.Loose) > 0
}

// A RemovedError lists the operators that have state in a checkpoint and are missing from the new graph.
type RemovedError struct {
	Epoch     dataflow.Epoch // 0 stands for the checkpoint that a running job is about to take
	Operators []dataflow.OperatorID
}

// Error names the operators and says what the user can do.
func (e *RemovedError) Error() string {
	holder := fmt.Sprint("epoch ", e.Epoch)
	if e.Epoch == 0 {
		holder = "the version that runs"
	}
	return fmt.Sprintf("%s holds state of operators that the job no longer has: %v; give them back their names, or drop their state with --allow-non-restored-state", holder, e.Operators)
}

// Files returns the state files that subtask s of a new plan restores. parts may come from a plan with other chains and
// another parallelism. The result has the files of every part that ran the subtask's keyed operator and whose key
// groups overlap with its own. The files of one part keep their order.
func Files(parts []dataflow.Part, plan *dataflow.Plan, s dataflow.SubtaskID) []dataflow.FileRef {
	groups := plan.Groups(s)
	if groups.Len() <= 0 {
		return nil
	}
	var out []dataflow.FileRef
	for i := range parts {
		p := &parts[i]
		// A chain is named after its first operator, and only that one can have keyed state. Sharing another operator,
		// such as a sink, must not count: that part's files may have rows of an earlier operator with the keyed one's
		// name, which would hide the current rows.
		_, ran := p.Operators[s.Chain]
		if !ran || p.Groups.Intersect(groups).Len() <= 0 {
			continue
		}
		for _, f := range p.Files {
			// A file that was shared in an earlier rescale still has outdated rows of key groups that belong to other
			// parts.
			f.Groups = f.Groups.Intersect(p.Groups)
			if f.Groups.Intersect(groups).Len() > 0 {
				out = append(out, f)
			}
		}
	}
	return out
}
