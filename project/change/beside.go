package change

import (
	"slices"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// runBeside decides what becomes of an old view, which may be nil, while its staged successor is computed.
func (p *planner) runBeside(old *Output) {
	switch {
	case old == nil:
	case slices.Contains(p.facts.Broken, view.WithoutQuery(old.Table)):
		p.note("its old query fails, so its old rows are not updated until they are replaced")
	case p.unfitInput([]Output{*old}) != "":
		p.note("its old query cannot read the new columns, so its old rows are not updated until they are replaced")
	default:
		p.retire(*old)
	}
}

// isolate leaves unchanged outputs on the nodes of the previous plan while others are staged. Those of the new plan
// also read and compute the columns of the staged outputs, and would fail with them. If an output is dropped, it is its
// columns that may fail.
func (p *planner) isolate() {
	stages := slices.ContainsFunc(p.outputs, func(at placement) bool {
		op, ok := at.op.(plan.Materialize)
		return ok && op.Staged || !plan.SwitchOf(&plan.Node{Op: at.op}).Phase.Writes()
	})
	drops := slices.ContainsFunc(OutputsOf(p.previous.Plan), func(was Output) bool {
		return !was.Staged && !slices.ContainsFunc(p.outputs, func(at placement) bool { return at.name == was.Name })
	})
	if !stages || drops || p.facts.Failing {
		return
	}
	for i := range p.outputs {
		at := &p.outputs[i]
		was := p.stored[at.name]
		if at.stored || was == nil || len(was.Inputs) == 0 || p.started[at.name] != "" {
			continue
		}
		in := was.Inputs[0]
		if p.meanings[in].All == p.meanings[at.input].All && optimize.GenerationOf(in.Name) == at.generation {
			at.input, at.stored = in, true
		}
	}
}

// Abandon returns a plan without its staged outputs, and its Past.Released. It returns nil if no output would be left, or
// if a staged one has the only copy of older state.
func Abandon(p *plan.Plan, released []string) (*plan.Plan, []string) {
	outputs := OutputsOf(p)
	var kept []*plan.Node
	for _, o := range outputs {
		isOld := func(other Output) bool { return !other.Staged && other.Table == o.Table }
		isOlder := func(n *plan.Node) bool { return optimize.GenerationOf(n.Name) != optimize.GenerationOf(o.Name) }
		if isSwitching(o) && (!o.Staged || !slices.ContainsFunc(outputs, isOld)) {
			return nil, nil
		}
		if !o.Staged {
			kept = append(kept, o.Node)
		} else if !slices.ContainsFunc(outputs, isOld) && slices.ContainsFunc(Only(p, o.Node).Nodes, isOlder) {
			return nil, nil
		}
	}
	if kept == nil {
		return nil, nil
	}
	return Only(p, kept...), releasedSlots(released, p, slotReaders(p, kept...))
}
