package checkpoint

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/dataflow"
)

// Match compares the operators of a manifest that hold state with those of a
// new graph and returns the names that are gone.
func Match(m *Manifest, g *dataflow.Graph) (removed []dataflow.OperatorID) {
	for i := range m.Parts {
		for op, st := range m.Parts[i].Operators {
			if holdsState(m.Plan.Graph.Operator(op), st) {
				removed = append(removed, op)
			}
		}
	}
	for _, s := range m.States {
		if m.Plan.Graph.Operator(s.Operator) != nil { // else it is listed only to keep its number taken
			removed = append(removed, s.Operator)
		}
	}
	slices.Sort(removed)
	removed = slices.Compact(removed)
	return slices.DeleteFunc(removed, func(op dataflow.OperatorID) bool { return g.Operator(op) != nil })
}

// holdsState tells whether an operator keeps anything that a job could miss. Every one has an entry in its part, if only
// for the watermark that it had reached, which comes again with the rows.
func holdsState(op *dataflow.Operator, st dataflow.OpState) bool {
	return op == nil || op.Kind == dataflow.KindSource || op.Kind == dataflow.KindSink || op.Keyed || len(op.States) > 0 ||
		len(st.Splits)+len(st.Writer)+len(st.Extra)+len(st.Loose) > 0
}

// A RemovedError lists operators of a checkpoint that the new graph lacks.
type RemovedError struct {
	Epoch     dataflow.Epoch // 0: the one that a running job will take
	Operators []dataflow.OperatorID
}

// Error names them and the cure.
func (e *RemovedError) Error() string {
	holder := fmt.Sprint("epoch ", e.Epoch)
	if e.Epoch == 0 {
		holder = "the version that runs"
	}
	return fmt.Sprintf("%s holds state of operators that the job no longer has: %v; give them back their names, or drop their state with --allow-non-restored-state", holder, e.Operators)
}

// Files returns the files that subtask s of a new plan restores from parts,
// which were made under a plan that may have cut chains and key groups
// differently: those of every part that ran its keyed operator and whose key
// groups overlap. Files of one part keep their order, and are cut to the part's
// key groups: a file that a former rescale shared holds old rows of other parts.
//
// The keyed operator heads the chain, and no other has rows. The former chain of
// a sink must not count: its files may hold rows of an earlier operator with the
// keyed one's name, which would hide the current ones.
func Files(parts []dataflow.Part, plan *dataflow.Plan, s dataflow.SubtaskID) []dataflow.FileRef {
	groups := plan.Groups(s)
	if groups.Len() <= 0 {
		return nil
	}
	var out []dataflow.FileRef
	for i := range parts {
		p := &parts[i]
		_, ran := p.Operators[s.Chain]
		if !ran || p.Groups.Intersect(groups).Len() <= 0 {
			continue
		}
		for _, f := range p.Files {
			f.Groups = f.Groups.Intersect(p.Groups)
			if f.Groups.Intersect(groups).Len() > 0 {
				out = append(out, f)
			}
		}
	}
	return out
}
