package attempt

import (
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// An attempt with a head start is deployed beside the one that it takes over from. Each of its
// subtasks runs as soon as the parts of the last barrier that it needs can be had here, whatever
// others wait for. Until a second Deploy confirms it no sink is open, and it may be cancelled
// without a trace.

// headStart is what is known of the parts until the attempt is confirmed.
type headStart struct {
	plan, former *dataflow.Plan
	waiting      []dataflow.SubtaskID // may run ahead, and do not yet
	poised       control.Running
	held         []dataflow.Part // of the checkpoint that its stores have, or are brought on to
	epoch        dataflow.Epoch  // the last one of the attempt before; 0: no part of it has come
	parts        []dataflow.Part

	heirs    []control.Heir
	passed   []control.Cut        // that say no more than that
	awaiting []dataflow.SubtaskID // were opened for these
}

// poised lets the job manager know that rows may come, and which subtasks run as soon as they can.
func (m *Machine) poised(ev Poised) {
	h := m.ahead
	if h != nil {
		h.waiting, h.poised.Poised = ev.Eager, true
		m.send(h.poised)
	}
}

// follow brings a head start on to a later checkpoint. A Deploy that finds it busy comes again.
func (m *Machine) follow(d control.Deploy) {
	h := m.ahead
	if h == nil || !h.poised.Poised || h.epoch != 0 || d.Beside.Epoch <= h.poised.Holds {
		return
	}
	d, ok := d.Whole(h.held)
	if !ok {
		m.fail(control.Failed{Reason: otherCheckpoint})
		return
	}
	h.held, h.waiting, h.poised.Poised, h.poised.Holds = d.Parts, nil, false, d.Beside.Epoch
	m.do(Follow{d.Parts})
}

const otherCheckpoint = "its head start was from another checkpoint"

// tellCut passes a part of the last epoch on towards the next attempt.
func (m *Machine) tellCut(e dataflow.Epoch, p dataflow.Part) {
	p.Commits = nil
	cut := control.Cut{To: m.to, Epoch: e, Part: p}
	if e == m.last.Epoch && m.last.Since != 0 {
		cut = cut.Since(m.last.Since)
	}
	m.send(cut)
}

// cut files a part, and lets run whom it was the last one for.
func (m *Machine) cut(msg control.Cut) {
	h := m.ahead
	if h == nil || h.epoch != 0 && h.epoch != msg.Epoch {
		return
	}
	part, ok := msg.Whole(h.held)
	if !ok {
		return // the Deploy that confirms has it
	}
	h.epoch = msg.Epoch
	i := slices.IndexFunc(h.parts, func(p dataflow.Part) bool { return p.Subtask == part.Subtask })
	if msg.Passed {
		m.passed(msg)
	} else if i < 0 {
		h.parts = append(h.parts, part)
	} else if !within(part.Files) { // what was said before is no worse
		return
	} else {
		h.parts[i] = part
	}
	m.await()
	h.waiting = slices.DeleteFunc(h.waiting, func(s dataflow.SubtaskID) bool {
		if !h.has(s) {
			return false
		}
		m.do(RunAhead{s, h.epoch, slices.Clone(h.parts)})
		return true
	})
}

// has reports whether all is here that s would take from the whole checkpoint: what each former
// subtask of its operators left, and the files of its key groups.
func (h *headStart) has(s dataflow.SubtaskID) bool {
	return h.knows(s, h.parts) && within(checkpoint.Files(h.parts, h.plan, s))
}

// knows reports whether parts have one of each former subtask of the operators of s.
func (h *headStart) knows(s dataflow.SubtaskID, parts []dataflow.Part) bool {
	mine := h.plan.Chain(s.Chain).Operators
	mine = slices.Concat(mine, h.plan.Graph.Operator(mine[0]).AlignWith) // it needs their positions too
	for _, was := range h.former.Subtasks() {
		shares := slices.ContainsFunc(h.former.Chain(was.Chain).Operators, func(op dataflow.OperatorID) bool { return slices.Contains(mine, op) })
		if shares && !hasPart(parts, was) {
			return false
		}
	}
	return true
}

func hasPart(parts []dataflow.Part, s dataflow.SubtaskID) bool {
	return slices.ContainsFunc(parts, func(p dataflow.Part) bool { return p.Subtask == s })
}

// within reports whether files are within reach: on this disk, or in the checkpoint store.
func within(files []dataflow.FileRef) bool {
	return !slices.ContainsFunc(files, func(f dataflow.FileRef) bool { return f.Local == "" && f.Object == "" })
}

// confirm makes it an attempt like any other. Parts of another epoch than it ran ahead with would
// be a fault of the job manager's, which is not made worse.
func (m *Machine) confirm(d control.Deploy) {
	h := m.ahead
	if h == nil { // doubled
		return
	}
	d, ok := d.Whole(h.held)
	if !ok || h.epoch != 0 && h.epoch != d.Restored {
		m.fail(control.Failed{Reason: otherCheckpoint})
		return
	}
	m.ahead = nil
	m.do(Confirm{d})
}
